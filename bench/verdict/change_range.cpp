// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/change_range.hpp"

#include "bench/core/text.hpp"

#include <algorithm>
#include <limits>

namespace mergewise {

std::optional<ChangeRange> change_range(std::span<const CaseRecord> cases,
                                        const StrategyVerdict& verdict, std::size_t index) {
  const Scores* const scores = verdict.overall_scores(cases[index].set.compressor);
  if (scores == nullptr) return std::nullopt;
  const auto scored =
      std::ranges::find(scores->rows, verdict.rows[index].label, &ScoredStrategy::label);
  if (scored == scores->rows.end() || !scored->change || scored->cases.size() < 2)
    return std::nullopt;
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  ChangeRange range{.least = kInfinity, .greatest = -kInfinity};
  double worst = 0;
  for (const std::size_t own : scored->cases) {
    const StepChange change = verdict.ranking_of(own).row_of(own)->change.value_or(StepChange{});
    range.least = std::min(range.least, change.value);
    range.greatest = std::max(range.greatest, change.value);
    if (change.ordering != Ordering::kSlower || change.value <= worst) continue;
    worst = change.value;
    range.worst_loss = own;
  }
  return range;
}

std::string range_text(const ChangeRange& range) {
  std::string least = change_text(range.least);
  least.resize(least.size() - std::string_view(" %").size());
  return least + " to " + change_text(range.greatest);
}

}  // namespace mergewise
