// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/verdict_text.hpp"

#include "bench/core/text.hpp"
#include "bench/measure/result/case_labels.hpp"
#include "bench/measure/result/trust.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

std::string other_plan_line(const CaseRecord& record, const std::string& label) {
  const bool flagged = std::count(record.flags.begin(), record.flags.end(), "plan_sensitive") > 0;
  if (!flagged || !record.other_plan || !record.predicted_ns) return "";
  const OtherPlan& other = *record.other_plan;
  return fmt::format(
      "The plan of {} is uncertain: the calibrated costs give {} (predicted {}), but {} give {} "
      "(predicted {}).\n",
      label, counted(std::ssize(record.plan.ends()), "bucket"), human_time(*record.predicted_ns),
      other.costs == "link" ? "the emulated link's nominal costs"
                            : "costs at the " + other.costs + " end of their intervals",
      counted(std::ssize(other.ends), "bucket"), human_time(other.predicted_ns));
}

}  // namespace

TableVerdict table_verdict(std::span<const CaseRecord> cases,
                           std::span<const PlanComparison> comparisons, std::size_t begin,
                           std::size_t end) {
  const auto shown = cases.subspan(begin, end - begin);
  const std::vector<std::string> labels = labels_of(shown);
  std::vector<PlanComparison> own;
  for (const PlanComparison& comparison : comparisons) {
    if (comparison.cases.front() >= begin && comparison.cases.front() < end)
      own.push_back(comparison);
  }
  TableVerdict verdict;
  for (const std::string& doubt : {distrust_text(shown), low_power_text(cases, own)}) {
    if (!doubt.empty()) verdict.above += doubt + "\n";
  }
  for (std::size_t i = 0; i < shown.size(); ++i) {
    verdict.below += other_plan_line(shown[i], labels[i]);
  }
  return verdict;
}

}  // namespace mergewise
