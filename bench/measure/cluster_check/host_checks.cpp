// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/host_checks.hpp"

#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/control/rank.hpp"
#include "bench/measure/cluster_check/cpu_need.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/result/cpu_info.hpp"
#include "bench/runtime/backend/gpu_variables.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

namespace mergewise {
namespace {

using nlohmann::json;

constexpr Nanoseconds kLargestClockOffset = 1e9;

// A property that should be the same on all ranks.
struct UniformProperty {
  std::string pointer;
  std::string what;
  bool must_fix = false;
  std::string remedy;
};

std::vector<UniformProperty> fixed_properties(const std::vector<json>& ranks) {
  constexpr const char* kNcclVersion = "/environment/gpu/libraries/nccl";
  const bool knows_nccl = !fact(ranks.front(), kNcclVersion).is_null();
  const std::string install = "install the same on all hosts";
  const std::string alike = "ask for hosts of one kind, since the slowest sets the pace";
  return {
      {"/environment/mergewise/version", "the version of Mergewise", true, install},
      {"/environment/mergewise/git_revision", "the revision of Mergewise", true, install},
      {"/environment/mergewise/build_type", "the build type of Mergewise", true, install},
      // NCCL's version is known before it connects, which it refuses if the versions differ.
      {knows_nccl ? kNcclVersion : "/library", knows_nccl ? "NCCL's version" : "the library", true,
       install},
      {"/environment/nccl_transport/network", "NCCL's network", false,
       "give all hosts the same RDMA devices and network plugin"},
      {"/environment/nccl_transport/provider", "libfabric's provider", false,
       "give all hosts the same RDMA devices and libfabric"},
      {"/environment/gpu/name", "the GPU", true, alike},
      {"/environment/gpu/driver", "the GPU's driver", false, install},
      {"/environment/processor/model", "the CPU", false, alike},
      {"/environment/processor/numa_nodes", "the number of NUMA nodes", false, alike},
      {"/environment/processor/allowed", "the number of cores per rank", false,
       "give every rank the same number, for example by srun --cpus-per-task"},
      {"/environment/processor/governor", "the CPU governor", false,
       "set the same everywhere, ideally with cpupower frequency-set -g performance"},
      {"/environment/host/kernel", "the kernel", false, install},
      {"/environment/host/libc", "the C library", false, install},
      {"/interface/gbps", "the interface's nominal speed in Gbit/s", false,
       "look at the slower one's cable and switch port, or choose another with --interface"},
      {"/interface/mtu", "the interface's MTU", false, "set the same on all hosts and switches"}};
}

bool starts_with_any(const std::string& name, std::initializer_list<const char*> prefixes) {
  return std::ranges::any_of(prefixes,
                             [&](const char* prefix) { return name.starts_with(prefix); });
}

// Launchers and sites give each rank or host its own value of these.
bool differs_by_design(const std::string& name) {
  return starts_with_any(name,
                         {"CUDA_VISIBLE_DEVICES", "CUDA_MPS_", "CUDA_CACHE_PATH", "OMP_PLACES",
                          "NCCL_HOSTID", "NCCL_DEBUG", "NCCL_IB_HCA", "NCCL_SOCKET_IFNAME",
                          "GLOO_SOCKET_IFNAME", "UCX_NET_DEVICES", "SLURM_", "FI_LOG_"}) ||
         name.ends_with("_FILE") || name.ends_with("_IFACE") || name.ends_with("_DEVICE_NAME");
}

std::vector<UniformProperty> variable_properties(const std::vector<json>& ranks) {
  std::set<std::string> names;
  for (const json& rank : ranks) {
    const json settings = fact(rank, "/environment/settings");
    for (const auto& setting : settings.items()) names.insert(setting.key());
  }
  std::vector<UniformProperty> properties;
  for (const std::string& name : names) {
    if (differs_by_design(name)) continue;
    const bool changes_times = starts_with_any(name, {"NCCL_", "NVIDIA_", "FI_", "OFI_NCCL_"}) ||
                               name.ends_with("_NUM_THREADS");
    properties.push_back({(json::json_pointer("/environment/settings") / name).to_string(),
                          excerpt(name), changes_times, "give it the same value on all ranks"});
  }
  return properties;
}

std::vector<std::string> hosts_of(const std::vector<int>& ranks, const HostList& hosts) {
  std::set<std::size_t> indices;
  for (const int rank : ranks) indices.insert(hosts.of_rank.at(static_cast<std::size_t>(rank)));
  std::vector<std::string> names;
  for (const std::size_t index : indices) names.push_back(hosts.names[index]);
  return names;
}

// "n07" where these are all ranks of their hosts, else "rank 3 of n07".
std::string where(const std::vector<int>& ranks, const HostList& hosts) {
  const std::vector<std::string> names = hosts_of(ranks, hosts);
  const std::set<std::string> named(names.begin(), names.end());
  const auto there = std::ranges::count_if(
      hosts.of_rank, [&](std::size_t host) { return named.contains(hosts.names[host]); });
  if (static_cast<std::size_t>(there) == ranks.size()) return join_names(names);
  return fmt::format("{} of {}", format_ranks(ranks), join_names(names));
}

std::map<json, std::vector<int>> ranks_by_value(const std::vector<json>& ranks,
                                                const std::string& pointer) {
  std::map<json, std::vector<int>> by_value;
  for (std::size_t rank = 0; rank < ranks.size(); ++rank) {
    by_value[fact(ranks[rank], pointer)].push_back(static_cast<int>(rank));
  }
  return by_value;
}

void add_difference(std::vector<Finding>& findings, const UniformProperty& property,
                    const std::vector<json>& ranks, const HostList& hosts) {
  constexpr std::size_t kMaxValues = 4;
  const bool is_variable = property.pointer.starts_with("/environment/settings/");
  std::vector<std::vector<int>> rank_sets;
  for (const auto& [value, its] : ranks_by_value(ranks, property.pointer)) {
    // An unreported property may well be equal, but an unset variable is a real difference.
    if (!value.is_null() || is_variable) rank_sets.push_back(its);
  }
  if (rank_sets.size() < 2) return;
  std::ranges::sort(rank_sets, [](const auto& a, const auto& b) {
    return a.size() != b.size() ? a.size() > b.size() : a.front() < b.front();
  });
  std::vector<std::string> clauses;
  std::vector<int> outliers;
  for (const std::vector<int>& rank_set : rank_sets) {
    if (!clauses.empty()) outliers.append_range(rank_set);
    if (clauses.size() == kMaxValues) continue;
    const json& facts = ranks[static_cast<std::size_t>(rank_set.front())];
    const std::string value = fact(facts, property.pointer).is_null()
                                  ? "not set"
                                  : "'" + fact_text(facts, property.pointer) + "'";
    clauses.push_back(fmt::format("{} on {}", value, where(rank_set, hosts)));
  }
  if (rank_sets.size() > kMaxValues) clauses.emplace_back("something else on the others");
  findings.push_back({"differs", property.must_fix, hosts_of(outliers, hosts),
                      fmt::format("{} is {}", property.what, join(clauses, "; ")),
                      property.remedy});
}

std::vector<RankCpus> cpus_of(const std::vector<json>& ranks, const HostList& hosts) {
  std::vector<RankCpus> cpus;
  for (std::size_t rank = 0; rank < ranks.size(); ++rank) {
    const std::string boot = fact_text(ranks[rank], "/boot_id");
    cpus.push_back({boot.empty() ? hosts.name_of_rank(rank) : boot, hosts.name_of_rank(rank),
                    ranks[rank].at("processors"),
                    fact(ranks[rank], "/environment/processor/allowed")});
  }
  return cpus;
}

// A launcher binds ranks in the same way on every machine, so one finding covers all of them. It
// fails the check only if ranks are bound to less than one core each.
void add_shared_cores(std::vector<Finding>& findings, const std::vector<json>& ranks,
                      const HostList& hosts) {
  const int each = cpus_per_rank(!fact(ranks.front(), "/environment/gpu/name").is_null());
  const std::vector<RankCpus> cpus = cpus_of(ranks, hosts);
  std::vector<CpuShortage> shortages = cpu_shortages(cpus, 1);
  const bool must_fix = std::ranges::any_of(shortages, [](const CpuShortage& shortage) {
    return shortage.ranks.size() > shortage.allowed.size();
  });
  if (!must_fix) shortages = cpu_shortages(cpus, each);
  // A rank that is alone on a single core is reported by another check.
  std::erase_if(shortages, [](const CpuShortage& shortage) { return shortage.ranks.size() == 1; });
  if (shortages.empty()) return;
  std::set<int> affected;
  for (const CpuShortage& shortage : shortages) affected.insert_range(shortage.ranks);
  const auto& [sharing, allowed, usable] = shortages.front();
  std::string text = fmt::format("{} on {} share {} ({})", format_ranks(sharing),
                                 join_names(hosts_of(sharing, hosts)), counted(usable, "core"),
                                 usable < std::ssize(allowed) ? "a quota" : format_ranges(allowed));
  if (affected.size() > sharing.size()) {
    text +=
        fmt::format(", and {} more ranks have too few as well", affected.size() - sharing.size());
  }
  findings.push_back({"shared_processors", must_fix,
                      hosts_of({affected.begin(), affected.end()}, hosts), text,
                      fmt::format("start fewer ranks there, or give each {} of its own, for "
                                  "example by srun --cpus-per-task={} or mpirun --bind-to none",
                                  counted(each, "core"), each)});
}

void add_single_cores(std::vector<Finding>& findings, const std::vector<json>& ranks,
                      const HostList& hosts) {
  const std::vector<int> bound = ranks_by_value(ranks, "/environment/processor/allowed")[1];
  if (bound.empty()) return;
  findings.push_back({"one_processor", false, hosts_of(bound, hosts),
                      fmt::format("on {} a rank may use only one core, so compute and "
                                  "communication cannot overlap",
                                  join_names(hosts_of(bound, hosts))),
                      "give each rank two or more, for example by srun --cpus-per-task=2 or mpirun "
                      "--bind-to none"});
}

void add_harmful_variables(std::vector<Finding>& findings, const std::vector<json>& ranks,
                           const HostList& hosts) {
  std::map<std::string, std::pair<Finding, std::vector<int>>> by_text;
  for (std::size_t rank = 0; rank < ranks.size(); ++rank) {
    const json settings = fact(ranks[rank], "/environment/settings");
    if (fact(ranks[rank], "/environment/gpu").is_null() || settings.is_null()) continue;
    for (const Finding& finding : variable_findings(settings.get<GpuVariables>())) {
      auto& [same, affected] = by_text[finding.text];
      same = finding;
      affected.push_back(static_cast<int>(rank));
    }
  }
  for (const auto& [text, entry] : by_text) {
    Finding& finding = findings.emplace_back(entry.first);
    finding.hosts = hosts_of(entry.second, hosts);
    finding.text = fmt::format("on {}, {}", where(entry.second, hosts), text);
  }
}

// Ranks that share a GPU are reported by another check. Here they would take each other's memory
// for that of a foreign process.
void add_busy_gpus(std::vector<Finding>& findings, const std::vector<json>& ranks,
                   const HostList& hosts) {
  // A rank's own context and the driver's reserve stay well below this.
  constexpr Bytes kIdleMemory = Bytes{2} << 30;
  for (const auto& [uuid, sharing] : ranks_by_value(ranks, "/environment/gpu/uuid")) {
    const json used = fact(ranks[static_cast<std::size_t>(sharing.front())], "/gpu_used_bytes");
    if (sharing.size() > 1 || !used.is_number() || used.get<Bytes>() <= kIdleMemory) continue;
    findings.push_back(
        {"busy_gpu", true, hosts_of(sharing, hosts),
         fmt::format("another process holds about {} of the memory of {}, the GPU of {} on {}",
                     human_bytes(used.get<Bytes>()), excerpt(uuid.get<std::string>()),
                     format_ranks(sharing), join_names(hosts_of(sharing, hosts))),
         "find it with nvidia-smi and end it, or choose another GPU with CUDA_VISIBLE_DEVICES"});
  }
}

// Clocks are compared with the median host's, since rank 0's clock may be the wrong one.
void add_clocks(std::vector<Finding>& findings, const std::vector<json>& ranks,
                const HostList& hosts) {
  std::vector<double> offsets;
  double error = 0;
  for (const int rank : hosts.first_rank) {
    const json& facts = ranks.at(static_cast<std::size_t>(rank));
    offsets.push_back(facts.at("clock_offset_ns").get<double>());
    error = std::max(error, facts.at("clock_error_ns").get<double>());
  }
  const double usual = offsets.size() == 2 ? offsets.front() : median(offsets);
  std::vector<std::string> off;
  double largest = 0;
  for (std::size_t host = 0; host < offsets.size(); ++host) {
    const double offset = std::abs(offsets[host] - usual);
    if (offset <= kLargestClockOffset + 2 * error) continue;
    off.push_back(hosts.names[host]);
    largest = std::max(largest, offset);
  }
  if (off.empty()) return;
  findings.push_back(
      {"clock", false, off,
       fmt::format("the clock of {} is off by {}{}", join_names(off),
                   off.size() > 1 ? "up to " : "", human_time(largest)),
       "measurements do not depend on it, but logs and files do, so keep time by chrony or NTP"});
}

// An interface counts only if every host has it.
void add_faster_interface(std::vector<Finding>& findings, const std::vector<json>& ranks,
                          const HostList& hosts) {
  if (hosts.names.size() < 2 || !fact(ranks.front(), "/environment/gpu").is_null()) return;
  std::map<std::string, std::size_t> faster;
  for (const json& rank : ranks) {
    const json used = fact(rank, "/interface/gbps");
    for (const json& other : rank.at("interfaces")) {
      if (used.is_number() && other.at("gbps").is_number() && other.at("gbps") > used) {
        ++faster[fact_text(other, "/name")];
      }
    }
  }
  for (const auto& [name, count] : faster) {
    if (count < ranks.size()) continue;
    findings.push_back(
        {"faster_interface", false, hosts.names,
         fmt::format("the ranks use {}, but every host also has {}, which reports a higher speed",
                     fact_text(ranks.front(), "/interface/name"), name),
         "if your training job uses that one, give --interface " + shell_word(name)});
  }
}

}  // namespace

std::vector<Finding> host_findings(const std::vector<json>& ranks, const HostList& hosts) {
  std::vector<Finding> findings;
  add_shared_cores(findings, ranks, hosts);
  add_single_cores(findings, ranks, hosts);
  for (const auto& properties : {fixed_properties(ranks), variable_properties(ranks)}) {
    for (const UniformProperty& property : properties)
      add_difference(findings, property, ranks, hosts);
  }
  add_harmful_variables(findings, ranks, hosts);
  add_busy_gpus(findings, ranks, hosts);
  add_clocks(findings, ranks, hosts);
  add_faster_interface(findings, ranks, hosts);
  return findings;
}

std::vector<Finding> shared_gpus(const std::vector<json>& ranks, const HostList& hosts) {
  std::vector<Finding> findings;
  for (const auto& [uuid, sharing] : ranks_by_value(ranks, "/environment/gpu/uuid")) {
    if (!uuid.is_string() || sharing.size() < 2) continue;
    const std::vector<std::string> names = hosts_of(sharing, hosts);
    findings.push_back(
        {"shared_gpu", true, names,
         fmt::format("{} on {} use the same GPU {}, so nothing was sent", format_ranks(sharing),
                     join_names(names), excerpt(uuid.get<std::string>())),
         "start no more ranks on a host than it has GPUs" + slurm_binding_advice()});
  }
  return findings;
}

}  // namespace mergewise
