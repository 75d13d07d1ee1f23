// SPDX-License-Identifier: Apache-2.0
// Turns the cases that `mergewise recommend` measured into a verdict: whether bucketing pays off,
// with which strategy, by how much, and how certain that is. Formats the verdict as text and JSON.
#pragma once

#include "bench/config/json_member.hpp"
#include "bench/result/result.hpp"
#include "bench/stats/comparison.hpp"

#include <nlohmann/json_fwd.hpp>

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The `name` of a recommendation's result.
inline constexpr const char* kRecommendationName = "recommend";

enum class Verdict { kMerge, kDoNotMerge, kNoDifference, kUnknown };
[[nodiscard]] const char* name_of(Verdict verdict);  ///< "merge", "do_not_merge", ...

/// The relative difference of two medians, with its confidence interval.
struct Difference {
  double part = 0;
  Interval interval;
  Ordering ordering = Ordering::kNoDifference;  ///< the verdict of the result on the two plans
  /// Returns whether the confidence interval excludes 0.
  [[nodiscard]] bool distinguishable() const { return interval.low > 0 || interval.high < 0; }
  /// Returns whether one of the plans is faster than the other.
  [[nodiscard]] bool matters() const {
    return ordering == Ordering::kFaster || ordering == Ordering::kSlower;
  }
  /// Returns the difference with the opposite sign, which turns a slowdown into a saving.
  [[nodiscard]] Difference negated() const {
    return {-part, {-interval.high, -interval.low, interval.confidence}, ordering};
  }
};

struct Recommendation {
  Verdict verdict = Verdict::kUnknown;
  std::vector<CaseRecord> measured;  ///< those with status ok, in the verdict's order
  std::vector<CaseRecord> failed;    ///< the others that were to be measured
  std::vector<CaseRecord> left_out;  ///< skipped because of their predictions
  /// The fraction of the iteration that measured[0] saves compared with wfbp, which sends every
  /// tensor separately. If measured[0] is wfbp, this is the saving of measured[1], which is at most
  /// 0. Empty if there is nothing to compare.
  std::optional<Difference> saved;
  /// The fraction by which measured[1] is slower than measured[0].
  std::optional<Difference> runner_up_slower;
  /// The plan to train with: `missed` if it is set, or else that of the result's advice.
  std::optional<CaseRecord> advised;
  /// A plan that frameworks can run and that is predicted to be faster than all measured ones, but
  /// that was not measured because the time budget ran out.
  std::optional<CaseRecord> missed;
  /// The measured case that has DDP's default buckets, whichever strategy produced them.
  std::optional<CaseRecord> baseline;
  std::optional<Difference> saved_against_baseline;  ///< the saving of `advised`
  JsonMember trust;                                  ///< the result's `trust`
  std::string low_power;  ///< the result's sentence on inconclusive comparisons, or ""
  Flags flags;            ///< reasons why the numbers may not hold on a cluster
  /// The bucket size limits that make DDP build the advised plan. The caller sets them, because it
  /// has the profile.
  std::vector<Bytes> caps;
  std::string compressor = "none";  ///< the label of the compressor of all cases
  bool undecided = false;           ///< The result's advice names no setting. The caller sets it.
};

/// All cases must have the same workload, number of ranks and compressor, and `verdict` is that on
/// them. `one_host` means that all ranks ran on this host, so that nothing went over a network.
/// `advised` is the index of the case whose plan the result's advice has chosen.
[[nodiscard]] Recommendation recommend(const std::vector<CaseRecord>& cases,
                                       const StrategyVerdict& verdict, bool one_host,
                                       std::optional<std::size_t> advised);

/// The paths of the files that the recommendation refers to.
struct RecommendationFiles {
  std::filesystem::path plan;
  std::filesystem::path profile;
  std::filesystem::path result;
};

/// Returns the line that names the plan's file and its strategy, or "" if there is no plan.
[[nodiscard]] std::string plan_line(const Recommendation& recommendation,
                                    const RecommendationFiles& files);
/// Returns lines on how a training loads that plan, or "".
[[nodiscard]] std::string plan_uses_text(const Recommendation& recommendation,
                                         const RecommendationFiles& files);
/// Returns the recommendation as JSON with the schema mergewise/recommendation/1.
[[nodiscard]] nlohmann::json recommendation_json(const Recommendation& recommendation,
                                                 const RecommendationFiles& files);

/// Returns the case of a result's advice. If nothing is advised, that is DDP's default, or the best
/// plan if the default has no time.
[[nodiscard]] std::optional<std::size_t> advised_case(const nlohmann::json& advice);

}  // namespace mergewise
