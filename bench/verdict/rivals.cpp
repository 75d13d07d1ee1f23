// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/rivals.hpp"

#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/memory_flags.hpp"
#include "bench/verdict/change_range.hpp"
#include "bench/verdict/job_rankings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>

namespace mergewise {
namespace {

using RivalPairs = std::vector<std::pair<std::size_t, std::size_t>>;

RivalChange change_against(const StepEvidence& evidence, const StrategyVerdict& verdict,
                           const RivalPairs& pairs) {
  RivalChange row{.own = pairs.front().first, .rival = pairs.front().second, .jobs = pairs.size()};
  CaseList owns;
  CaseList rivals;
  std::vector<std::pair<std::size_t, StepChange>> changes;
  std::vector<std::pair<std::size_t, StepChange>> of_rival;
  for (const auto& [own, rival] : pairs) {
    const StepChange change = change_in_job(evidence, verdict, own, rival);
    if (change.ordering == Ordering::kFaster) ++row.faster_jobs;
    if (change.ordering == Ordering::kSlower) ++row.slower_jobs;
    if (!evidence.has_step(own) || !evidence.has_step(rival)) continue;
    owns.push_back(own);
    rivals.push_back(rival);
    changes.emplace_back(own, change);
    of_rival.emplace_back(rival, change_in_job(evidence, verdict, rival, own));
    row.is_distrusted = row.is_distrusted || !verdict.rows[own].distrust.empty() ||
                        !verdict.rows[rival].distrust.empty();
  }
  row.bound_jobs = pairs.size() - changes.size();
  if (changes.empty()) return row;
  row.mean = changes.size() == 1 ? changes.front().second : evidence.mean_change(owns, rivals);
  row.range = range_of_changes(changes);
  row.rival_mean =
      changes.size() == 1 ? of_rival.front().second : evidence.mean_change(rivals, owns);
  row.rival_range = range_of_changes(of_rival);
  return row;
}

std::string rivals_title(const CaseRecord& own, const std::string& label, bool names_compressor) {
  const std::string& compressor = own.set.compressor;
  const std::string with = compressor == "none" ? " without compression" : " with " + compressor;
  return fmt::format("The step of each strategy against {}{}; a negative change is faster:", label,
                     names_compressor ? with : "");
}

}  // namespace

StepChange change_in_job(const StepEvidence& evidence, const StrategyVerdict& verdict,
                         std::size_t of, std::size_t over) {
  CaseList compared = ranked_cases(verdict.ranking_of(of));
  if (&verdict.ranking_of(of) != &verdict.ranking_of(over))
    compared.append_range(ranked_cases(verdict.ranking_of(over)));
  return evidence.change(of, over, compared);
}

std::vector<RivalChange> rival_changes(const StepEvidence& evidence, const StrategyVerdict& verdict,
                                       std::span<const std::pair<std::size_t, std::size_t>> pairs) {
  const std::span<const CaseRecord> cases = evidence.cases();
  const auto counts = [&](std::size_t i) {
    return (evidence.has_step(i) || evidence.is_machine_bound(i)) && !exceeds_memory(cases[i]) &&
           !is_of_one_rank(cases[i]);
  };
  const auto compressors_of = [&](std::size_t own, std::size_t rival) {
    const std::string& first = cases[own].set.compressor;
    const std::string& second = cases[rival].set.compressor;
    return std::tuple(first != "none", first, second != first, second != "none", second);
  };
  std::map<std::pair<decltype(compressors_of(0, 0)), std::string>, RivalPairs> by_rival;
  for (const auto& [own, rival] : pairs) {
    if (counts(own) && counts(rival))
      by_rival[{compressors_of(own, rival), verdict.rows[rival].label}].emplace_back(own, rival);
  }
  std::vector<RivalChange> rows;
  for (const auto& [key, own] : by_rival) rows.push_back(change_against(evidence, verdict, own));
  std::ranges::stable_sort(rows, {}, [&](const RivalChange& row) {
    return std::pair(compressors_of(row.own, row.rival), row.mean ? -row.mean->value : 1);
  });
  return rows;
}

std::vector<RivalsTable> rivals_tables(std::span<const CaseRecord> cases,
                                       const StrategyVerdict& verdict) {
  const auto any_row = [&](const auto& holds) {
    return std::ranges::any_of(verdict.rivals, holds);
  };
  const bool has_jobs = any_row([](const RivalChange& row) { return row.jobs > 1; });
  const bool has_bounds = any_row([](const RivalChange& row) { return row.bound_jobs > 0; });
  const bool compresses = any_row([&](const RivalChange& row) {
    return cases[row.own].set.compressor != "none" || cases[row.rival].set.compressor != "none";
  });
  const bool has_intervals = verdict.basis != VerdictBasis::kPredicted;
  std::vector<RivalsTable> tables;
  for (const RivalChange& row : verdict.rivals) {
    RivalsTable table{.title = rivals_title(cases[row.own], verdict.versus, compresses),
                      .header = {"strategy"}};
    RivalsTable::Line line{.cells = {case_name(cases[row.rival], verdict.rows[row.rival])},
                           .is_distrusted = row.is_distrusted};
    const auto add = [&](const char* heading, std::string cell) {
      table.header.emplace_back(heading);
      line.cells.push_back(std::move(cell));
    };
    add(has_jobs ? "mean" : "change", row.rival_mean ? change_text(row.rival_mean->value) : "-");
    const std::optional<Interval> ends = row.rival_mean ? row.rival_mean->interval : std::nullopt;
    if (has_intervals)
      add("95 % interval", ends ? range_text({.least = ends->low, .greatest = ends->high}) : "-");
    if (has_jobs) add("single jobs", row.rival_range ? range_text(*row.rival_range) : "-");
    if (has_jobs || has_bounds) {
      add("faster", std::to_string(row.slower_jobs));
      add("slower", std::to_string(row.faster_jobs));
      add("jobs", std::to_string(row.jobs));
    }
    if (has_bounds) add("machine-bound", std::to_string(row.bound_jobs));
    if (tables.empty() || tables.back().title != table.title) tables.push_back(std::move(table));
    tables.back().lines.push_back(std::move(line));
  }
  return tables;
}

}  // namespace mergewise
