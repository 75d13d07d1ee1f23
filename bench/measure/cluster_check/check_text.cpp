// SPDX-License-Identifier: Apache-2.0
// Formats the result of `mergewise check` for the terminal.
#include "bench/core/device_kind.hpp"
#include "bench/core/median.hpp"
#include "bench/core/table.hpp"
#include "bench/core/text.hpp"
#include "bench/measure/cluster_check/check.hpp"
#include "bench/measure/cluster_check/host_transport.hpp"
#include "bench/measure/cluster_check/network_checks.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/result/cpu_info.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

namespace mergewise {
namespace {

using nlohmann::json;

constexpr std::size_t kMaxOfOneKind = 16;

std::string dash_if_empty(const std::string& text) { return text.empty() ? "-" : text; }

std::string count_text(std::size_t count, const char* noun) {
  return counted(static_cast<std::int64_t>(count), noun);
}

std::string interface_text(const json& facts) {
  std::string text = fact_text(facts, "/interface/name");
  text += (text.empty() ? "" : " ") + fact_text(facts, "/address");
  const std::string gbps = fact_text(facts, "/interface/gbps");
  return gbps.empty() ? text : fmt::format("{}, {} Gbit/s", text, gbps);
}

std::string clock_text(const json& facts) {
  const auto offset = facts.at("clock_offset_ns").get<double>();
  const auto error = facts.at("clock_error_ns").get<double>();
  if (facts.at("rank") == 0) return "-";
  if (std::abs(offset) <= error) return "<= " + human_time(error);
  return (offset < 0 ? "-" : "+") + human_time(std::abs(offset));
}

std::vector<std::string> host_row(const CheckRecord& record, std::size_t host) {
  std::vector<int> ranks;
  std::set<int> cpus;
  std::set<std::string> gpus;
  for (std::size_t rank = 0; rank < record.ranks.size(); ++rank) {
    if (record.hosts.of_rank[rank] != host) continue;
    ranks.push_back(static_cast<int>(rank));
    for (const json& number : record.ranks[rank].at("processors")) cpus.insert(number.get<int>());
    gpus.insert(fact_text(record.ranks[rank], "/environment/gpu/uuid"));
  }
  const json& first = record.ranks.at(static_cast<std::size_t>(ranks.front()));
  const json memory = fact(first, "/environment/memory/total_bytes");
  const std::string gpu = fact_text(first, "/environment/gpu/name");
  std::vector<std::string> row{
      record.hosts.names[host],
      format_ranges(ranks),
      dash_if_empty(fact_text(first, "/environment/processor/model")),
      interface_text(first),
      fmt::format("{} of {}", cpus.size(),
                  dash_if_empty(fact_text(first, "/environment/processor/threads"))),
      dash_if_empty(fact_text(first, "/environment/processor/numa_nodes")),
      memory.is_number() ? human_bytes(memory.get<Bytes>()) : "-",
      clock_text(first)};
  if (is_gpu(record.device)) row.push_back(fmt::format("{} x {}", gpus.size(), gpu));
  return row;
}

// What the links of one host measured.
struct HostLinks {
  std::vector<double> sends;
  std::vector<double> receives;
  std::vector<double> latencies;
};

std::string rates_text(const std::vector<double>& gbps) {
  if (gbps.empty()) return "-";
  return fmt::format("{} ({})", gbps_text(median(gbps)),
                     gbps_text(*std::ranges::min_element(gbps)));
}

std::string links_table(const CheckRecord& record) {
  std::map<std::string, HostLinks> of;
  const bool both_ways = record.links.front().both_ways;
  for (const LinkRate& link : record.links) {
    of[link.from].sends.push_back(link.gbps);
    (both_ways ? of[link.to].sends : of[link.to].receives).push_back(link.gbps);
    for (const std::string& host : {link.from, link.to})
      of[host].latencies.push_back(link.latency_ns);
  }
  std::vector<std::vector<std::string>> rows;
  for (const std::string& host : record.hosts.names) {
    const HostLinks& links = of[host];
    rows.push_back({host, links.latencies.empty() ? "-" : human_time(median(links.latencies)),
                    rates_text(links.sends)});
    if (!both_ways) rows.back().push_back(rates_text(links.receives));
  }
  std::vector<std::string> header{"host", "latency", both_ways ? "each way at once" : "sends"};
  if (!both_ways) header.emplace_back("receives");
  return fmt::format(
      "Links of {} of hosts: each host's median (and minimum) bandwidth in Gbit/s\n{}",
      count_text(record.links.size() / (both_ways ? 1 : 2), "pair"), format_table(header, rows));
}

std::string transport_line(const CheckRecord& record) {
  if (!is_gpu(record.device)) return "";
  const std::vector<HostTransport> transports = host_transports(record.ranks, record.hosts);
  std::map<std::string, std::vector<std::string>> hosts_by_text;
  for (std::size_t host = 0; host < transports.size(); ++host) {
    const std::set<std::string>& networks = transports[host].networks;
    const std::set<std::string>& paths = transports[host].paths;
    std::string text =
        networks.empty() ? "unknown" : join_names({networks.begin(), networks.end()});
    if (!paths.empty())
      text +=
          ", and its channels use " + join(std::vector<std::string>(paths.begin(), paths.end()));
    hosts_by_text[text].push_back(record.hosts.names[host]);
  }
  std::string lines;
  for (const auto& [text, names] : hosts_by_text) {
    if (hosts_by_text.size() > 1) lines += fmt::format("On {}, ", join_names(names));
    lines += fmt::format("NCCL's network is {}.\n", text);
  }
  return lines;
}

std::string gpu_pairs_line(const CheckRecord& record) {
  if (record.gpu_pairs_tested == 0) return "";
  const std::string text =
      count_text(record.gpu_pairs_tested, "pair") + " of GPUs inside a host exchanged data";
  if (record.gpu_links.empty()) return text + ".\n";
  std::vector<double> gbps;
  for (const LinkRate& link : record.gpu_links) gbps.push_back(link.gbps);
  return fmt::format("{}, at a median (and minimum) of {} Gbit/s each way.\n", text,
                     rates_text(gbps));
}

std::string adapters_line(const CheckRecord& record) {
  if (record.adapter_pairs_tested == 0) return "";
  const std::string text = count_text(record.adapter_pairs_tested, "pair") +
                           " of ranks on neighboring hosts exchanged data";
  if (record.adapters.empty()) return text + ".\n";
  std::vector<double> gbps;
  for (const AdapterRate& rate : record.adapters) gbps.push_back(rate.gbps);
  return fmt::format("{}, at a median (and minimum) of {} Gbit/s.\n", text, rates_text(gbps));
}

std::string basis_text(const Bandwidth& row, const CheckRecord& record) {
  if (row.basis == Bandwidth::Basis::kBestPair) return "the best pair";
  return excerpt(record.cluster) + (row.basis == Bandwidth::Basis::kEstimated ? ", estimated" : "");
}

std::vector<std::string> bandwidth_row(const std::string& ranks, const Bandwidth& row,
                                       const CheckRecord& record) {
  const bool is_compared = row.basis != Bandwidth::Basis::kNone;
  return {ranks,
          name_of(row.test.collective),
          is_compared ? basis_text(row, record) : "-",
          human_bytes(row.best.bytes),
          gbps_text(row.best.gb_per_s),
          is_compared ? gbps_text(row.expected_gb_per_s) : "-",
          is_compared ? fmt::format("{:.0f} %", row.whole_percent()) : "-"};
}

// Of many pairs, it has only the median and the slowest that fail.
std::string bandwidths_table(const CheckRecord& record) {
  constexpr std::size_t kMaxPairs = 12;
  const auto rate = [](const Bandwidth& row) { return row.best.gb_per_s; };
  std::vector<std::vector<std::string>> rows;
  std::vector<Bandwidth> pairs = record.pairs;
  if (pairs.size() > kMaxPairs) {
    std::ranges::stable_sort(pairs, {}, rate);
    rows.push_back(bandwidth_row(fmt::format("median of {} pairs", pairs.size()),
                                 pairs[pairs.size() / 2], record));
    pairs.resize(kMaxPairs);
    std::erase_if(pairs, [](const Bandwidth& row) { return !row.fails(); });
  }
  for (const Bandwidth& row : pairs) {
    rows.push_back(bandwidth_row(fmt::format("{} and {}", record.hosts.names[row.test.hosts[0]],
                                             record.hosts.names[row.test.hosts[1]]),
                                 row, record));
  }
  for (const auto& [scope, ranks] :
       {std::pair{Bandwidth::Scope::kInsideHost, "inside the slowest host"},
        {Bandwidth::Scope::kBestPair, "the best pair"},
        {Bandwidth::Scope::kAllRanks, "all"}}) {
    auto own = record.against_file |
               std::views::filter([scope](const Bandwidth& row) { return row.scope == scope; });
    if (!own.empty()) rows.push_back(bandwidth_row(ranks, std::ranges::min(own, {}, rate), record));
  }
  if (rows.empty()) return "";
  return "\nBus bandwidth in GB/s, as nccl-tests prints it\n" +
         format_table({"ranks", "collective", "against", "size", "measured", "expected", "share"},
                      rows, 3);
}

std::string links_text(const CheckRecord& record) {
  const std::string library = fact_text(record.ranks.front(), "/library");
  if (library.empty()) return "";
  const std::string text =
      fmt::format("All ranks are connected{} ({}).\n{}{}{}",
                  record.has_checked_sum ? ", and a test all-reduce gave the right sum" : "",
                  library, transport_line(record), gpu_pairs_line(record), adapters_line(record));
  if (record.hosts.names.size() < 2 && record.gpu_pairs_tested == 0)
    return text + "A single host has no links to measure.\n";
  if (record.untimed) return text + fmt::format("No rates are shown: {}.\n", *record.untimed);
  return text + (record.links.empty() ? "" : links_table(record));
}

}  // namespace

std::string hosts_table(const CheckRecord& record) {
  std::vector<std::vector<std::string>> rows;
  for (std::size_t host = 0; host < record.hosts.names.size(); ++host) {
    rows.push_back(host_row(record, host));
  }
  std::vector<std::string> header{"host",  "ranks",      "CPU",    "interface",
                                  "cores", "NUMA nodes", "memory", "clock"};
  if (is_gpu(record.device)) header.emplace_back("GPUs in use");
  return fmt::format("{} on {}, Mergewise {}\n{}", count_text(record.ranks.size(), "rank"),
                     count_text(rows.size(), "host"),
                     fact_text(record.ranks.front(), "/environment/mergewise/version"),
                     format_table(header, rows, 4));
}

std::string finding_lines(const std::vector<Finding>& findings) {
  std::string text;
  for (const Finding& finding : findings)
    text += (finding.must_fix ? "Fix: " : "Note: ") + finding.sentence() + "\n";
  return text;
}

std::string findings_text(const CheckRecord& record, const std::vector<Finding>& shown) {
  std::string text = "\n" + links_text(record) + bandwidths_table(record) + "\n";
  std::size_t problems = 0;
  bool slow = false;
  std::map<std::string, std::size_t> of_kind;
  for (const Finding& finding : record.findings) {
    const bool has_room = ++of_kind[finding.kind] <= kMaxOfOneKind;
    if (has_room && !std::ranges::contains(shown, finding.text, &Finding::text))
      text += finding_lines({finding});
    if (finding.must_fix) ++problems;
    slow = slow || finding.kind == kBelowLineRate || finding.kind == kSocketTransport ||
           finding.kind == kNoGpuDirect;
  }
  for (const auto& [kind, count] : of_kind) {
    if (count > kMaxOfOneKind)
      text += fmt::format("--json has all {} findings of the kind {}.\n", count, kind);
  }
  if (problems == 0 && slow)
    return text +
           "Verdict: the ranks work, but the network is slower than its hardware; see the notes.\n";
  return text + (problems == 0
                     ? "Verdict: nothing to fix.\n"
                     : fmt::format("Verdict: {} to fix.\n", count_text(problems, "thing")));
}

}  // namespace mergewise
