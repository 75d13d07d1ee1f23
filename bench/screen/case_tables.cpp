// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/case_tables.hpp"

#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"
#include "bench/screen/row_marks.hpp"
#include "bench/verdict/headline_text.hpp"
#include "bench/verdict/job_rankings.hpp"
#include "bench/verdict/job_tables.hpp"
#include "bench/verdict/sweep_table.hpp"

#include <algorithm>
#include <functional>
#include <limits>

namespace mergewise {
namespace {

using ColumnKind = ScreenColumn::Kind;

// A case of one rank or of a sweep has a time, but no row in a ranking.
struct CaseStep {
  Nanoseconds median_ns;
  std::optional<Interval> interval;
};

std::optional<CaseStep> step_of(const StepEvidence& evidence, const StrategyVerdict& verdict,
                                std::size_t index) {
  if (const RankedCase* row = verdict.ranking_of(index).row_of(index))
    return CaseStep{.median_ns = row->step_ns, .interval = row->interval_ns};
  const auto median = evidence.mean_of({index}, [](const CaseRecord& record) {
    return is_timed(record) ? std::optional(stated_summary(record).median) : std::nullopt;
  });
  if (!median) return std::nullopt;
  const Summary summary = stated_summary(evidence.cases()[index]);
  const bool has_interval = evidence.launches() == 1 && summary.count >= kMinSamplesForInterval;
  return CaseStep{.median_ns = *median,
                  .interval = has_interval ? std::optional(summary.interval) : std::nullopt};
}

Term step_term(const StrategyVerdict& verdict) {
  if (verdict.launches > 1) return Term::kStepOfLaunches;
  return std::ranges::any_of(verdict.rows, &CaseRow::is_corrected) ? Term::kCorrectedStep
                                                                   : Term::kStep;
}

std::string step_margin(const CaseStep& step, Nanoseconds scale) {
  if (!step.interval) return "-";
  const double median = step.median_ns / 1e6;
  return margin_text(median - step.interval->low / 1e6, step.interval->high / 1e6 - median, median,
                     ms_digits(scale));
}

class JobTableMaker {
 public:
  JobTableMaker(const StepEvidence& evidence, const StrategyVerdict& verdict,
                const JobRanking& first)
      : evidence_(evidence),
        verdict_(verdict),
        sends_(!sends_nothing(evidence.cases()[first.cases.front()].outcome.flags)),
        has_baseline_(first.job_baseline.has_value()) {
    Nanoseconds slowest = 0;
    for (std::size_t i = 0; i < verdict.rows.size(); ++i) {
      const auto step = step_of(evidence, verdict, i);
      if (!step || is_swept(evidence.cases()[i])) continue;
      ++timed_;
      fastest_ = std::min(fastest_, step->median_ns);
      slowest = std::max(slowest, step->median_ns);
      if (verdict.rows[i].distrust.empty()) longest_bar_ = std::max(longest_bar_, step->median_ns);
    }
    if (longest_bar_ == 0) longest_bar_ = slowest;
  }

  [[nodiscard]] std::vector<ScreenColumn> columns() const {
    std::vector<ScreenColumn> all{{.heading = "strategy", .kind = ColumnKind::kText},
                                  {.heading = "buckets", .kind = ColumnKind::kOptional},
                                  {.heading = "step ms", .terms = {step_term(verdict_)}},
                                  {.heading = "+/-"}};
    if (compares()) all.push_back({.heading = has_baseline_ ? "vs DDP" : "vs fastest"});
    if (!sends_) return all;
    all.push_back({.heading = "hidden", .terms = {Term::kHidden}});
    all.push_back({.heading = "added ms", .terms = {Term::kAdded}});
    return all;
  }

  [[nodiscard]] ScreenRow row(std::size_t index) const {
    const CaseRow& facts = verdict_.rows[index];
    ScreenRow made{.cells = {case_name(evidence_.cases()[index], facts)},
                   .remark = status_remark(facts)};
    const auto step = step_of(evidence_, verdict_, index);
    if (!step) return made;
    made.is_distrusted = !facts.distrust.empty();
    made.footnotes = footnotes_of(evidence_.cases(), verdict_, {&index, 1});
    made.cells.insert(made.cells.end(), {buckets_text(facts), step_in_ms(step->median_ns, fastest_),
                                         step_margin(*step, fastest_)});
    if (compares()) {
      made.cells.push_back(has_baseline_ ? change_cell(verdict_, index)
                                         : change_text(step->median_ns / fastest_ - 1));
    }
    if (!sends_) return made;
    const std::optional<Nanoseconds> compute = facts.compute_alone_ns;
    made.cells.push_back(hidden_cell(verdict_, {&index, 1}));
    made.cells.push_back(compute ? step_in_ms(step->median_ns - *compute, fastest_) : "-");
    const auto hidden = evidence_.mean_of({index}, [](const CaseRecord& record) {
      return record.recorded.breakdown ? std::optional(record.recorded.breakdown->hidden_ns)
                                       : std::nullopt;
    });
    if (compute && hidden && longest_bar_ > 0) {
      made.bar = {.step = step->median_ns / longest_bar_,
                  .compute = *compute / longest_bar_,
                  .hidden = *hidden / longest_bar_};
    }
    return made;
  }

 private:
  [[nodiscard]] bool compares() const { return sends_ && timed_ > 1; }

  const StepEvidence& evidence_;
  const StrategyVerdict& verdict_;
  bool sends_;
  bool has_baseline_;
  std::size_t timed_ = 0;
  Nanoseconds fastest_ = std::numeric_limits<double>::infinity();
  Nanoseconds longest_bar_ = 0;
};

ScreenRow setting_row(const StepEvidence& evidence, const StrategyVerdict& verdict,
                      std::size_t index) {
  const CaseRow& facts = verdict.rows[index];
  ScreenRow row{.cells = {evidence.cases()[index].choice.sweep}, .remark = status_remark(facts)};
  const auto step = step_of(evidence, verdict, index);
  if (!step) return row;
  const auto slowdown = evidence.mean_of({index}, [](const CaseRecord& record) {
    const bool is_known = record.recorded.compute_slowdown_ns && record.compute_alone_ns > 0;
    return is_known ? std::optional(*record.recorded.compute_slowdown_ns / *record.compute_alone_ns)
                    : std::nullopt;
  });
  row.is_distrusted = !facts.distrust.empty();
  row.cells.insert(
      row.cells.end(),
      {step_in_ms(step->median_ns, step->median_ns), step_margin(*step, step->median_ns),
       hidden_cell(verdict, {&index, 1}), slowdown ? change_text(*slowdown) : "-"});
  return row;
}

}  // namespace

ScreenTable one_job_table(const StepEvidence& evidence, const StrategyVerdict& verdict,
                          SkippedCases skipped) {
  const auto is_measured = [&](const JobRanking& ranking) {
    return !is_of_skipped_job(evidence, ranking);
  };
  const auto first = std::ranges::find_if(verdict.rankings, is_measured);
  if (first == verdict.rankings.end()) return {};
  const JobTableMaker maker(evidence, verdict, *first);
  ScreenTable table{.columns = maker.columns()};
  for (const JobRanking& ranking : verdict.rankings) {
    if (!is_measured(ranking)) continue;
    RowGroup group;
    for (const std::size_t index : cases_in_table_order(ranking)) {
      const bool is_left_out =
          skipped == SkippedCases::kLeftOut && verdict.rows[index].status == CaseStatus::kSkipped;
      if (!is_left_out && !is_swept(evidence.cases()[index]))
        group.rows.push_back(maker.row(index));
    }
    if (!group.rows.empty()) table.groups.push_back(std::move(group));
  }
  return table;
}

std::vector<ScreenTable> nccl_tables(const StepEvidence& evidence, const StrategyVerdict& verdict) {
  const std::span<const CaseRecord> cases = evidence.cases();
  std::vector<ScreenTable> tables;
  for (const CaseList& sweep : nccl_sweeps(cases, verdict)) {
    std::string name = case_name(cases[sweep[0]], verdict.rows[sweep[0]]);
    if (verdict.has_several_jobs()) name += " on " + job_name(cases, verdict, sweep[0]);
    RowGroup group;
    for (const std::size_t index : sweep)
      group.rows.push_back(setting_row(evidence, verdict, index));
    tables.push_back({.title = "NCCL's settings for " + name + ":",
                      .columns = {{.heading = "setting", .kind = ColumnKind::kText},
                                  {.heading = "step ms", .terms = {step_term(verdict)}},
                                  {.heading = "+/-"},
                                  {.heading = "hidden", .terms = {Term::kHidden}},
                                  {.heading = "slowdown", .terms = {Term::kSlowdown}}},
                      .groups = {std::move(group)}});
  }
  return tables;
}

ScreenTable sums_table(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  ScreenTable table{.columns = {{.heading = "strategy", .kind = ColumnKind::kText},
                                {.heading = "sums", .kind = ColumnKind::kText}}};
  for (const JobRanking& ranking : verdict.rankings) {
    if (is_skipped(cases[ranking.cases.front()].job.ratio_fit)) continue;
    RowGroup& group = table.groups.emplace_back();
    if (verdict.has_several_jobs())
      group.heading = job_name(cases, verdict, ranking.cases.front()) + ":";
    for (const std::size_t index : ranking.cases) {
      const CaseRow& facts = verdict.rows[index];
      group.rows.push_back(
          {.cells = {case_name(cases[index], facts)}, .remark = status_remark(facts)});
      if (facts.status == CaseStatus::kOk) group.rows.back().cells.emplace_back("verified");
    }
  }
  return table;
}

}  // namespace mergewise
