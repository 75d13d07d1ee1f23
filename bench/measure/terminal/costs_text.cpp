// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/terminal/costs_text.hpp"

#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/result/untimed.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

// A line for each number of ranks.
std::string calibrated_text(const Result& result) {
  std::string text;
  std::set<int> seen;
  for (const Calibration& calibration : result.calibrations) {
    if (calibration.collective != "all_reduce" || calibration.variant != "back_to_back") continue;
    const int ranks = result.profiles.at(calibration.profile).ranks.value_or(1);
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

}  // namespace

std::string costs_text(const RunConfig& config, const std::vector<LoadedWorkload>& workloads,
                       const Result& result, const std::filesystem::path& file) {
  const auto untimed = [](const CaseRecord& record) {
    return why_untimed(record.flags).has_value();
  };
  if (std::any_of(result.cases.begin(), result.cases.end(), untimed)) return "";
  if (!workloads.front().stored.empty())
    return fmt::format("Costs:  those of {}, as are the plans\n", config.source.string());
  std::string pinned;
  std::set<std::filesystem::path> named;
  for (const LoadedWorkload& job : workloads) {
    if (job.costs.all_reduce && named.insert(job.source.profile).second)
      pinned += fmt::format("Costs:  pinned by the profile {}\n", job.source.profile.string());
  }
  const std::string calibrated = calibrated_text(result);
  if (calibrated.empty()) return pinned;
  return pinned + calibrated +
         "        The next run's plans may differ. To measure these again, start the same ranks "
         "with\n        mergewise run " +
         shell_word(file) + "\n";
}

}  // namespace mergewise
