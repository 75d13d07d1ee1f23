// SPDX-License-Identifier: Apache-2.0
#include "bench/result/one_speed.hpp"

#include "bench/core/median.hpp"
#include "bench/result/stated_rounds.hpp"
#include "bench/stats/comparison.hpp"
#include "bench/stats/student.hpp"
#include "bench/stats/trimmed_mean.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <ranges>
#include <set>

namespace mergewise {
namespace {

// The cases of one launch that share a speed. Processes on one host slow each other, which is a
// cost of scaling, so each number of them has its own.
struct SpeedGroup {
  std::vector<CaseRecord*> cases;
  std::optional<TrimmedMean> per_forward{};  // the logarithm of compute alone over its forward time
};

// All cases of a set have the same rounds of compute alone.
std::optional<TrimmedMean> compute_per_forward(const std::vector<CaseRecord*>& cases) {
  std::set<SetKey> sets;
  std::vector<double> logs;
  for (const CaseRecord* record : cases) {
    if (!sets.insert(set_key_of(*record)).second) continue;
    const Timing& timed = record->timed;
    for (const auto [step, forward] :
         std::views::zip(timed.compute_alone_rounds_ns, timed.compute_alone_forward_ns)) {
      if (step > 0 && forward > 0) logs.push_back(std::log(step / forward));
    }
  }
  return logs.empty() ? std::nullopt : std::optional(trimmed_mean(logs));
}

// An eager host runs ahead while the GPU waits for the network, so the plan itself decides how long
// the next forward pass takes.
bool has_own_speeds(const CaseRecord& record, const SpeedGroup& group) {
  const bool is_paced = record.set.compute && record.set.compute->pace;
  return group.per_forward && !is_paced &&
         record.timed.forward_samples_ns.size() == record.timed.samples_ns.size();
}

// Returns the step without communication at the moment of each sample.
std::vector<Nanoseconds> speeds_of(const CaseRecord& record, const SpeedGroup& group) {
  const Timing& timed = record.timed;
  std::vector<Nanoseconds> speeds;
  if (has_own_speeds(record, group)) {
    for (const Nanoseconds forward : timed.forward_samples_ns)
      speeds.push_back(forward * std::exp(group.per_forward.value().value));
    return speeds;
  }
  const std::vector<Nanoseconds>& alone = timed.compute_alone_rounds_ns;
  const SampleRounds rounds = split_rounds(timed.samples_ns, timed.block, timed.rounds);
  for (std::size_t i = 0; i < rounds.size(); ++i) {
    speeds.insert(speeds.end(), rounds[i].size(),
                  i < alone.size() ? alone[i] : record.compute_alone_ns.value());
  }
  return speeds;
}

// The samples of a block vary together, so rounds are the evidence where there are enough of them.
std::vector<double> independent_logs(const Timing& timed) {
  SampleRounds rounds = stated_rounds(timed);
  if (rounds.size() < kMinPairedRounds)
    rounds = split_rounds(timed.corrected.value().samples_ns, 1);
  return log_medians(rounds);
}

// Returns the square of the share by which the step follows a change of the speed.
double noise_weight(const CaseRecord& record) {
  constexpr double kChange = 1.1;
  const auto& response = record.predicted.steps_by_speed;
  const Nanoseconds compute = record.timed.corrected.value().compute_ns;
  const double slope =
      std::log(step_at(response, compute * kChange) / step_at(response, compute / kChange)) /
      std::log(kChange * kChange);
  return slope * slope;
}

// Five samples say little on their own spread. All cases have the noise of the same compute, so the
// others add some degrees of freedom. A noisy case keeps its own variance.
void set_steps(const std::vector<CaseRecord*>& cases) {
  constexpr std::size_t kSharedDegrees = 4;
  double squares = 0;
  double weights = 0;
  std::size_t all_degrees = 0;
  std::vector<std::vector<double>> all_logs;
  for (const CaseRecord* record : cases) {
    const std::vector<double>& logs = all_logs.emplace_back(independent_logs(record->timed));
    squares += variance_of(logs) * static_cast<double>(logs.size() - 1);
    weights += noise_weight(*record) * static_cast<double>(logs.size() - 1);
    all_degrees += logs.size() - 1;
  }
  for (const auto [record, logs] : std::views::zip(cases, all_logs)) {
    CorrectedSteps& corrected = record->timed.corrected.value();
    corrected.step_ns = std::exp(trimmed_mean(logs).value);
    const std::size_t own_degrees = logs.size() - 1;
    const std::size_t degrees = std::min(own_degrees + kSharedDegrees, all_degrees);
    if (degrees == 0 || weights <= 0) continue;
    const double own = variance_of(logs);
    const double shared =
        std::lerp(noise_weight(*record) * squares / weights, own,
                  static_cast<double>(own_degrees) / static_cast<double>(degrees));
    corrected.margin = student_bound(0.05, degrees) *
                       std::sqrt(std::max(own, shared) / static_cast<double>(logs.size()));
  }
}

void correct(const SpeedGroup& group, Nanoseconds reference) {
  for (CaseRecord* record : group.cases) {
    const auto& response = record->predicted.steps_by_speed;
    CorrectedSteps corrected{.compute_ns = reference};
    if (const auto& ratio = group.per_forward; has_own_speeds(*record, group) && ratio->degrees > 0)
      corrected.compute_margin = student_bound(0.05, ratio->degrees) * std::sqrt(ratio->variance);
    const std::vector<Nanoseconds> speeds = speeds_of(*record, group);
    for (const auto [sample, speed] : std::views::zip(record->timed.samples_ns, speeds)) {
      corrected.samples_ns.push_back(
          sample * (step_at(response, reference) / std::max(step_at(response, speed), 1.0)));
    }
    record->timed.corrected = std::move(corrected);
  }
  set_steps(group.cases);
}

}  // namespace

bool can_be_corrected(const CaseRecord& record) {
  return record.predicted.steps_by_speed.size() >= 2 && record.timed.summary &&
         !record.timed.samples_ns.empty() && record.compute_alone_ns > 0;
}

void correct_to_one_speed(const std::vector<std::span<CaseRecord>>& launches) {
  std::map<std::pair<JobKey, int>, std::map<std::size_t, SpeedGroup>> by_launch;
  for (std::size_t launch = 0; launch < launches.size(); ++launch) {
    for (CaseRecord& record : launches[launch]) {
      if (!can_be_corrected(record)) continue;
      by_launch[{workload_key_of(record), record.job.running_ranks}][launch].cases.push_back(
          &record);
    }
  }
  for (auto& groups : by_launch | std::views::values) {
    std::vector<Nanoseconds> speeds;
    for (SpeedGroup& group : groups | std::views::values) {
      group.per_forward = compute_per_forward(group.cases);
      for (const CaseRecord* record : group.cases) speeds.append_range(speeds_of(*record, group));
    }
    const Nanoseconds reference = median(speeds);
    for (const SpeedGroup& group : groups | std::views::values) correct(group, reference);
  }
}

}  // namespace mergewise
