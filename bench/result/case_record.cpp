// SPDX-License-Identifier: Apache-2.0
#include "bench/result/case_record.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace mergewise {

const char* name_of(CaseStatus status) {
  switch (status) {
    case CaseStatus::kOk:
      return "ok";
    case CaseStatus::kPartial:
      return "partial";
    case CaseStatus::kFailed:
      return "failed";
    case CaseStatus::kSkipped:
      return "skipped";
  }
  return "unknown";
}

std::optional<double> proven_slowdown(std::span<const CaseRow> rows,
                                      std::span<const std::size_t> indices) {
  double sum = 0;
  double margin = 0;
  for (const std::size_t i : indices) {
    sum += rows[i].compute_slowdown.value_or(0);
    margin = std::hypot(margin, rows[i].slowdown_margin);
  }
  return sum > margin ? std::optional(sum / static_cast<double>(indices.size())) : std::nullopt;
}

void SetRecord::set_ratio(const RatioTerms& terms) {
  comm_ratio = terms.is_extrapolated ? std::nullopt : terms.ratio();
  if (!comm_ratio) return;
  constexpr double kNotablyLonger = 1.05;
  collective_latency_ns = terms.latency_ns;
  if (terms.overlapped_latency_ns > kNotablyLonger * terms.latency_ns)
    overlapped_latency_ns = terms.overlapped_latency_ns;
}

void Prediction::set_timeline(Timeline timeline) {
  step_ns = timeline.iteration_ns;
  parts = {.busy_ns = timeline.comm_busy_ns,
           .exposed_ns = timeline.exposed_ns,
           .slowdown_ns = timeline.slowdown_ns};
  spans = std::move(timeline.spans);
}

void CaseRecord::set_plan(MergePlan plan) {
  planned.needs = needs_of(plan);
  planned.gathered_dtype = gathered_dtype(plan, job.grad_dtype);
  planned.tuned = plan.tuned;
  if (plan.search_limited) outcome.flags.add(Flag::kSearchLimit);
  if (lacks_zero_waits(plan)) outcome.flags.add(Flag::kWithoutZeroWaits);
  if (!plan.groups.empty()) predicted.within_optimal = !is_before_forward(plan.groups.back());
  planned.plan = std::move(plan);
}

JobKey key_of(const JobRecord& job) {
  JobKey key = job_key(job.model, job.batch, job.ratio_fit, job.ranks);
  key.accelerator = job.accelerator;
  key.cluster = job.cluster;
  key.gbps = job.gbps;
  key.latency_us = job.latency_us;
  return key;
}

SetKey set_key_of(const CaseRecord& record) { return {key_of(record.job), record.set.compressor}; }

JobKey workload_key_of(const CaseRecord& record) {
  JobKey key = of_workload_entry(key_of(record.job));
  key.accelerator = record.job.accelerator;
  return key;
}

Summary stated_summary(const CaseRecord& record) {
  Summary summary = record.timed.summary.value();
  if (const auto& corrected = record.timed.corrected) {
    summary.median = corrected->step_ns;
    summary.interval.low = corrected->step_ns * std::exp(-corrected->margin);
    summary.interval.high = corrected->step_ns * std::exp(corrected->margin);
  }
  return summary;
}

std::optional<Nanoseconds> stated_compute(const CaseRecord& record) {
  return record.timed.corrected ? record.timed.corrected->compute_ns : record.compute_alone_ns;
}

std::size_t count_with(std::span<const CaseRecord> cases, CaseStatus status) {
  return static_cast<std::size_t>(std::ranges::count_if(
      cases, [status](const CaseRecord& record) { return record.outcome.status == status; }));
}

}  // namespace mergewise
