// SPDX-License-Identifier: Apache-2.0
// Defines the finished row of a case. The terminal, CSV, Markdown, the exports and the page print
// it, and derive none of its facts again. The row of pooled launches covers all of them.
#pragma once

#include "bench/core/options.hpp"
#include "bench/core/units.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/result/flags.hpp"
#include "bench/stats/summary.hpp"

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace mergewise {

enum class CaseStatus { kOk, kPartial, kFailed, kSkipped };
[[nodiscard]] const char* name_of(CaseStatus status);  ///< "ok", "partial", "failed", "skipped"

/// A figure with the ends of its 95 % interval. A prediction has no ends. A case that is
/// `machine_bound` has only the lower one.
struct Estimate {
  std::optional<double> value{};
  std::optional<double> low{};
  std::optional<double> high{};
};

struct CaseRow {
  /// The strategy, with the options that tell it from others of its job and compressor.
  std::string label;
  bool is_default = false;         ///< It has DDP's default buckets.
  bool replaces_built_in = false;  ///< It is a user's command with a built-in strategy's name.
  /// The options of its label, and those in which its compressor differs from others of that id.
  Options swept{};
  /// What was chosen for each option with the word "tuned". Launches may choose different values.
  std::map<std::string, std::vector<OptionValue>> tuned{};
  /// Each number of buckets that its plan had, with the first launch's first.
  std::vector<std::size_t> buckets{};
  CaseStatus status = CaseStatus::kSkipped;  ///< the worst of any launch
  std::string reason{};
  Flags flags{};                     ///< of any launch
  Flags distrust{};                  ///< the flags for which its time is not trusted
  std::optional<PlanNeeds> needs{};  ///< the most in any launch; nothing without a plan
  /// Every case with a time has its step here, also one without a place. A prediction has no ends.
  Estimate step_ns{};
  /// The share of the communication that compute hides: the median of the recorded steps, or the
  /// mean of the launches. Its interval covers the noise of those steps, or that between launches.
  std::optional<double> hidden{};
  std::optional<Interval> hidden_interval{};
  /// What was changed to reach a `comm_ratio`. Both factors are geometric means.
  std::optional<double> link_slowed_by{};
  std::optional<double> time_scale{};
  /// The ratio of the launch that is farthest from the requested one, if by over a tenth.
  std::optional<double> missed_ratio{};
  /// The mean share by which its compute was measured or is predicted to take longer than alone.
  std::optional<double> compute_slowdown{};
  double slowdown_margin = 0;  ///< half of its 95 % interval; 0 for a prediction
  bool half_weights = false;   ///< It sums fp32 gradients, but gathers its weights in 16 bits.
  /// The options that differ from the strategy's defaults, but that its label does not show.
  Options beyond_label{};
  /// The share of the values that its compressor sends, if the compressor's label does not show it.
  std::optional<double> default_density{};
  /// The means of its job's step without communication, and of its job's ratio.
  std::optional<Nanoseconds> compute_alone_ns{};
  std::optional<double> comm_ratio{};
  /// The least and the greatest ratio that a launch of its job had before any correction.
  std::optional<std::pair<double, double>> raw_ratios{};
  bool is_corrected = false;  ///< Its figures hold for the machine's speed of `compute_alone_ns`.
  Estimate efficiency{};      ///< the step of one rank divided by this step
  Estimate speedup{};         ///< the efficiency times the ranks
  Estimate samples_per_s{};

  /// Returns `compute_slowdown` unless noise explains it.
  [[nodiscard]] std::optional<double> proven_slowdown() const {
    return compute_slowdown > slowdown_margin ? compute_slowdown : std::nullopt;
  }
};

/// Returns the same for the mean of some rows, whose errors are independent.
[[nodiscard]] std::optional<double> proven_slowdown(std::span<const CaseRow> rows,
                                                    std::span<const std::size_t> indices);

}  // namespace mergewise
