// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/scaling.hpp"

#include "bench/core/median.hpp"
#include "bench/result/comparisons.hpp"
#include "bench/result/trust.hpp"

#include <algorithm>
#include <cmath>
#include <map>

namespace mergewise {
namespace {

bool has_time_in_all_launches(const StepEvidence& evidence, std::size_t i) {
  if (evidence.basis() == VerdictBasis::kPredicted) return evidence.has_step(i);
  return evidence.is_timed_in_all_launches(i) && !is_swept(evidence.cases()[i]);
}

std::map<JobKey, std::size_t> one_rank_cases(const StepEvidence& evidence,
                                             std::span<const CaseRow> rows) {
  std::map<JobKey, std::size_t> bases;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const CaseRecord& record = evidence.cases()[i];
    const bool is_plain = record.job.ranks == 1 && record.set.compressor == "none";
    if (!is_plain || !has_time_in_all_launches(evidence, i)) continue;
    const auto [base, is_new] = bases.try_emplace(workload_key_of(record), i);
    if (rows[i].is_default && !rows[base->second].is_default) base->second = i;
  }
  return bases;
}

// Results before method 16 have no forward times. Dividing round by round cancels some of the
// drift.
Ratio against_compute_alone(const CaseRecord& record) {
  const Timing& timed = record.timed;
  const std::vector<Nanoseconds>& alone = timed.compute_alone_rounds_ns;
  const MeasuredTimes own{timed.summary.value(),
                          split_rounds(timed.samples_ns, timed.block, timed.rounds)};
  Ratio ratio =
      time_ratio({summarize(alone, 1, 1), split_rounds(alone, 1)}, own, timed.block, true);
  std::vector<double> of_rounds;
  for (std::size_t round = 0; round < std::min(alone.size(), own.rounds.size()); ++round)
    of_rounds.push_back(alone[round] / std::max(median(own.rounds[round]), 1.0));
  ratio.value = median(of_rounds);
  ratio.interval.low = std::min(ratio.interval.low, ratio.value);
  ratio.interval.high = std::max(ratio.interval.high, ratio.value);
  return ratio;
}

// One rank and this job ran at different times, so the quotient of their speeds holds the drift
// between them. The correction of pooled launches has taken it out, and a single one cannot see it.
Ratio with_drift_between(Ratio ratio, const CaseRecord& record, const CorrectedSteps& alone) {
  const CorrectedSteps& own = record.timed.corrected.value();
  if (own.launch_compute_ns <= 0 || alone.launch_compute_ns <= 0) return ratio;
  const auto step = [&](Nanoseconds speed) {
    return step_at(record.predicted.steps_by_speed, speed);
  };
  const Nanoseconds speed = alone.compute_ns * own.launch_compute_ns / alone.launch_compute_ns;
  const double own_margin = std::log(step(speed * std::exp(own.launch_margin)) / step(speed));
  return with_margin(
      ratio.value * step(own.compute_ns) / step(speed),
      std::hypot(std::hypot(own.margin, alone.margin), own_margin, alone.launch_margin));
}

// If the same processes run one rank and this job, the step of one rank is this job's compute
// alone.
Ratio efficiency_in_launch(const StepEvidence& evidence, std::size_t launch, std::size_t i,
                           std::size_t base) {
  const CaseRecord& record = evidence.cases(launch)[i];
  const CaseRecord& alone = evidence.cases(launch)[base];
  const Timing& timed = record.timed;
  if (timed.corrected && record.job.running_ranks == alone.job.running_ranks) {
    return with_margin(timed.corrected->compute_ns / evidence.step_in(launch, i),
                       std::hypot(timed.corrected->margin, timed.corrected->compute_margin));
  }
  const auto is_one_process = [](const CaseRecord& other) { return other.job.running_ranks == 1; };
  if (!timed.compute_alone_rounds_ns.empty() &&
      std::ranges::all_of(evidence.cases(), is_one_process) &&
      std::ranges::any_of(evidence.cases(), is_on_named_network))
    return against_compute_alone(record);
  if (i == base) return {.value = 1, .interval = {.low = 1, .high = 1}};
  Ratio ratio = ratio_across_jobs(alone, record);
  if (evidence.launches() > 1)
    ratio.value = evidence.step_in(launch, base) / evidence.step_in(launch, i);
  const bool are_corrected = timed.corrected && alone.timed.corrected;
  return are_corrected ? with_drift_between(ratio, record, *alone.timed.corrected) : ratio;
}

Estimate measured_efficiency(const StepEvidence& evidence, std::size_t i, std::size_t base) {
  Ratio ratio = efficiency_in_launch(evidence, 0, i, base);
  if (evidence.launches() > 1) {
    std::vector<double> logs;
    for (std::size_t launch = 0; launch < evidence.launches(); ++launch)
      logs.push_back(std::log(efficiency_in_launch(evidence, launch, i, base).value));
    ratio = between_launches(logs);
  } else if (!evidence.step_interval(i) || !evidence.step_interval(base)) {
    return {.value = ratio.value};
  }
  return {.value = ratio.value, .low = ratio.interval.low, .high = ratio.interval.high};
}

Estimate scaled_by(Estimate estimate, double factor) {
  for (std::optional<double>* figure : {&estimate.value, &estimate.low, &estimate.high}) {
    if (*figure) **figure *= factor;
  }
  return estimate;
}

Estimate samples_per_second(const StepEvidence& evidence, std::size_t i) {
  const JobRecord& job = evidence.cases()[i].job;
  const double samples = static_cast<double>(job.ranks) * static_cast<double>(job.batch) *
                         static_cast<double>(job.accumulation);
  if (samples <= 0) return {};
  const auto rate = [&](Nanoseconds step) { return 1e9 * samples / std::max(step, 1.0); };
  Estimate estimate{.value = rate(evidence.step(i))};
  if (const auto steps = evidence.step_interval(i)) {
    estimate.low = rate(steps->high);
    estimate.high = rate(steps->low);
  }
  return estimate;
}

// The network would have been faster than this machine let it be, by an unknown amount.
void keep_lower_ends(CaseRow& row) {
  for (Estimate* estimate : {&row.efficiency, &row.speedup, &row.samples_per_s})
    *estimate = {.low = estimate->low ? estimate->low : estimate->value};
}

}  // namespace

void add_scaling(const StepEvidence& evidence, std::span<CaseRow> rows) {
  const bool is_predicted = evidence.basis() == VerdictBasis::kPredicted;
  const std::map<JobKey, std::size_t> bases = one_rank_cases(evidence, rows);
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const CaseRecord& record = evidence.cases()[i];
    if (record.job.ratio_fit || !has_time_in_all_launches(evidence, i)) continue;
    CaseRow& row = rows[i];
    const auto base = bases.find(workload_key_of(record));
    if (is_predicted && record.compute_alone_ns && evidence.step(i) > 0) {
      row.efficiency = {.value = *record.compute_alone_ns / evidence.step(i)};
    } else if (!is_predicted && base != bases.end()) {
      row.efficiency = measured_efficiency(evidence, i, base->second);
    }
    row.speedup = scaled_by(row.efficiency, record.job.ranks);
    row.samples_per_s = samples_per_second(evidence, i);
    if (row.flags.has(Flag::kMachineBound)) keep_lower_ends(row);
  }
}

}  // namespace mergewise
