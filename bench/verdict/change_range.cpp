// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/change_range.hpp"

#include "bench/core/text.hpp"
#include "bench/verdict/job_rankings.hpp"

#include <algorithm>

namespace mergewise {

std::optional<ChangeRange> range_of_changes(
    std::span<const std::pair<std::size_t, StepChange>> changes) {
  if (changes.empty()) return std::nullopt;
  ChangeRange range{.least = changes[0].second.value, .greatest = changes[0].second.value};
  double worst = 0;
  for (const auto& [index, change] : changes) {
    range.least = std::min(range.least, change.value);
    range.greatest = std::max(range.greatest, change.value);
    if (change.ordering != Ordering::kSlower || change.value <= worst) continue;
    worst = change.value;
    range.worst_loss = index;
  }
  return range;
}

std::optional<ChangeRange> change_range(std::span<const CaseRecord> cases,
                                        const StrategyVerdict& verdict, std::size_t index) {
  const std::string& compressor = cases[index].set.compressor;
  std::vector<const JobRanking*> jobs;
  if (const Scores* const scores = verdict.overall_scores(compressor)) {
    for (const std::size_t k : scores->rankings) jobs.push_back(&verdict.rankings[k]);
  } else {
    jobs = compared_jobs(cases, verdict, compressor);
  }
  std::vector<std::pair<std::size_t, StepChange>> changes;
  for (const JobRanking* job : jobs) {
    const auto row = std::ranges::find(job->rows, verdict.rows[index].label, &RankedCase::label);
    if (row != job->rows.end() && row->change) changes.emplace_back(row->index, *row->change);
  }
  return changes.size() < 2 ? std::nullopt : range_of_changes(changes);
}

std::string range_text(const ChangeRange& range) {
  std::string least = change_text(range.least);
  least.resize(least.size() - std::string_view(" %").size());
  return least + " to " + change_text(range.greatest);
}

}  // namespace mergewise
