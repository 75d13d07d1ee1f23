// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/measured_screen.hpp"

#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/screen/overview_tables.hpp"
#include "bench/screen/scaling_screen.hpp"
#include "bench/screen/verdict_entries.hpp"
#include "bench/screen/warnings.hpp"
#include "bench/verdict/scaling_tables.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {

Screen measured_screen(const Result& first, const StepEvidence& evidence,
                       const StrategyVerdict& verdict, SkippedCases skipped) {
  const std::span<const CaseRecord> cases = evidence.cases();
  if (cases.empty()) return {};
  Screen screen{.warnings = measured_warnings(first, evidence, verdict)};
  if (screen.warnings.contains(Warning::kUntimed)) {
    screen.tables = {sums_table(cases, verdict)};
    return screen;
  }
  if (has_scaling_tables(cases, verdict)) {
    screen.tables = scaling_screen_tables(cases, verdict, output_columns());
  } else {
    screen.tables = verdict.has_several_jobs()
                        ? overview_tables(cases, first.profiles, verdict, output_columns())
                        : std::vector{one_job_table(evidence, verdict, skipped)};
  }
  screen.tables.append_range(rivals_screen_tables(cases, verdict));
  std::ranges::move(nccl_tables(evidence, verdict), std::back_inserter(screen.tables));
  std::erase_if(screen.tables, [](const ScreenTable& table) { return table.groups.empty(); });
  screen.verdict =
      measured_verdict(evidence, verdict, device_of(first), number_footnotes(screen.tables));
  return screen;
}

Screen predicted_run_screen(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  const CaseRecord& first = cases.front();
  const bool scales = has_scaling_tables(cases, verdict);
  Screen screen{.tables = scales ? scaling_screen_tables(cases, verdict, output_columns())
                                 : overview_tables(cases, {}, verdict, output_columns())};
  std::erase_if(screen.tables, [](const ScreenTable& table) { return table.groups.empty(); });
  screen.verdict = measured_verdict(StepEvidence(cases, true), verdict, DeviceKind::kCpu,
                                    number_footnotes(screen.tables));
  screen.conditions.device = "Simulated, nothing was run.";
  screen.conditions.job = fmt::format(
      "Jobs: {}, with {}{} on the config's link ({:.6g} Gbit/s, {} of latency){}. {}", verdict.jobs,
      counted(first.job.ranks, "rank"),
      first.job.accelerator.empty() ? "" : " of " + first.job.accelerator, first.job.gbps,
      human_time(first.job.latency_us.value_or(0) * 1e3),
      first.job.ratio_fit ? ", which is slowed or the layers scaled to reach the ratios" : "",
      densities_text(cases, verdict.rows));
  if (scales) {
    const bool has_one_workload = std::ranges::all_of(cases, [&](const CaseRecord& record) {
      return record.job.model == first.job.model && record.job.batch == first.job.batch;
    });
    const bool names_workload = has_one_workload && first.job.batch > 0;
    screen.conditions.job = fmt::format(
        "Jobs: {}{}{}, as a run would replay them. {} {}", verdict.jobs,
        names_workload ? fmt::format(" of {} at batch {}", first.job.model, first.job.batch) : "",
        first.job.accelerator.empty() ? "" : " on " + first.job.accelerator,
        one_rank_sentence(cases, verdict), densities_text(cases, verdict.rows));
  }
  screen.conditions.job.erase(screen.conditions.job.find_last_not_of(' ') + 1);
  screen.warnings[Warning::kSkippedJobs] = skipped_jobs_text(cases, verdict);
  screen.warnings[Warning::kLeftOutOfScore] = left_out_of_scores_text(cases, verdict);
  return screen;
}

}  // namespace mergewise
