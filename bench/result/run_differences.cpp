// SPDX-License-Identifier: Apache-2.0
#include "bench/result/run_differences.hpp"

#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <map>

namespace mergewise {
namespace {

using nlohmann::json;

// Hosts of one kind differ by what their firmware and kernel keep for themselves.
constexpr double kMemoryTolerance = 0.05;
constexpr double kBandwidthFactor = 1.5;
constexpr double kBandwidthFactorUnderLoad = 4;
// On a busy host a rank waits a few time slices for a core, which is many times the duration of a
// small all-reduce within that host.
constexpr double kSchedulingDelayNs = 10e6;

json value_at(const json& document, const char* path) {
  const json::json_pointer pointer(path);
  return document.contains(pointer) ? document.at(pointer) : json();
}

std::optional<RunDifference> if_both_differ(const char* field, const json& before,
                                            const json& now) {
  if (before.is_null() || now.is_null() || before == now) return std::nullopt;
  return RunDifference{field, before, now};
}

// Older results do not record it, but a case on all ranks names their hosts. Null means unknown.
json stored_ranks_per_host(const json& document) {
  if (json stored = value_at(document, "/setup/ranks_per_host"); !stored.is_null()) return stored;
  for (const json& record : document.at("cases")) {
    if (record.at("ranks") == value_at(document, "/setup/ranks") && record.contains("hosts"))
      return ranks_per_host(record["hosts"].get<std::vector<std::string>>());
  }
  return nullptr;
}

// Returns the time of each calibrated size, by the number of ranks.
std::map<int, std::map<Bytes, double>> all_reduce_times(const json& document) {
  std::map<int, std::map<Bytes, double>> times;
  for (const json& calibration : value_at(document, "/calibrations")) {
    if (calibration.at("collective") != "all_reduce" || calibration.at("variant") != "back_to_back")
      continue;
    const int ranks =
        document.at("profiles").at(calibration.at("profile").get<std::string>()).value("ranks", 1);
    for (const json& point : calibration.at("points")) {
      if (ranks > 1 && point.at("ns") > 0) times[ranks].emplace(point.at("bytes"), point["ns"]);
    }
  }
  return times;
}

}  // namespace

RunDifference::RunDifference(std::string what, const json& first, const json& second)
    : field(std::move(what)),
      before(excerpt(first.dump(), 200)),
      now(excerpt(second.dump(), 200)) {}

// The innermost key whose values differ.
std::optional<RunDifference> config_difference(const std::string& path, const json& before,
                                               const json& now) {
  if (before == now) return std::nullopt;
  if (!before.is_object() || !now.is_object()) {
    return RunDifference{fmt::format("the config's `{}`", path), before, now};
  }
  for (const json* side : {&now, &before}) {
    for (const auto& [key, ignored] : side->items()) {
      auto change = config_difference(path.empty() ? key : fmt::format("{}.{}", path, key),
                                      before.value(key, json()), now.value(key, json()));
      if (change) return change;
    }
  }
  return std::nullopt;
}

std::optional<RunDifference> difference_of_ranks(const json& before, const json& now) {
  if (auto found = if_both_differ("the number of ranks", value_at(before, "/setup/ranks"),
                                  value_at(now, "/setup/ranks")))
    return found;
  return if_both_differ("the number of ranks on each host", stored_ranks_per_host(before),
                        stored_ranks_per_host(now));
}

std::optional<RunDifference> difference_of_models(const json& before, const json& now) {
  if (value_at(before, "/setup/repeats") != value_at(now, "/setup/repeats")) return std::nullopt;
  const json first = value_at(before, "/setup/networks");
  const json second = value_at(now, "/setup/networks");
  for (std::size_t i = 0; i < std::min(first.size(), second.size()); ++i) {
    if (first.at(i) != second.at(i)) return RunDifference{"the model", first[i], second[i]};
  }
  return std::nullopt;
}

std::optional<RunDifference> difference_of_machines(const json& first, const json& second) {
  const json before = value_at(first, "/setup/machines");
  const json now = value_at(second, "/setup/machines");
  if (before.empty() || now.empty()) return std::nullopt;
  const std::pair<const char*, const char*> fields[]{{"processor", "the CPU"},
                                                     {"cores", "the number of cores"},
                                                     {"gpu", "the GPU"},
                                                     {"memory_bytes", "the memory in bytes"},
                                                     {"link_gbps", "the network speed in Gbit/s"}};
  for (const auto& field : fields) {
    const std::string key = field.first;
    if (!before.at(0).contains(key) || !now.at(0).contains(key)) continue;
    const auto find_unmatched = [&](const json& machines, const json& known) {
      return std::find_if(machines.begin(), machines.end(), [&](const json& machine) {
        return std::none_of(known.begin(), known.end(), [&](const json& other) {
          const json& a = machine.at(key);
          const json& b = other.at(key);
          if (key != "memory_bytes" || !a.is_number() || !b.is_number()) return a == b;
          return std::abs(a.get<double>() / b.get<double>() - 1) <= kMemoryTolerance;
        });
      });
    };
    if (const auto added = find_unmatched(now, before); added != now.end())
      return RunDifference{field.second, before.at(0).at(key), added->at(key)};
    if (const auto removed = find_unmatched(before, now); removed != before.end())
      return RunDifference{field.second, removed->at(key), now.at(0).at(key)};
  }
  return std::nullopt;
}

std::optional<RunDifference> difference_of_versions(const json& before, const json& now) {
  for (const auto& [path, field] :
       {std::pair("/environment/mergewise/version", "the version of Mergewise"),
        {"/environment/mergewise/git_revision", "the commit of Mergewise"},
        {"/method", "the `method` of Mergewise's release"},
        {"/environment/gpu/libraries/nccl", "the version of NCCL"},
        {"/environment/gpu/libraries/cublas", "the version of cuBLAS"},
        {"/environment/gpu/libraries/cudnn", "the version of cuDNN"},
        {"/environment/gpu/driver", "the GPU's driver"}}) {
    if (auto found = if_both_differ(field, value_at(before, path), value_at(now, path)))
      return found;
  }
  return std::nullopt;
}

std::optional<RunDifference> difference_of_bandwidths(const json& before, const json& now) {
  const bool between_hosts = stored_ranks_per_host(before).size() > 1;
  auto later = all_reduce_times(now);
  for (const auto& [ranks, times] : all_reduce_times(before)) {
    const std::map<Bytes, double>& others = later[ranks];
    const auto largest = std::find_if(times.rbegin(), times.rend(), [&](const auto& point) {
      return others.contains(point.first);
    });
    if (largest == times.rend()) continue;
    const Bytes bytes = largest->first;
    const double ratio = others.at(bytes) / largest->second;
    const double limit =
        between_hosts && bytes >= kMebibyte ? kBandwidthFactor : kBandwidthFactorUnderLoad;
    if (std::max(ratio, 1 / ratio) <= limit) continue;
    if (!between_hosts && bytes < kMebibyte &&
        std::abs(others.at(bytes) - largest->second) <= kSchedulingDelayNs)
      continue;
    const auto gbps = [bytes](double ns) {
      return std::stod(fmt::format("{:.3g}", 8 * static_cast<double>(bytes) / ns));
    };
    return RunDifference{
        fmt::format("the calibrated bandwidth in Gbit/s at {}, which may differ {} times,",
                    human_bytes(bytes), limit),
        gbps(largest->second), gbps(others.at(bytes))};
  }
  return std::nullopt;
}

std::vector<int> ranks_per_host(const std::vector<std::string>& hosts) {
  std::map<std::string, int> by_host;
  for (const std::string& host : hosts) ++by_host[host];
  std::vector<int> counts;
  for (const auto& [host, count] : by_host) counts.push_back(count);
  std::sort(counts.rbegin(), counts.rend());
  return counts;
}

}  // namespace mergewise
