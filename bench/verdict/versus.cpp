// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/versus.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/verdict/rivals.hpp"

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
  const auto case_in = [&](const JobRanking& ranking) -> std::optional<std::size_t> {
    const auto found = std::ranges::find_if(
        ranking.cases, [&](std::size_t i) { return verdict.rows[i].label == verdict.versus; });
    return found == ranking.cases.end() ? std::nullopt : std::optional(*found);
  };
  std::map<std::size_t, std::size_t> of_jobs;
  for (const JobRanking& ranking : verdict.rankings) {
    const std::optional<std::size_t> own = case_in(ranking);
    if (own && (ranking.compressor == "none" || !of_jobs.contains(ranking.job)))
      of_jobs[ranking.job] = *own;
  }
  std::vector<std::pair<std::size_t, std::size_t>> pairs;
  for (JobRanking& ranking : verdict.rankings) {
    if (!of_jobs.contains(ranking.job)) continue;
    const std::size_t base = case_in(ranking).value_or(of_jobs.at(ranking.job));
    for (const std::size_t i : ranking.cases) {
      if (i != base) pairs.emplace_back(base, i);
    }
    if (verdict.ranking_of(base).row_of(base) == nullptr) continue;
    ranking.versus_baseline = base;
    for (RankedCase& row : ranking.rows) {
      if (row.index != base) row.versus = change_in_job(evidence, verdict, row.index, base);
    }
  }
  verdict.rivals = rival_changes(evidence, verdict, pairs);
}

void check_baseline(const std::string& baseline, const std::vector<std::string>& strategies) {
  const std::string id = as_id(baseline.substr(0, baseline.find(' ')));
  const auto is_named = [&](const std::string& strategy) { return as_id(strategy) == id; };
  if (!baseline.empty() && std::ranges::none_of(strategies, is_named))
    throw absent_baseline(baseline, strategies);
}

std::string bounded_change(const StepChange& change, bool is_bound, bool is_baseline_bound) {
  if (is_bound && is_baseline_bound) return "-";
  return (is_bound ? "<" : is_baseline_bound ? ">" : "") + change_text(change.value);
}

std::string versus_cell(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                        std::size_t index) {
  const JobRanking& ranking = verdict.ranking_of(index);
  if (index == ranking.versus_baseline) return "baseline";
  const RankedCase* const row = ranking.row_of(index);
  if (row == nullptr || !row->versus) return "-";
  const std::size_t base = ranking.versus_baseline.value();
  const auto is_bound = [&](std::size_t i) {
    return std::ranges::contains(verdict.ranking_of(i).machine_bound, i);
  };
  const std::string change = bounded_change(*row->versus, is_bound(index), is_bound(base));
  const std::string& compressor = cases[base].set.compressor;
  if (compressor == ranking.compressor) return change;
  return fmt::format("{} ({})", change, compressor == "none" ? "uncompressed" : compressor);
}

}  // namespace mergewise
