// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/step_matrix.hpp"

#include "bench/result/case_labels.hpp"
#include "bench/verdict/job_rankings.hpp"

#include <algorithm>
#include <map>
#include <set>

namespace mergewise {
namespace {

using ColumnsOfRankings = std::vector<std::optional<std::size_t>>;  // A skipped job has none.

// Returns the column of each ranking, and names the columns. A ratio of compressed gradients makes
// a job for each compressor, and those share a column.
ColumnsOfRankings add_columns(StepMatrix& matrix, std::span<const CaseRecord> cases,
                              const StrategyVerdict& verdict) {
  std::map<std::pair<std::string, std::string>, int> namesakes;
  std::map<std::pair<std::string, int>, std::size_t> known;
  ColumnsOfRankings columns;
  for (const JobRanking& ranking : verdict.rankings) {
    if (is_skipped(cases[ranking.cases.front()].job.ratio_fit)) {
      columns.emplace_back();
      continue;
    }
    const std::string name = job_name(cases, verdict, ranking.cases.front());
    const int number = namesakes[{name, ranking.compressor}]++;
    const auto [entry, is_new] = known.try_emplace({name, number}, matrix.columns.size());
    if (is_new) matrix.columns.push_back(name);
    columns.push_back(entry->second);
  }
  return columns;
}

// A compressor without a ranked case has no headline, and comes last.
std::vector<std::string> compressors_in_order(const StrategyVerdict& verdict) {
  std::vector<std::string> compressors;
  for (const Headline& headline : verdict.headlines) compressors.push_back(headline.compressor);
  for (const JobRanking& ranking : verdict.rankings) {
    if (!std::ranges::contains(compressors, ranking.compressor))
      compressors.push_back(ranking.compressor);
  }
  return compressors;
}

StepMatrix::Line& line_of(StepMatrix& matrix, const std::string& label,
                          const std::string& compressor) {
  const auto found = std::ranges::find_if(matrix.lines, [&](const StepMatrix::Line& line) {
    return line.label == label && line.compressor == compressor;
  });
  if (found != matrix.lines.end()) return *found;
  matrix.lines.push_back({.label = label, .compressor = compressor, .cases = {}});
  matrix.lines.back().cases.resize(matrix.columns.size());
  return matrix.lines.back();
}

// A ratio of compressed gradients gives each compressor its own jobs, and so its own references.
void add_references(StepMatrix& matrix, std::span<const CaseRecord> cases,
                    const StrategyVerdict& verdict, const ColumnsOfRankings& columns,
                    const std::string& compressor) {
  const auto shares_a_job = [&](const std::string& earlier) {
    return std::ranges::any_of(verdict.rankings, [&](const JobRanking& own) {
      return own.compressor == compressor &&
             std::ranges::any_of(verdict.rankings, [&](const JobRanking& other) {
               return other.compressor == earlier && other.job == own.job;
             });
    });
  };
  if (matrix.references.empty() || !shares_a_job(matrix.references.back().compressors.front())) {
    StepMatrix::References& added = matrix.references.emplace_back();
    added.compute_alone_ns.resize(matrix.columns.size());
    added.ratios.resize(matrix.columns.size());
    added.fitted.resize(matrix.columns.size());
  }
  StepMatrix::References& references = matrix.references.back();
  references.compressors.push_back(compressor);
  for (std::size_t k = 0; k < verdict.rankings.size(); ++k) {
    if (verdict.rankings[k].compressor != compressor || !columns[k]) continue;
    auto& alone = references.compute_alone_ns[*columns[k]];
    auto& ratio = references.ratios[*columns[k]];
    auto& fitted = references.fitted[*columns[k]];
    for (const std::size_t index : cases_in_table_order(verdict.rankings[k])) {
      if (!fitted && cases[index].job.ratio_fit) fitted = index;
      if (!alone) alone = verdict.rows[index].compute_alone_ns;
      if (!ratio) ratio = verdict.rows[index].comm_ratio;
    }
  }
}

}  // namespace

bool has_step_matrix(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  std::set<std::string> models;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    if (verdict.rows[i].hidden) models.insert(cases[i].job.model);
  }
  if (models.size() < 2) return false;
  if (verdict.basis != VerdictBasis::kPredicted) return true;
  const bool predicts_a_run = std::ranges::all_of(
      cases, [](const CaseRecord& record) { return record.job.cluster == kLinkOfARun; });
  return predicts_a_run && step_matrix(cases, verdict).columns.size() == models.size();
}

std::vector<FittedRow> fitted_rows(std::span<const CaseRecord> cases, const Profiles& profiles,
                                   const StepMatrix::References& references) {
  FittedRow batches{.label = "batch"};
  FittedRow rates{.label = "link Gbit/s"};
  for (const auto index : references.fitted) {
    const bool has_batch = index && cases[*index].job.batch > 0;
    batches.cells.push_back(has_batch ? std::to_string(cases[*index].job.batch) : "-");
    const auto gbps = index ? fitted_gbps(cases[*index], profiles) : std::nullopt;
    rates.cells.push_back(gbps ? rate_text(*gbps) : "-");
  }
  std::vector<FittedRow> rows{std::move(batches), std::move(rates)};
  std::erase_if(rows, [](const FittedRow& row) {
    return std::ranges::count(row.cells, "-") == std::ssize(row.cells);
  });
  return rows;
}

StepMatrix step_matrix(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  StepMatrix matrix;
  const ColumnsOfRankings columns = add_columns(matrix, cases, verdict);
  for (const std::string& compressor : compressors_in_order(verdict)) {
    if (const Scores* scores = verdict.overall_scores(compressor)) {
      for (const ScoredStrategy& row : scores->rows) line_of(matrix, row.label, compressor);
    }
    for (std::size_t k = 0; k < verdict.rankings.size(); ++k) {
      if (verdict.rankings[k].compressor != compressor || !columns[k]) continue;
      for (const std::size_t index : cases_in_table_order(verdict.rankings[k])) {
        if (is_swept(cases[index])) continue;
        line_of(matrix, verdict.rows[index].label, compressor).cases[*columns[k]] = index;
      }
    }
    add_references(matrix, cases, verdict, columns, compressor);
  }
  return matrix;
}

}  // namespace mergewise
