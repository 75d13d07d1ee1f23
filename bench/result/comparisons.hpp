// SPDX-License-Identifier: Apache-2.0
// Compares the measured plans of a result with each other. The result file, the terminal and
// `recommend` all present these comparisons.
#pragma once

#include "bench/result/result.hpp"
#include "bench/stats/comparison.hpp"

#include <nlohmann/json_fwd.hpp>

#include <cstddef>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// One plan against an earlier one. Each is a list of the indices of the cases that ran it.
struct PlanComparison {
  std::vector<std::size_t> cases;
  std::vector<std::size_t> against;
  Ratio ratio;  ///< the time of `cases` over that of `against`
  Ordering ordering = Ordering::kTooFewSamples;
};

/// Returns whether two cases of one job sent the same buckets in the same way.
[[nodiscard]] bool ran_same_plan(const CaseRecord& a, const CaseRecord& b);

/// Returns the index of the case that stands for several timed cases of one plan. The lowest median
/// would be luck, so it has the middle one.
[[nodiscard]] std::size_t typical_case(std::span<const CaseRecord> cases,
                                       const std::vector<std::size_t>& of_plan);

/// Compares two plans, each given by the indices of the timed cases that ran it.
[[nodiscard]] PlanComparison compare_pair(std::span<const CaseRecord> cases,
                                          const std::vector<std::size_t>& ones,
                                          const std::vector<std::size_t>& others);

/// Compares two cases that have summaries, as compare_plans() does if no other case ran their
/// plans. The lists of indices stay empty.
[[nodiscard]] PlanComparison compare_cases(const CaseRecord& first, const CaseRecord& other);

/// Compares every pair of timed plans that have the same workload and number of ranks. If several
/// cases ran a plan, the middle one of their medians stands for it, and the interval spans those of
/// all pairs of cases.
[[nodiscard]] std::vector<PlanComparison> compare_plans(std::span<const CaseRecord> cases);

/// Returns a sentence on the inconclusive comparisons with a fix, or "" if there are none.
[[nodiscard]] std::string low_power_text(std::span<const CaseRecord> cases,
                                         std::span<const CaseRow> rows,
                                         std::span<const PlanComparison> comparisons);

[[nodiscard]] nlohmann::json to_json(const PlanComparison& comparison);

/// Returns the ratio of two timed cases that had no rounds in common.
[[nodiscard]] Ratio ratio_across_jobs(const CaseRecord& over, const CaseRecord& under);

}  // namespace mergewise
