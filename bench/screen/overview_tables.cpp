// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/overview_tables.hpp"

#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/trust.hpp"
#include "bench/screen/row_marks.hpp"
#include "bench/verdict/headline_text.hpp"
#include "bench/verdict/step_evidence.hpp"
#include "bench/verdict/step_matrix.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

using ColumnKind = ScreenColumn::Kind;

constexpr std::size_t kShareWidth = 6;

std::string group_heading(const std::string& compressor) {
  return compressor == "none" ? "" : "With " + compressor + ":";
}

std::string step_cell(const RankedCase& row) { return step_in_ms(row.step_ns, row.step_ns); }

ScreenColumn score_column(ColumnKind kind) {
  return {.heading = "all jobs", .kind = kind, .terms = {Term::kScore}};
}

const ScoredStrategy* scored(const Scores* scores, const std::string& label) {
  if (scores == nullptr) return nullptr;
  const auto found = std::ranges::find(scores->rows, label, &ScoredStrategy::label);
  return found == scores->rows.end() ? nullptr : &*found;
}

std::string score_text(const ScoredStrategy* row) {
  if (row == nullptr) return "-";
  return row->change ? change_text(row->change->value) : "baseline";
}

// The mark stands between the two figures, where it takes no width.
std::string matrix_cell(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                        std::size_t index) {
  const CaseRow& facts = verdict.rows[index];
  const RankedCase* row = verdict.ranking_of(index).row_of(index);
  std::string step;
  if (row != nullptr) {
    step = step_cell(*row);
  } else if (verdict.launches == 1 && is_timed(cases[index])) {
    step = step_in_ms(stated_summary(cases[index]).median, stated_summary(cases[index]).median);
  } else {
    return facts.status == CaseStatus::kOk ? "-" : name_of(facts.status);
  }
  const std::string hidden = hidden_cell(verdict, {&index, 1});
  const bool has_mark = hidden.ends_with(kSlowedShareMark) || hidden.ends_with(kUncertainShareMark);
  return fmt::format("{}{}{:>{}}", step, facts.distrust.empty() ? " " : "!", hidden,
                     kShareWidth + (has_mark ? 1 : 0));
}

// The figures stand below the steps, so each needs a filler where these have their shares.
std::vector<ScreenRow> reference_rows(const StepMatrix::References& references,
                                      const std::vector<FittedRow>& fitted, std::size_t columns) {
  const auto cell = [](const std::string& figure) {
    return fmt::format("{} {:>{}}", figure, "", kShareWidth);
  };
  ScreenRow steps{.cells = {kComputeAloneLabel}};
  for (const auto time : references.compute_alone_ns)
    steps.cells.push_back(cell(time ? step_in_ms(*time, *time) : "-"));
  ScreenRow ratios{.cells = {"ratio"}};
  for (const auto ratio : references.ratios)
    ratios.cells.push_back(cell(ratio ? ratio_text(*ratio) : "-"));
  std::vector<ScreenRow> rows{std::move(steps), std::move(ratios)};
  for (const FittedRow& own : fitted) {
    rows.push_back({.cells = {own.label}});
    std::ranges::transform(own.cells, std::back_inserter(rows.back().cells), cell);
  }
  for (ScreenRow& row : rows) row.cells.resize(columns);
  return rows;
}

const char* matrix_title(const StrategyVerdict& verdict) {
  const VerdictBasis basis = verdict.basis;
  if (basis == VerdictBasis::kPredicted)
    return "Each job has the predicted step in ms, and its hidden share:";
  if (basis == VerdictBasis::kLaunches)
    return "Each job has the mean step of the launches in ms, and its hidden share:";
  return std::ranges::any_of(verdict.rows, &CaseRow::is_corrected)
             ? "Each job has the corrected step in ms, and its hidden share:"
             : "Each job has the median step in ms, and its hidden share:";
}

ScreenTable matrix_table(std::span<const CaseRecord> cases, const Profiles& profiles,
                         const StrategyVerdict& verdict, const StepMatrix& matrix) {
  ScreenTable table{.title = matrix_title(verdict),
                    .columns = {{.heading = "strategy", .kind = ColumnKind::kText}}};
  for (const std::string& job : matrix.columns)
    table.columns.push_back(
        {.heading = job + "\nms hidden", .terms = {Term::kHidden, ratio_term(cases)}});
  const bool has_scores = !verdict.scores.empty();
  if (has_scores) table.columns.push_back(score_column(ColumnKind::kOptional));
  const std::string* compressor = nullptr;
  for (const StepMatrix::Line& line : matrix.lines) {
    if (compressor == nullptr || *compressor != line.compressor)
      table.groups.push_back({.heading = group_heading(line.compressor)});
    compressor = &line.compressor;
    ScreenRow row{.cells = {line.label}};
    CaseList own;
    for (const std::optional<std::size_t> index : line.cases) {
      row.cells.push_back(index ? matrix_cell(cases, verdict, *index) : "-");
      if (index) own.push_back(*index);
    }
    if (has_scores)
      row.cells.push_back(score_text(scored(verdict.overall_scores(*compressor), line.label)));
    row.footnotes = footnotes_of(cases, verdict, own);
    table.groups.back().rows.push_back(std::move(row));
    const bool ends_compressor =
        &line == &matrix.lines.back() || (&line + 1)->compressor != line.compressor;
    for (const StepMatrix::References& references : matrix.references) {
      if (!ends_compressor || references.compressors.back() != line.compressor) continue;
      if (references.compressors.size() > 1) table.groups.emplace_back();
      std::ranges::move(reference_rows(references, fitted_rows(cases, profiles, references),
                                       table.columns.size()),
                        std::back_inserter(table.groups.back().rows));
    }
  }
  return table;
}

std::string job_label(std::span<const CaseRecord> cases, const CaseRecord& job) {
  std::string label = fmt::format("{}, batch {}", job.job.model, job.job.batch);
  const bool ranks_differ = std::ranges::any_of(
      cases, [&](const CaseRecord& other) { return other.job.ranks != job.job.ranks; });
  return ranks_differ ? label + ", " + counted(job.job.ranks, "rank") : label;
}

ScreenRow job_row(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                  const JobRanking& ranking, bool has_baselines) {
  // Measured rows with one plan stay together, so the first need not have the lowest median.
  const RankedCase& best = verdict.basis == VerdictBasis::kPredicted
                               ? ranking.rows.front()
                               : *std::ranges::min_element(ranking.rows, {}, &RankedCase::step_ns);
  const CaseRecord& job = cases[best.index];
  const RankedCase* baseline = ranking.baseline ? ranking.row_of(*ranking.baseline) : nullptr;
  const std::optional<double> ratio = verdict.rows[best.index].comm_ratio;
  ScreenRow row{.cells = {job_label(cases, job), ratio ? ratio_text(*ratio) : "-"}};
  if (has_baselines) {
    row.cells.push_back(baseline != nullptr ? step_cell(*baseline) : "-");
    row.cells.push_back(baseline != nullptr ? hidden_cell(verdict, {&baseline->index, 1}) : "-");
  }
  row.cells.insert(row.cells.end(),
                   {best.label, step_cell(best), hidden_cell(verdict, {&best.index, 1})});
  const char* unchanged = &best == baseline ? "baseline" : "-";
  if (has_baselines) row.cells.push_back(best.change ? change_text(best.change->value) : unchanged);
  row.is_distrusted =
      is_any_distrusted(verdict, CaseList{best.index, ranking.baseline.value_or(best.index)});
  return row;
}

// A compressor that is not the first is in the table only if it has no scores.
ScreenTable jobs_table(std::span<const CaseRecord> cases, const Profiles& profiles,
                       const StrategyVerdict& verdict) {
  const bool has_baselines = std::ranges::any_of(
      verdict.rankings, [](const JobRanking& ranking) { return ranking.baseline.has_value(); });
  ScreenTable table{.columns = {{.heading = "job", .kind = ColumnKind::kText},
                                {.heading = "ratio", .terms = {ratio_term(cases)}}}};
  const bool has_rates = std::ranges::any_of(
      cases, [](const CaseRecord& record) { return fitted_latency(record).has_value(); });
  if (has_rates)
    table.columns.push_back({.heading = "link\nGbit/s", .kind = ColumnKind::kOptional});
  if (has_baselines) {
    table.columns.push_back({.heading = "DDP ms"});
    table.columns.push_back(
        {.heading = "hidden", .kind = ColumnKind::kOptional, .terms = {Term::kHidden}});
  }
  table.columns.push_back(
      {.heading = has_rates ? "lowest\nmedian" : "lowest median", .kind = ColumnKind::kText});
  table.columns.push_back({.heading = "step ms"});
  table.columns.push_back({.heading = "hidden", .terms = {Term::kHidden}});
  if (has_baselines) table.columns.push_back({.heading = "vs DDP"});
  for (const Headline& headline : verdict.headlines) {
    if (!table.groups.empty() && headline.rule == Headline::Rule::kScore) continue;
    RowGroup group{.heading = group_heading(headline.compressor)};
    for (const JobRanking& ranking : verdict.rankings) {
      if (ranking.compressor != headline.compressor || ranking.rows.empty()) continue;
      ScreenRow& row = group.rows.emplace_back(job_row(cases, verdict, ranking, has_baselines));
      if (!has_rates) continue;
      const auto gbps = fitted_gbps(cases[ranking.rows.front().index], profiles);
      row.cells.insert(row.cells.begin() + 2, gbps ? rate_text(*gbps) : "-");
    }
    table.groups.push_back(std::move(group));
  }
  return table;
}

// Returns each requested ratio that covers only some of the jobs.
std::set<double> scored_ratios(const StrategyVerdict& verdict) {
  std::set<double> ratios;
  for (const Scores& scores : verdict.scores) {
    const Scores* overall = verdict.overall_scores(scores.compressor);
    if (scores.comm_ratio && overall != nullptr && scores.rankings != overall->rankings)
      ratios.insert(*scores.comm_ratio);
  }
  return ratios;
}

ScreenRow score_row(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                    const ScoredStrategy& strategy, const std::set<double>& ratios) {
  ScreenRow row{.cells = {strategy.label, score_text(&strategy), ""},
                .is_distrusted = is_any_distrusted(verdict, strategy.cases),
                .footnotes = footnotes_of(cases, verdict, strategy.cases)};
  if (const auto& change = strategy.change; change && change->interval) {
    row.cells.back() =
        margin_text(100 * (change->value - change->interval->low),
                    100 * (change->interval->high - change->value), 100 * (1 + change->value), 1);
  }
  for (const double ratio : ratios) {
    const auto own = std::ranges::find_if(verdict.scores, [&](const Scores& scores) {
      return scores.compressor == cases[strategy.cases[0]].set.compressor &&
             scores.comm_ratio == ratio;
    });
    row.cells.push_back(
        score_text(scored(own == verdict.scores.end() ? nullptr : &*own, strategy.label)));
  }
  row.cells.push_back(hidden_cell(verdict, strategy.cases));
  return row;
}

ScreenTable score_table(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const std::set<double> ratios = scored_ratios(verdict);
  const Term interval =
      verdict.launches > 1 ? Term::kScoreIntervalOfLaunches : Term::kScoreInterval;
  ScreenTable table{.columns = {{.heading = "strategy", .kind = ColumnKind::kText},
                                score_column(ColumnKind::kFigure),
                                {.heading = "+/-", .terms = {interval}}}};
  for (const double ratio : ratios)
    table.columns.push_back(
        {.heading = fmt::format("ratio {}", ratio), .kind = ColumnKind::kOptional});
  table.columns.push_back({.heading = "hidden", .terms = {Term::kHidden}});
  for (const Headline& headline : verdict.headlines) {
    const Scores* scores = verdict.overall_scores(headline.compressor);
    if (scores == nullptr || scores->rows.size() < 2) continue;
    RowGroup group{.heading = group_heading(headline.compressor)};
    for (const ScoredStrategy& strategy : scores->rows)
      group.rows.push_back(score_row(cases, verdict, strategy, ratios));
    table.groups.push_back(std::move(group));
  }
  return table;
}

}  // namespace

std::vector<ScreenTable> overview_tables(std::span<const CaseRecord> cases,
                                         const Profiles& profiles, const StrategyVerdict& verdict,
                                         std::size_t width) {
  const StepMatrix matrix = step_matrix(cases, verdict);
  std::set<std::string> models;
  for (const CaseRecord& record : cases) {
    if (!is_skipped(record.job.ratio_fit)) models.insert(record.job.model);
  }
  const bool lacks_scores = std::ranges::any_of(verdict.headlines, [](const Headline& headline) {
    return headline.rule != Headline::Rule::kScore;
  });
  ScreenTable by_jobs = matrix_table(cases, profiles, verdict, matrix);
  // Without a headline, the other tables have no rows.
  if (verdict.headlines.empty() ||
      ((models.size() == matrix.columns.size() || lacks_scores) && fits(by_jobs, width)))
    return {std::move(by_jobs)};
  std::vector<ScreenTable> tables{jobs_table(cases, profiles, verdict),
                                  score_table(cases, verdict)};
  if (tables.back().groups.empty()) tables.pop_back();
  return tables;
}

}  // namespace mergewise
