// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/verdict_text.hpp"

#include "bench/core/text.hpp"
#include "bench/result/trust.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {

std::string table_doubts(std::span<const CaseRecord> cases,
                         std::span<const PlanComparison> comparisons, std::size_t begin,
                         std::size_t end) {
  std::vector<PlanComparison> own;
  for (const PlanComparison& comparison : comparisons) {
    if (comparison.cases.front() >= begin && comparison.cases.front() < end)
      own.push_back(comparison);
  }
  std::string text;
  for (const std::string& doubt :
       {distrust_text(cases.subspan(begin, end - begin)), low_power_text(cases, own)}) {
    if (!doubt.empty()) text += doubt + "\n";
  }
  return text;
}

std::string plan_doubts(std::span<const CaseRecord> cases) {
  std::int64_t count = 0;
  double largest = 0;
  std::string whose;
  for (const CaseRecord& record : cases) {
    if (std::ranges::count(record.flags, "plan_sensitive") == 0 || !record.other_plan ||
        !record.predicted_ns)
      continue;
    ++count;
    const double change = record.other_plan->predicted_ns / *record.predicted_ns - 1;
    if (std::abs(change) < std::abs(largest)) continue;
    largest = change;
    whose = record.strategy + " on " + record.workload +
            (record.compressor == "none" ? "" : " with " + record.compressor);
  }
  if (count == 0) return "";
  return fmt::format(
      "Uncertain costs could change {} (plan_sensitive), and a step by up to {:+.1f} % ({}).\n",
      counted(count, "plan"), 100 * largest, whose);
}

}  // namespace mergewise
