// SPDX-License-Identifier: Apache-2.0
#include "bench/result/run_differences.hpp"

#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"
#include "bench/result/facts.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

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

// The facts in the order in which a difference explains those after it. A name that ends in a dot
// stands for all that begin with it.
constexpr std::pair<std::string_view, const char*> kFactWords[]{
    {"ranks", "the number of ranks"},
    {"ranks_per_host", "the number of ranks on each host"},
    {"commands", "--strategy-command"},
    {"repeats", "the repeated run"},
    {kConfigFact, "the config's"},
    {"models", "the model"},
    {"link_costs", "the digest of the named networks' costs"},
    {"scripts", "the digest of the script of"},
    {"plan_files", "the digest of the plan in"},
    {"machine.processor", "the CPU"},
    {"machine.cores", "the number of cores"},
    {"machine.gpu", "the GPU"},
    {"machine.memory_bytes", "the memory in bytes"},
    {"machine.link_gbps", "the network speed in Gbit/s"},
    {"version.mergewise", "the version of Mergewise"},
    {"version.commit", "the commit of Mergewise"},
    {"version.method", "the `method` of Mergewise's release"},
    {"version.blas", "the library of the layers"},
    {"version.nccl", "the version of NCCL"},
    {"version.cublas", "the version of cuBLAS"},
    {"version.cudnn", "the version of cuDNN"},
    {"version.driver", "the GPU's driver"},
    {"variables", "the variable"},
    {"interfaces", "the variable"},
    {"nccl_network", "NCCL's network"}};

std::string value_text(const json& value) {
  return value.is_null() ? "not set" : excerpt(value.dump(), 200);
}

std::set<std::string> keys_of_both(const json& before, const json& now) {
  std::set<std::string> keys;
  for (const json* side : {&before, &now}) {
    for (const auto& [key, ignored] : side->items()) keys.insert(key);
  }
  return keys;
}

// Names the innermost key whose values differ.
std::optional<RunDifference> inner_difference(const char* words, const std::string& path,
                                              const json& before, const json& now) {
  if (before == now) return std::nullopt;
  if (!before.is_object() || !now.is_object())
    return RunDifference{path.empty() ? words : fmt::format("{} `{}`", words, excerpt(path)),
                         before, now};
  for (const std::string& key : keys_of_both(before, now)) {
    auto found = inner_difference(words, path.empty() ? key : fmt::format("{}.{}", path, key),
                                  before.value(key, json()), now.value(key, json()));
    if (found) return found;
  }
  return std::nullopt;
}

// An unfinished run may lack the last models.
std::optional<RunDifference> difference_of_models(const char* words, const json& before,
                                                  const json& now) {
  for (std::size_t i = 0; i < std::min(before.size(), now.size()); ++i) {
    if (before.at(i) != now.at(i)) return RunDifference{words, before[i], now[i]};
  }
  return std::nullopt;
}

// Compares the kinds of hosts, whatever their names and however many there are of each.
std::optional<RunDifference> difference_of_kinds(const char* words, const json& before,
                                                 const json& now, double tolerance) {
  const auto find_unmatched = [&](const json& kinds, const json& known) {
    return std::ranges::find_if(kinds, [&](const json& a) {
      return std::ranges::none_of(known, [&](const json& b) {
        return a == b || (a.is_number() && b.is_number() &&
                          std::abs(a.get<double>() / b.get<double>() - 1) <= tolerance);
      });
    });
  };
  if (const auto added = find_unmatched(now, before); added != now.end())
    return RunDifference{words, before.at(0), *added};
  if (const auto removed = find_unmatched(before, now); removed != before.end())
    return RunDifference{words, *removed, now.at(0)};
  return std::nullopt;
}

std::optional<RunDifference> difference_of_fact(const std::string& name, const char* words,
                                                const json& before, const json& now) {
  if (name.starts_with(kConfigFact))
    return inner_difference(words, name.substr(kConfigFact.size()), before, now);
  if (before.is_null() || now.is_null()) return std::nullopt;
  if (name == "models") return difference_of_models(words, before, now);
  if (!name.starts_with("machine.")) return inner_difference(words, "", before, now);
  return difference_of_kinds(words, before, now,
                             name == "machine.memory_bytes" ? kMemoryTolerance : 0);
}

// Returns the time of each calibrated size, by the number of ranks.
std::map<int, std::map<Bytes, double>> all_reduce_times(const Result& result) {
  std::map<int, std::map<Bytes, double>> times;
  for (const Calibration& calibration : result.calibrations) {
    const auto profile = result.profiles.find(calibration.profile);
    if (calibration.collective != "all_reduce" || calibration.variant != "back_to_back" ||
        profile == result.profiles.end())
      continue;
    const int ranks = profile->second.ranks.value_or(1);
    for (const CalibrationPoint& point : calibration.points) {
      if (ranks > 1 && point.ns > 0) times[ranks].emplace(point.bytes, point.ns);
    }
  }
  return times;
}

}  // namespace

RunDifference::RunDifference(std::string what, const json& first, const json& second)
    : field(std::move(what)), before(value_text(first)), now(value_text(second)) {}

std::optional<RunDifference> difference_of_facts(const json& before, const json& now,
                                                 std::span<const std::string_view> allowed) {
  const auto covers = [](std::string_view given, std::string_view name) {
    return given.ends_with('.') ? name.starts_with(given) : name == given;
  };
  const std::set<std::string> names = keys_of_both(before, now);
  for (const auto& [listed, words] : kFactWords) {
    for (const std::string& name : names) {
      if (!covers(listed, name) ||
          std::ranges::any_of(allowed, [&](auto given) { return covers(given, name); }))
        continue;
      auto found =
          difference_of_fact(name, words, before.value(name, json()), now.value(name, json()));
      if (found) return found;
    }
  }
  return std::nullopt;
}

std::optional<RunDifference> difference_of_bandwidths(const Result& before, const Result& now,
                                                      bool between_hosts) {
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

}  // namespace mergewise
