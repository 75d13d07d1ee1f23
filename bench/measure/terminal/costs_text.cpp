// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/terminal/costs_text.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <map>
#include <set>

namespace mergewise {
namespace {

// A line for each number of ranks.
std::string calibrated_text(const Result& result) {
  std::string text;
  std::set<int> seen;
  for (const Calibration& calibration : result.calibrations) {
    if (calibration.collective != "all_reduce" || calibration.variant != "back_to_back") continue;
    const auto profile = result.profiles.find(calibration.profile);
    if (profile == result.profiles.end()) continue;
    const int ranks = profile->second.ranks.value_or(1);
    if (!seen.insert(ranks).second) continue;
    text +=
        fmt::format("Costs:  calibrated in this run; an all-reduce on {} has a latency of about {}",
                    counted(ranks, "rank"), human_time(calibration.fit.line.a_ns));
    // As in nccl-tests, the bandwidth is computed from the time of one measured size, so it
    // includes the latency.
    const auto largest = std::ranges::max_element(calibration.points, {}, &CalibrationPoint::bytes);
    if (largest != calibration.points.end() && largest->ns > 0) {
      const double rate = static_cast<double>(largest->bytes) / largest->ns;
      text += fmt::format(", and a bus bandwidth of {:.4g} GB/s at {}",
                          bus_factor(Collective::kAllReduce, ranks) * rate,
                          human_bytes(largest->bytes));
    }
    text += "\n";
  }
  return text;
}

bool has_calibrated_link(const Result& result, const CaseRecord& record) {
  return std::ranges::any_of(result.calibrations, [&](const Calibration& calibration) {
    return calibration.profile == record.set.profile && calibration.collective == "all_reduce";
  });
}

// A run measures the config's workloads in their order.
std::string pinned_text(const Result& result) {
  const nlohmann::json workloads = result.config->is_object()
                                       ? result.config->value("workloads", nlohmann::json())
                                       : nlohmann::json();
  std::map<JobKey, std::size_t> entries;
  std::vector<std::string> lines;
  for (const CaseRecord& record : result.cases) {
    const std::size_t entry =
        entries.try_emplace(of_workload_entry(key_of(record.job)), entries.size()).first->second;
    const bool has_given_costs = is_timed(record) && !sends_nothing(record.outcome.flags) &&
                                 !has_calibrated_link(result, record);
    const nlohmann::json::json_pointer profile(fmt::format("/{}/profile", entry));
    if (has_given_costs && workloads.contains(profile) && workloads[profile].is_string())
      add_if_new(lines, fmt::format("Costs:  pinned by the profile {}\n",
                                    workloads[profile].get<std::string>()));
  }
  return join(lines, "");
}

}  // namespace

std::string costs_text(const Result& result, const std::filesystem::path& file) {
  const auto untimed = [](const CaseRecord& record) {
    return why_untimed(record.outcome.flags).has_value();
  };
  if (std::ranges::any_of(result.cases, untimed)) return "";
  if (const std::string repeated = result.setup.value_or(RunSetup()).repeats; !repeated.empty())
    return fmt::format("Costs:  those of the run of {}, as are the plans\n", repeated);
  const std::string pinned = pinned_text(result);
  const std::string calibrated = calibrated_text(result);
  if (calibrated.empty()) return pinned;
  return pinned + calibrated +
         "        The next run's plans may differ. To measure these again, start the same ranks "
         "with\n        mergewise run " +
         shell_word(file) + "\n";
}

}  // namespace mergewise
