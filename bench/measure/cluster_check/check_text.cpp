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

std::vector<std::string> bandwidth_row(std::string label, const Bandwidth& row) {
  const auto& expected = row.expected_gb_per_s;
  return {std::move(label), human_bytes(row.test.bytes), gbps_text(row.gb_per_s),
          expected ? gbps_text(*expected) : "-",
          expected ? fmt::format("{:.0f} %", std::floor(100 * row.gb_per_s / *expected)) : "-"};
}

// Of many pairs, it has only the median and those that fail.
std::string bandwidths_table(const CheckRecord& record) {
  constexpr std::size_t kMaxPairs = 8;
  std::map<Bandwidth::Scope, std::vector<Bandwidth>> by_scope;
  for (const Bandwidth& row : record.bandwidths) by_scope[row.scope].push_back(row);
  if (by_scope.empty()) return "";
  std::vector<std::vector<std::string>> rows;
  if (const auto& inside = by_scope[Bandwidth::Scope::kInsideHost]; !inside.empty())
    rows.push_back(bandwidth_row("inside the slowest host, all-reduce",
                                 std::ranges::min(inside, {}, &Bandwidth::gb_per_s)));
  std::vector<Bandwidth>& pairs = by_scope[Bandwidth::Scope::kPair];
  if (pairs.size() > kMaxPairs) {
    std::ranges::stable_sort(pairs, {}, &Bandwidth::gb_per_s);
    rows.push_back(bandwidth_row(fmt::format("median of {} pairs, all-gather", pairs.size()),
                                 pairs[pairs.size() / 2]));
    std::erase_if(pairs, [](const Bandwidth& row) { return !row.fails(); });
  }
  for (const Bandwidth& row : pairs) {
    rows.push_back(
        bandwidth_row(fmt::format("{} and {}, all-gather", record.hosts.names[row.test.hosts[0]],
                                  record.hosts.names[row.test.hosts[1]]),
                      row));
  }
  for (const Bandwidth& row : by_scope[Bandwidth::Scope::kAllRanks])
    rows.push_back(
        bandwidth_row(fmt::format("all {} ranks, all-reduce", record.ranks.size()), row));
  return "\nBus bandwidth in GB/s, as nccl-tests prints it\n" +
         format_table({"ranks", "size", "measured", excerpt(record.cluster), "share"}, rows);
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
  for (const Finding& finding : record.findings) {
    if (!std::ranges::contains(shown, finding.text, &Finding::text))
      text += finding_lines({finding});
    if (finding.must_fix) ++problems;
    slow = slow || finding.kind == kBelowLineRate || finding.kind == kSocketTransport ||
           finding.kind == kNoGpuDirect;
  }
  if (problems == 0 && slow)
    return text +
           "Verdict: the ranks work, but the network is slower than its hardware; see the notes.\n";
  return text + (problems == 0
                     ? "Verdict: nothing to fix.\n"
                     : fmt::format("Verdict: {} to fix.\n", count_text(problems, "thing")));
}

}  // namespace mergewise
