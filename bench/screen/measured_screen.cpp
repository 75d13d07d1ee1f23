// SPDX-License-Identifier: Apache-2.0
#include "bench/screen/measured_screen.hpp"

#include "bench/core/terminal.hpp"
#include "bench/screen/overview_tables.hpp"
#include "bench/screen/verdict_entries.hpp"
#include "bench/screen/warnings.hpp"
#include "bench/verdict/decide.hpp"

#include <algorithm>

namespace mergewise {
namespace {

bool is_of_skipped_job(const CaseRecord& record) { return is_skipped(record.ratio_fit); }

Screen screen_of_measured_jobs(const Result& first, const StepEvidence& evidence,
                               const StrategyVerdict& verdict, SkippedCases skipped) {
  const std::span<const CaseRecord> cases = evidence.cases();
  Screen screen{.warnings = measured_warnings(first, evidence, verdict)};
  if (screen.warnings.contains(Warning::kUntimed)) {
    screen.tables = {sums_table(cases, verdict)};
    return screen;
  }
  screen.tables = verdict.jobs == 1 ? std::vector{one_job_table(evidence, verdict, skipped)}
                                    : overview_tables(cases, verdict, output_columns());
  std::ranges::move(nccl_tables(evidence, verdict), std::back_inserter(screen.tables));
  std::erase_if(screen.tables, [](const ScreenTable& table) { return table.groups.empty(); });
  screen.verdict = measured_verdict(evidence, verdict, device_of(first));
  return screen;
}

// Returns each launch's cases without the jobs that all launches have skipped.
std::vector<std::vector<CaseRecord>> without_skipped_jobs(const StepEvidence& evidence) {
  std::vector<std::vector<CaseRecord>> launches(evidence.launches());
  for (std::size_t i = 0; i < evidence.cases().size(); ++i) {
    bool is_measured = false;
    for (std::size_t launch = 0; launch < launches.size(); ++launch)
      is_measured = is_measured || !is_of_skipped_job(evidence.cases(launch)[i]);
    for (std::size_t launch = 0; is_measured && launch < launches.size(); ++launch)
      launches[launch].push_back(evidence.cases(launch)[i]);
  }
  return launches;
}

}  // namespace

Screen measured_screen(const Result& first, const StepEvidence& evidence,
                       const StrategyVerdict& verdict, SkippedCases skipped) {
  if (evidence.cases().empty()) return {};
  if (std::ranges::none_of(evidence.cases(), is_of_skipped_job))
    return screen_of_measured_jobs(first, evidence, verdict, skipped);
  // A skipped job has no figures, so a single job beside it gets the table of one job.
  const auto launches = without_skipped_jobs(evidence);
  Screen screen;
  if (!launches.front().empty()) {
    const StepEvidence rest = launches.size() == 1
                                  ? StepEvidence(launches.front(), false)
                                  : StepEvidence(std::vector<std::span<const CaseRecord>>(
                                        launches.begin(), launches.end()));
    screen = screen_of_measured_jobs(first, rest, decide_verdict(rest), skipped);
  }
  screen.warnings[Warning::kSkippedJobs] = skipped_jobs_text(evidence.cases(), verdict);
  return screen;
}

}  // namespace mergewise
