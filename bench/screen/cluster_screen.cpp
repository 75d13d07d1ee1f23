// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/cluster_screen.hpp"

#include "bench/core/add_if_new.hpp"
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
    slowest = std::max(slowest, cases[index].predicted.step_ns.value());
  RowGroup models;
  for (const std::size_t index : ranking.baselines) {
    const CaseRecord& job = cases[index];
    const PredictedParts& parts = job.predicted.parts;
    const Nanoseconds step = job.predicted.step_ns.value();
    const Nanoseconds added = step - job.compute_alone_ns.value_or(step - parts.exposed_ns);
    ScreenRow row{.cells = {job.job.model, std::to_string(job.job.batch),
                            job.set.comm_ratio ? ratio_text(*job.set.comm_ratio) : "-",
                            step_in_ms(step, step), hidden_cell(verdict, {&index, 1}),
                            step_in_ms(added, step)}};
    if (slowest > 0) {
      row.bar = {.step = step / slowest,
                 .compute = (step - added) / slowest,
                 .hidden = (parts.busy_ns - parts.exposed_ns) / slowest};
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
  const CaseRecord& first = cases[entry.cases.front()];
  const bool is_baseline = entry.place && entry.cases == ranking.baselines;
  const auto score = [&](double change) { return is_baseline ? "baseline" : change_text(change); };
  const std::string label =
      is_baseline ? case_name(first, verdict.rows[entry.cases.front()]) : entry.label;
  // The hook has the cases of DDP's default, whose overlap is not its own.
  ScreenRow row{.cells = {label, entry.place ? std::to_string(*entry.place) : "-",
                          score(entry.score.with_slowdown), score(entry.score.without_slowdown),
                          entry.is_hook ? "-" : hidden_cell(verdict, entry.cases)},
                .footnotes = footnotes_of(cases, verdict, entry.cases)};
  if (entry.half_weights && first.choice.strategy == "fsdp")
    row.footnotes.insert(Footnote::kBatchNorms);
  return row;
}

ScreenTable entries_table(const ClusterRanking& ranking, std::span<const CaseRecord> cases,
                          const StrategyVerdict& verdict) {
  ScreenTable table{
      .columns = {{.heading = "strategy", .kind = ColumnKind::kText},
                  {.heading = "place", .terms = {Term::kPlace}},
                  {.heading = "if overlap\nslows compute", .terms = {Term::kPredictedScore}},
                  {.heading = "if it\n"
                              "does not"},
                  {.heading = "hidden", .kind = ColumnKind::kOptional, .terms = {Term::kHidden}}},
      .groups = {}};
  for (const EntryGroup& group : ranking.groups) {
    RowGroup& shown = table.groups.emplace_back(RowGroup{.heading = group.heading});
    for (const std::size_t index : group.entries)
      shown.rows.push_back(entry_row(ranking, ranking.entries[index], cases, verdict));
  }
  return table;
}

// `place` begins each finding.
void add_entries(ScreenVerdict& made, const ClusterRanking& ranking,
                 std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                 const std::string& place) {
  made.entries.push_back({.subject = verdict_subject(cases[ranking.first_case].set.compressor),
                          .finding = place + lossless_finding(ranking, cases, verdict)});
  const std::string lossy = lossy_finding(ranking, cases, verdict);
  if (!lossy.empty())
    made.entries.push_back({.subject = "16 bits (lossy)", .finding = place + lossy});
}

// Such a share is mostly due to the slowdown, which is only assumed.
std::string slower_compute(const StrategyVerdict& verdict) {
  double largest = 0;
  for (const ClusterRanking& ranking : verdict.clusters) {
    for (const std::size_t index : ranking.baselines) {
      const CaseRow& row = verdict.rows[index];
      if (is_notably_slowed(row.hidden, row.proven_slowdown()))
        largest = std::max(largest, row.compute_slowdown.value_or(0));
    }
  }
  if (largest == 0) return "";
  return fmt::format(
      "With DDP's default, the compute is predicted to take up to {} longer than alone, so it "
      "hides more.",
      percent_text(largest));
}

// Clusters that share their assumptions have them once.
std::string assumed_lines(const StrategyVerdict& verdict, std::span<const CaseRecord> cases) {
  const std::string& first = verdict.clusters.front().assumed;
  if (std::ranges::count(verdict.clusters, first, &ClusterRanking::assumed) ==
      std::ssize(verdict.clusters))
    return first;
  std::vector<std::string> lines;
  for (const ClusterRanking& ranking : verdict.clusters)
    lines.push_back("On " + cluster_name(cases[ranking.first_case]) + ": " + ranking.assumed);
  lines.erase(std::unique(lines.begin(), lines.end()), lines.end());
  return join(lines, "\n");
}

}  // namespace

Screen cluster_screen(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const bool has_several = verdict.clusters.size() > 1;
  Screen screen{.verdict = {.baseline = verdict.clusters.front().baseline_name}};
  screen.conditions.device = "Simulated, nothing was run.";
  const std::string first_place = cluster_name(cases[verdict.clusters.front().first_case]);
  const bool has_one_place =
      std::ranges::all_of(verdict.clusters, [&](const ClusterRanking& ranking) {
        return cluster_name(cases[ranking.first_case]) == first_place;
      });
  std::vector<std::string> job{densities_text(cases, verdict.rows)};
  if (has_one_place)
    job.insert(job.begin(), (has_several ? "Predicted ranking on " + first_place
                                         : verdict.clusters.front().title) +
                                ".");
  std::erase(job, "");
  screen.conditions.job = join(job, " ");
  screen.conditions.assumed = assumed_lines(verdict, cases);
  std::vector<std::string> left_out;
  for (const ClusterRanking& ranking : verdict.clusters) {
    const CaseRecord& first = cases[ranking.first_case];
    const std::string place = has_one_place ? "" : "On " + cluster_name(first) + ": ";
    if (!ranking.entries.empty()) {
      screen.tables.push_back(models_table(ranking, cases, verdict));
      if (has_several) {
        screen.tables.back().title =
            (has_one_place ? compressor_phrase(first.set.compressor) : ranking.title) + ":";
      }
      screen.tables.push_back(entries_table(ranking, cases, verdict));
    }
    if (ranking.baseline_name != screen.verdict.baseline)
      screen.verdict.baseline = "DDP's default with the same compressor";
    add_entries(screen.verdict, ranking, cases, verdict, place);
    for (const std::string& note : ranking.notes) {
      add_if_new(left_out, place + note);
    }
  }
  screen.warnings[Warning::kSlowerCompute] = slower_compute(verdict);
  screen.warnings[Warning::kLeftOutOfScore] = join(left_out, " ");
  return screen;
}

}  // namespace mergewise
