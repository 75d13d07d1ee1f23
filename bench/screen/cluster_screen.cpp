// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/cluster_screen.hpp"

#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/screen/row_marks.hpp"
#include "bench/screen/verdict_entries.hpp"
#include "bench/verdict/cluster_text.hpp"
#include "bench/verdict/headline_text.hpp"
#include "bench/verdict/step_evidence.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

using ColumnKind = ScreenColumn::Kind;

ScreenTable models_table(const ClusterRanking& ranking, std::span<const CaseRecord> cases,
                         const StrategyVerdict& verdict) {
  Nanoseconds slowest = 0;
  for (const std::size_t index : ranking.baselines)
    slowest = std::max(slowest, cases[index].predicted_ns.value());
  RowGroup models;
  for (const std::size_t index : ranking.baselines) {
    const CaseRecord& job = cases[index];
    const Timeline& parts = job.predicted;
    const Nanoseconds step = job.predicted_ns.value();
    const Nanoseconds added = step - job.compute_alone_ns.value_or(step - parts.exposed_ns);
    ScreenRow row{
        .cells = {job.workload, std::to_string(job.batch),
                  job.comm_ratio ? ratio_text(*job.comm_ratio) : "-", step_in_ms(step, step),
                  hidden_text(verdict.rows[index].hidden, std::nullopt), step_in_ms(added, step)}};
    if (slowest > 0) {
      row.bar = {.step = step / slowest,
                 .compute = (step - added) / slowest,
                 .hidden = (parts.comm_busy_ns - parts.exposed_ns) / slowest};
    }
    models.rows.push_back(std::move(row));
  }
  return {.columns = {{.heading = "model", .kind = ColumnKind::kText},
                      {.heading = "batch"},
                      {.heading = "ratio", .terms = {ratio_term(cases)}},
                      {.heading = "DDP ms"},
                      {.heading = "hidden", .terms = {Term::kHidden}},
                      {.heading = "added ms", .terms = {Term::kAdded}}},
          .groups = {std::move(models)}};
}

ScreenRow entry_row(const ClusterRanking& ranking, const ClusterEntry& entry,
                    std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const auto score = [&](double change) {
    return entry.place && entry.cases == ranking.baselines ? "baseline" : change_text(change);
  };
  // The hook has the cases of DDP's default, whose overlap is not its own.
  const bool is_hook = entry.kind == ClusterEntry::Kind::kLossy;
  const auto hidden = StepEvidence(cases, true).mean_of(entry.cases, [&](const CaseRecord& record) {
    return verdict.rows[static_cast<std::size_t>(&record - cases.data())].hidden;
  });
  return {.cells = {entry.label, entry.place ? std::to_string(*entry.place) : "-",
                    score(entry.score.with_slowdown), score(entry.score.without_slowdown),
                    hidden_text(is_hook ? std::nullopt : hidden, std::nullopt)},
          .footnotes = footnotes_of(cases, verdict, entry.cases)};
}

ScreenTable entries_table(const ClusterRanking& ranking, std::span<const CaseRecord> cases,
                          const StrategyVerdict& verdict) {
  RowGroup placed;
  RowGroup others;
  for (const ClusterEntry& entry : ranking.entries)
    (entry.place ? placed : others).rows.push_back(entry_row(ranking, entry, cases, verdict));
  ScreenTable table{
      .columns = {{.heading = "strategy", .kind = ColumnKind::kText},
                  {.heading = "place", .terms = {Term::kPlace}},
                  {.heading = "if overlap\nslows compute", .terms = {Term::kPredictedScore}},
                  {.heading = "if it\n"
                              "does not"},
                  {.heading = "hidden", .kind = ColumnKind::kOptional, .terms = {Term::kHidden}}},
      .groups = {std::move(placed)}};
  if (!others.rows.empty()) table.groups.push_back(std::move(others));
  return table;
}

// `place` begins each finding.
void add_entries(ScreenVerdict& made, const ClusterRanking& ranking, const CaseRecord& first,
                 const std::string& place) {
  made.entries.push_back(
      {.subject = verdict_subject(first.compressor), .finding = place + leaders_text(ranking)});
  if (ranking.entries.empty() || ranking.entries.back().kind != ClusterEntry::Kind::kLossy) return;
  const ChangePair& hook = ranking.entries.back().score;
  made.entries.push_back(
      {.subject = "16 bits (lossy)",
       .finding =
           fmt::format("{}PyTorch's hook is at {} with the slowdown and {} without.", place,
                       change_text(hook.with_slowdown), change_text(hook.without_slowdown))});
}

}  // namespace

Screen cluster_screen(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const bool has_several = verdict.clusters.size() > 1;
  Screen screen{.verdict = {.baseline = "DDP's default"}};
  screen.conditions.device = "Simulated, nothing was run.";
  if (!has_several) screen.conditions.job = verdict.clusters.front().title + ".";
  std::vector<std::string> left_out;
  for (const ClusterRanking& ranking : verdict.clusters) {
    const CaseRecord& first = cases[ranking.first_case];
    const std::string place = has_several ? "On " + cluster_name(first) + ": " : "";
    if (!ranking.entries.empty()) {
      screen.tables.push_back(models_table(ranking, cases, verdict));
      if (has_several) screen.tables.back().title = ranking.title + ":";
      screen.tables.push_back(entries_table(ranking, cases, verdict));
    }
    if (first.compressor != "none")
      screen.verdict.baseline = "DDP's default with the same compressor";
    add_entries(screen.verdict, ranking, first, place);
    for (const std::string& note : ranking.notes) left_out.push_back(place + note);
  }
  screen.warnings[Warning::kLeftOutOfScore] = join(left_out, " ");
  return screen;
}

}  // namespace mergewise
