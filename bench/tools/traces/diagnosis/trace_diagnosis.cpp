// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/diagnosis/trace_diagnosis.hpp"

#include "bench/core/error.hpp"
#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/stats/summary.hpp"
#include "bench/tools/traces/diagnosis/trace_findings.hpp"
#include "bench/tools/traces/reader/busy_time.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>

namespace mergewise {
namespace detail {

TraceFindings::TraceFindings(TraceDiagnosis& diagnosis)
    : diagnosis_(diagnosis),
      run_(diagnosis.run),
      rank_(run_.ranks[diagnosis.metrics.reference]),
      metrics_(diagnosis.metrics.of_reference()),
      waits_(diagnosis.metrics.waits),
      verdict_(diagnosis.metrics.verdict),
      prediction_(diagnosis.prediction),
      whole_(diagnosis.whole(diagnosis.metrics.reference)) {
  cost_ = typical([&](std::size_t i) { return waits_[i].costs[diagnosis.metrics.reference]; });
}

Nanoseconds TraceFindings::typical(const std::function<Nanoseconds(std::size_t)>& of_step) const {
  std::vector<Nanoseconds> values;
  for (std::size_t i = 0; i < run_.step_count(); ++i) values.push_back(of_step(i));
  if (values.empty()) return 0;
  // A collective can outlast the step that launched it.
  return std::min(diagnosis_.uses_means() ? mean(values) : median(values), whole_);
}

std::string TraceFindings::amount(Nanoseconds time, Nanoseconds step) const {
  const Nanoseconds stated = diagnosis_.uses_means() ? verdict_.mean_step : diagnosis_.metrics.step;
  const bool differs = std::abs(step - stated) > stated / 20;
  return fmt::format("{} ({} % of {} {}step{})", milliseconds_text(time),
                     fixed(100 * time / step, 1), differs ? "that rank's" : "the",
                     diagnosis_.uses_means() ? "mean " : "",
                     differs ? " of " + milliseconds_text(step) : "");
}

bool TraceFindings::lacks_kernels() const {
  return metrics_.missing > 0 && metrics_.missing >= kMissingKernelsThreshold * metrics_.step;
}

bool TraceFindings::often_idle(Nanoseconds idle) const {
  constexpr double kOftenIdle = 0.15;  // of the step
  return !lacks_kernels() && idle >= kOftenIdle * whole_;
}

std::string TraceFindings::ranks_text(const std::vector<std::size_t>& ranks) const {
  std::vector<std::int64_t> numbers;
  numbers.reserve(ranks.size());
  for (const std::size_t rank : ranks) numbers.push_back(run_.ranks[rank].rank.value_or(0));
  return (ranks.size() == 1 ? "rank " : "ranks ") + numbers_text(std::move(numbers));
}

std::string TraceFindings::slow_steps_text() const {
  std::vector<std::int64_t> numbers;
  for (const std::size_t step : verdict_.slow.steps) numbers.push_back(rank_.steps[step].number);
  return (verdict_.slow.steps.size() == 1 ? "step " : "steps ") + numbers_text(std::move(numbers));
}

void TraceFindings::summarize() {
  constexpr std::array kSlowness{"waiting for a rank", "idle time", "time in collectives",
                                 "compute"};
  const std::string ranks = run_.world_size ? fmt::format("{} of {}", run_.ranks.size(),
                                                          counted(*run_.world_size, "rank"))
                                            : counted(std::ssize(run_.ranks), "rank");
  const bool other = rank_.backend.contains("ccl") && !rank_.backend.contains("nccl");
  const std::string backend = rank_.gloo ? "Gloo" : other ? excerpt(rank_.backend) : "NCCL or RCCL";
  std::string& summary = diagnosis_.summary;
  if (run_.step_count() == 0) {
    summary = fmt::format("The recording takes {} and has no step marks ({}, {}).",
                          milliseconds_text(rank_.whole.span), ranks, backend);
    return;
  }
  summary = fmt::format("A step takes {} (median of {}, {}, {}).",
                        milliseconds_text(diagnosis_.metrics.step),
                        counted(std::ssize(rank_.steps), "step"), ranks, backend);
  if (rank_.steps.back().marks > 1) {
    summary +=
        fmt::format(" It is an optimizer step of {} profiler steps.", rank_.steps.back().marks);
  }
  if (run_.step_count() > 1) {
    summary += fmt::format(" The mean is {}, and the longest takes {}.",
                           milliseconds_text(verdict_.mean_step),
                           milliseconds_text(verdict_.longest_step));
  }
  if (!diagnosis_.uses_means()) return;
  summary += fmt::format(" The extra time of the slow {} is {} % of all time, and is mostly {}.",
                         slow_steps_text(), fixed(100 * verdict_.slow.share, 0),
                         kSlowness[static_cast<std::size_t>(verdict_.slow.kind)]);
}

}  // namespace detail

std::string milliseconds_text(Nanoseconds time) {
  return fixed(time / 1e6, time >= 1e7 ? 1 : time >= 1e6 ? 2 : 3) + " ms";
}

Nanoseconds TraceDiagnosis::whole(std::size_t rank) const {
  if (run.step_count() == 0) return run.ranks[rank].whole.span;
  std::vector<Nanoseconds> steps;
  for (const TracedStep& step : run.ranks[rank].steps) steps.push_back(step.duration());
  return uses_means() ? mean(steps) : median(steps);
}

TraceDiagnosis diagnose_traces(TracedRun run, std::optional<Cluster> cluster,
                               std::optional<Framework> framework) {
  TraceDiagnosis diagnosis;
  diagnosis.run = std::move(run);
  diagnosis.cluster = std::move(cluster);
  diagnosis.metrics = metrics_of(diagnosis.run);
  diagnosis.bandwidths =
      bandwidths_of(diagnosis.run, diagnosis.metrics.reference, diagnosis.cluster);
  diagnosis.traffic = traffic_of(diagnosis.run.ranks[diagnosis.metrics.reference]);
  const RankTrace& reference = diagnosis.run.ranks[diagnosis.metrics.reference];
  const std::int64_t ranks =
      reference.group_size > 0 ? reference.group_size
                               : diagnosis.run.world_size.value_or(std::ssize(diagnosis.run.ranks));
  diagnosis.training = {.named_framework = framework,
                        .current = {.find_unused = reference.finds_unused},
                        .ranks = static_cast<int>(std::min<std::int64_t>(ranks, 1'000'000)),
                        .has_loss_scale = reference.has_loss_scale,
                        .uses_nccl = !reference.gloo};
  diagnosis.prediction =
      predict_for_trace(diagnosis.run, diagnosis.metrics, diagnosis.bandwidths, diagnosis.training);
  detail::TraceFindings findings(diagnosis);
  findings.summarize();
  findings.find_causes();
  findings.advise();
  findings.add_recording_caveats();
  if (diagnosis.run.is_ddp()) findings.add_prediction_caveats();
  return diagnosis;
}

const Profile& profile_of(const TraceDiagnosis& diagnosis) {
  if (diagnosis.prediction.profile) return *diagnosis.prediction.profile;
  throw InputError("--profile-out: no profile can be written, because " +
                   detail::why_no_tensors(diagnosis).text + ": leave the option out");
}

}  // namespace mergewise
