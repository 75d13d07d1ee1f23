// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/versus.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/verdict/job_rankings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace mergewise {
namespace {

InputError absent_baseline(const std::string& baseline, const std::vector<std::string>& names) {
  constexpr std::size_t kMostNames = 20;
  return InputError(fmt::format("--baseline {}: no case has that strategy, expected one of {}",
                                excerpt(baseline), join_with_and(names, kMostNames)));
}

// A label may leave out options that only another job's cases differ in.
std::string baseline_label(const StrategyVerdict& verdict, std::span<const CaseRecord> cases,
                           const std::string& baseline) {
  std::vector<std::string> labels;
  std::vector<std::string> of_strategy;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    const std::string& label = verdict.rows[i].label;
    if (as_id(label) == as_id(baseline)) return label;
    add_if_new(labels, label);
    if (as_id(cases[i].choice.strategy) == as_id(baseline)) add_if_new(of_strategy, label);
  }
  if (of_strategy.size() == 1) return of_strategy.front();
  if (of_strategy.empty()) throw absent_baseline(baseline, labels);
  throw InputError(fmt::format("--baseline {}: several cases have that strategy, so name one: '{}'",
                               excerpt(baseline), join(of_strategy, "' or '")));
}

}  // namespace

void add_versus(StrategyVerdict& verdict, const StepEvidence& evidence,
                const std::string& baseline) {
  if (baseline.empty()) return;
  verdict.versus = baseline_label(verdict, evidence.cases(), baseline);
  const auto has_label = [&](std::size_t i) { return verdict.rows[i].label == verdict.versus; };
  std::map<std::size_t, const JobRanking*> uncompressed;
  for (const JobRanking& ranking : verdict.rankings) {
    if (ranking.compressor == "none") uncompressed[ranking.job] = &ranking;
  }
  for (JobRanking& ranking : verdict.rankings) {
    const bool has_own = std::ranges::any_of(ranking.cases, has_label);
    if (!has_own && !uncompressed.contains(ranking.job)) continue;
    CaseList compared = ranked_cases(has_own ? ranking : *uncompressed.at(ranking.job));
    const auto found = std::ranges::find_if(compared, has_label);
    if (found == compared.end()) continue;
    const std::size_t base = *found;
    ranking.versus_baseline = base;
    if (!has_own) std::ranges::copy(ranked_cases(ranking), std::back_inserter(compared));
    for (RankedCase& row : ranking.rows) {
      if (row.index != base) row.versus = evidence.change(row.index, base, compared);
    }
  }
}

void check_baseline(const std::string& baseline, const std::vector<std::string>& strategies) {
  const std::string id = as_id(baseline.substr(0, baseline.find(' ')));
  const auto is_named = [&](const std::string& strategy) { return as_id(strategy) == id; };
  if (!baseline.empty() && std::ranges::none_of(strategies, is_named))
    throw absent_baseline(baseline, strategies);
}

std::string versus_cell(const StrategyVerdict& verdict, std::size_t index) {
  const JobRanking& ranking = verdict.ranking_of(index);
  if (index == ranking.versus_baseline) return "baseline";
  const RankedCase* const row = ranking.row_of(index);
  return row != nullptr && row->versus ? change_text(row->versus->value) : "-";
}

}  // namespace mergewise
