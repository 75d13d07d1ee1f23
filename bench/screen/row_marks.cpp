// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/row_marks.hpp"

#include "bench/result/case_labels.hpp"

#include <algorithm>

namespace mergewise {

std::set<Footnote> footnotes_of(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                                std::span<const std::size_t> indices) {
  if (indices.empty()) return {};
  PlanNeeds needs = PlanNeeds::kDdp;
  std::set<Footnote> footnotes;
  for (const std::size_t index : indices) {
    needs = std::max(needs, verdict.rows[index].needs.value_or(PlanNeeds::kDdp));
    if (verdict.rows[index].half_weights) footnotes.insert(Footnote::kMixedPrecision);
    if (!verdict.rows[index].beyond_label.values().empty())
      footnotes.insert(Footnote::kFurtherOptions);
  }
  if (needs_defer_updates(needs, cases[indices[0]], verdict.rows[indices[0]])) {
    footnotes.insert(Footnote::kDeferUpdates);
  } else if (needs == PlanNeeds::kOtherRuntime) {
    footnotes.insert(Footnote::kOtherRuntime);
  } else if (needs == PlanNeeds::kNoClipping) {
    footnotes.insert(Footnote::kNoClipping);
  }
  return footnotes;
}

bool is_any_distrusted(const StrategyVerdict& verdict, std::span<const std::size_t> indices) {
  return std::ranges::any_of(
      indices, [&](std::size_t index) { return !verdict.rows[index].distrust.empty(); });
}

std::string hidden_cell(const StrategyVerdict& verdict, std::span<const std::size_t> indices) {
  double hidden = 0;
  bool is_uncertain = false;
  for (const std::size_t index : indices) {
    const CaseRow& row = verdict.rows[index];
    if (!row.hidden) return "-";
    hidden += *row.hidden;
    is_uncertain = is_uncertain || has_uncertain_share(row);
  }
  const auto count = static_cast<double>(indices.size());
  std::string cell = hidden_text(hidden / count, std::nullopt);
  if (is_notably_slowed(hidden / count, proven_slowdown(verdict.rows, indices)))
    cell += kSlowedShareMark;
  if (is_uncertain) cell += kUncertainShareMark;
  return cell;
}

Term ratio_term(std::span<const CaseRecord> cases) {
  const bool of_compressed = std::ranges::any_of(cases, [](const CaseRecord& record) {
    return record.set.compressor != "none" && !counted_compressor(record.job.ratio_fit).empty();
  });
  return of_compressed ? Term::kRatioOfCompressed : Term::kRatio;
}

}  // namespace mergewise
