// SPDX-License-Identifier: Apache-2.0
#include "bench/result/comparisons.hpp"

#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <tuple>

namespace mergewise {
namespace {

using CaseIndices = std::vector<std::size_t>;

// A case with too few samples counts only if no other case ran its plan with enough.
CaseIndices with_intervals(std::span<const CaseRecord> cases, const CaseIndices& indices) {
  CaseIndices kept = indices;
  std::erase_if(
      kept, [&](std::size_t i) { return cases[i].timed.summary->count < kMinSamplesForInterval; });
  return kept.empty() ? indices : kept;
}

// The samples are compared in pairs only if the cases have the same compressor, because only then
// were their blocks interleaved.
MeasuredTimes measured_times(const CaseRecord& record) {
  return {record.timed.summary.value(),
          split_rounds(record.timed.samples_ns, record.timed.block, record.timed.rounds)};
}

// Corrected steps no longer share the speed of their rounds, so their errors are independent.
Ratio ratio_of_steps(const CaseRecord& over, const CaseRecord& under, bool interleaved) {
  const auto& first = over.timed.corrected;
  const auto& second = under.timed.corrected;
  if (!first || !second)
    return time_ratio(measured_times(over), measured_times(under), over.timed.block, interleaved);
  return with_margin(first->step_ns / second->step_ns, std::hypot(first->margin, second->margin));
}

Ratio case_ratio(const CaseRecord& over, const CaseRecord& under) {
  return ratio_of_steps(over, under, over.set.compressor == under.set.compressor);
}

}  // namespace

bool ran_same_plan(const CaseRecord& a, const CaseRecord& b) {
  return a.set.compressor == b.set.compressor && a.choice.sweep == b.choice.sweep &&
         a.planned.plan.groups == b.planned.plan.groups &&
         a.planned.gathered_dtype == b.planned.gathered_dtype && a.choice.stream == b.choice.stream;
}

std::size_t typical_case(std::span<const CaseRecord> cases, const CaseIndices& of_plan) {
  CaseIndices indices = with_intervals(cases, of_plan);
  std::ranges::sort(indices, {},
                    [&](std::size_t i) { return std::pair(stated_summary(cases[i]).median, i); });
  return indices[(indices.size() - 1) / 2];
}

PlanComparison compare_pair(std::span<const CaseRecord> cases, const CaseIndices& ones,
                            const CaseIndices& others) {
  const CaseIndices over = with_intervals(cases, ones);
  const CaseIndices under = with_intervals(cases, others);
  Ratio ratio = case_ratio(cases[typical_case(cases, over)], cases[typical_case(cases, under)]);
  std::size_t samples = std::numeric_limits<std::size_t>::max();
  for (const std::size_t i : over) {
    for (const std::size_t j : under) {
      const Interval interval = case_ratio(cases[i], cases[j]).interval;
      ratio.interval.low = std::min(ratio.interval.low, interval.low);
      ratio.interval.high = std::max(ratio.interval.high, interval.high);
      samples = std::min({samples, cases[i].timed.summary->count, cases[j].timed.summary->count});
    }
  }
  return {ones, others, ratio, ordering_of(ratio, samples)};
}

Ratio ratio_across_jobs(const CaseRecord& over, const CaseRecord& under) {
  return ratio_of_steps(over, under, false);
}

PlanComparison compare_cases(const CaseRecord& first, const CaseRecord& other) {
  const Ratio ratio = case_ratio(first, other);
  return {{},
          {},
          ratio,
          ordering_of(ratio, std::min(first.timed.summary->count, other.timed.summary->count))};
}

std::vector<PlanComparison> compare_plans(std::span<const CaseRecord> cases) {
  std::map<JobKey, std::vector<CaseIndices>> jobs;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    if (!is_timed(cases[i])) continue;
    std::vector<CaseIndices>& plans = jobs[key_of(cases[i].job)];
    const auto same = std::ranges::find_if(plans, [&](const CaseIndices& plan) {
      return ran_same_plan(cases[plan.front()], cases[i]);
    });
    (same == plans.end() ? plans.emplace_back() : *same).push_back(i);
  }
  std::vector<PlanComparison> comparisons;
  for (const auto& [job, plans] : jobs) {
    for (std::size_t later = 1; later < plans.size(); ++later) {
      for (std::size_t earlier = 0; earlier < later; ++earlier) {
        comparisons.push_back(compare_pair(cases, plans[later], plans[earlier]));
      }
    }
  }
  return comparisons;
}

std::string low_power_text(std::span<const CaseRecord> cases, std::span<const CaseRow> rows,
                           std::span<const PlanComparison> comparisons) {
  const auto width = [](const PlanComparison& comparison) {
    return comparison.ratio.interval.high / comparison.ratio.interval.low;
  };
  const PlanComparison* widest = nullptr;
  std::size_t count = 0;
  for (const PlanComparison& comparison : comparisons) {
    if (comparison.ordering != Ordering::kInconclusive) continue;
    if (sends_nothing(cases[comparison.cases.front()].outcome.flags)) continue;
    ++count;
    if (widest == nullptr || width(comparison) > width(*widest)) widest = &comparison;
  }
  if (widest == nullptr) return "";
  const auto name = [&](std::size_t i) { return case_name(cases[i], rows[i]); };
  return fmt::format(
      "Too noisy to rank {} of {} of plans: the time of {} may be anything from {:+.1f} to {:+.1f} "
      "%, so measure more iterations on an idle machine.",
      count, counted(std::ssize(comparisons), "pair"),
      name(widest->cases.front()) + " against " + name(widest->against.front()),
      100 * (widest->ratio.interval.low - 1), 100 * (widest->ratio.interval.high - 1));
}

nlohmann::json to_json(const PlanComparison& comparison) {
  const Ratio& ratio = comparison.ratio;
  return {{"cases", comparison.cases},
          {"against", comparison.against},
          {"verdict", name_of(comparison.ordering)},
          {"ratio", ratio.value},
          {"low", ratio.interval.low},
          {"high", ratio.interval.high}};
}

}  // namespace mergewise
