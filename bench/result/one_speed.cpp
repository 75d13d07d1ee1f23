// SPDX-License-Identifier: Apache-2.0
#include "bench/result/one_speed.hpp"

#include "bench/core/enough_samples.hpp"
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
#include <tuple>

namespace mergewise {
namespace {

// The cases of one launch that share a speed. Processes on one host slow each other, which is a
// cost of scaling, so each number of them has its own.
struct SpeedGroup {
  std::vector<CaseRecord*> cases;
  std::optional<TrimmedMean> per_forward{};  // the logarithm of compute alone over its forward time
  std::vector<Nanoseconds> speeds{};         // of all samples
  double margin = 0;                         // of their median, as a logarithm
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

// Returns the step without communication at the moment of each sample. Only the first forward pass
// of a block counts, because the later ones may suffer from the strategy's own step.
std::vector<Nanoseconds> speeds_of(const CaseRecord& record, const SpeedGroup& group) {
  const Timing& timed = record.timed;
  const std::vector<Nanoseconds>& alone = timed.compute_alone_rounds_ns;
  const SampleRounds rounds = split_rounds(timed.samples_ns, timed.block, timed.rounds);
  std::vector<Nanoseconds> speeds;
  for (std::size_t i = 0; i < rounds.size(); ++i) {
    Nanoseconds speed = i < alone.size() ? alone[i] : record.compute_alone_ns.value();
    if (has_own_speeds(record, group))
      speed = timed.forward_samples_ns[speeds.size()] * std::exp(group.per_forward.value().value);
    speeds.insert(speeds.end(), rounds[i].size(), speed);
  }
  return speeds;
}

// The sets run at different times, so their speeds show how well the median is known. Where there
// are too few of them, it counts as no surer than a single step.
void measure_speed(SpeedGroup& group) {
  constexpr std::size_t kLeastSets = 3;
  group.per_forward = compute_per_forward(group.cases);
  std::map<SetKey, std::vector<double>> by_set;
  std::vector<double> logs;
  for (const CaseRecord* record : group.cases) {
    for (const Nanoseconds speed : speeds_of(*record, group)) {
      group.speeds.push_back(speed);
      by_set[set_key_of(*record)].push_back(logs.emplace_back(std::log(std::max(speed, 1.0))));
    }
  }
  const bool has_sets = by_set.size() >= kLeastSets;
  if (has_sets) {
    logs.clear();
    for (const std::vector<double>& own : by_set | std::views::values) logs.push_back(median(own));
  }
  if (logs.size() < 2) return;
  group.margin = student_bound(0.05, logs.size() - 1) *
                 std::sqrt(variance_of(logs) / (has_sets ? static_cast<double>(logs.size()) : 1));
}

// Returns the speed at which a job has its requested ratio, if the model need not reach far for it.
// Otherwise it is the median speed.
Nanoseconds speed_of_ratio(const SpeedGroup& group) {
  constexpr double kReach = 1.25;
  const Nanoseconds typical = median(group.speeds);
  std::vector<Nanoseconds> speeds;
  for (const CaseRecord* record : group.cases) {
    if (const auto ratio = record->set.comm_ratio; ratio > 0)
      speeds.push_back(record->compute_alone_ns.value() * *ratio /
                       record->job.ratio_fit.value().requested);
  }
  if (speeds.empty()) return typical;
  const Nanoseconds speed = median(speeds);
  return speed < typical * kReach && typical < speed * kReach ? speed : typical;
}

// Far to the right, a step grows only with the work of its compute stream. The rest of its change
// is exposed communication.
std::vector<double> hidden_shares(const CaseRecord& record, std::span<const Nanoseconds> speeds,
                                  Nanoseconds reference) {
  const auto& parts = record.recorded.breakdown;
  if (!parts || record.recorded.is_apart || !(parts->busy_ns > 0)) return {};
  const auto& response = record.predicted.steps_by_speed;
  const SpeedPoint& before = response[response.size() - 2];
  const double work =
      (response.back().step_ns - before.step_ns) / (response.back().compute_ns - before.compute_ns);
  std::vector<double> shares;
  for (const auto [share, speed] : std::views::zip(parts->hidden_shares, speeds)) {
    const Nanoseconds added =
        step_at(response, reference) - step_at(response, speed) - work * (reference - speed);
    shares.push_back(std::clamp(share - added / parts->busy_ns, 0.0, 1.0));
  }
  return shares;
}

// Cases with one plan have the recording of the first of them.
void share_recordings(const std::vector<CaseRecord*>& cases) {
  std::map<std::tuple<SetKey, std::string, CommunicationStream>, const CaseRecord*> first_of_plan;
  for (CaseRecord* record : cases) {
    if (record->planned.hash.empty()) continue;
    const auto key = std::tuple(set_key_of(*record), record->planned.hash, record->choice.stream);
    const CaseRecord* first = first_of_plan.try_emplace(key, record).first->second;
    if (first != record)
      record->timed.corrected.value().hidden_shares = first->timed.corrected.value().hidden_shares;
  }
}

// A step that one launch can only give raw is raw in all of them.
bool is_corrected_in_all(const std::vector<std::span<CaseRecord>>& launches, std::size_t index) {
  return std::ranges::all_of(launches, [index](std::span<const CaseRecord> launch) {
    return can_be_corrected(launch[index]) || !launch[index].timed.summary;
  });
}

void drop_correction(CaseRecord& record) {
  record.timed.corrected.reset();
  if (std::ssize(record.timed.samples_ns) < kEnoughRawSamples)
    record.outcome.flags.add(Flag::kFewSamples);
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
    CorrectedSteps corrected{.compute_ns = reference,
                             .launch_compute_ns = median(group.speeds),
                             .launch_margin = group.margin};
    if (const auto& ratio = group.per_forward; has_own_speeds(*record, group) && ratio->degrees > 0)
      corrected.compute_margin = student_bound(0.05, ratio->degrees) * std::sqrt(ratio->variance);
    const std::vector<Nanoseconds> speeds = speeds_of(*record, group);
    for (const auto [sample, speed] : std::views::zip(record->timed.samples_ns, speeds)) {
      corrected.samples_ns.push_back(
          sample * (step_at(response, reference) / std::max(step_at(response, speed), 1.0)));
    }
    corrected.hidden_shares = hidden_shares(*record, speeds, reference);
    record->timed.corrected = std::move(corrected);
  }
  share_recordings(group.cases);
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
    for (std::size_t i = 0; i < launches[launch].size(); ++i) {
      CaseRecord& record = launches[launch][i];
      if (!can_be_corrected(record)) continue;
      if (!is_corrected_in_all(launches, i)) {
        drop_correction(record);
        continue;
      }
      const JobKey key = record.job.ratio_fit ? key_of(record.job) : workload_key_of(record);
      by_launch[{key, record.job.running_ranks}][launch].cases.push_back(&record);
    }
  }
  for (auto& groups : by_launch | std::views::values) {
    std::vector<Nanoseconds> speeds;
    for (SpeedGroup& group : groups | std::views::values) {
      measure_speed(group);
      speeds.append_range(group.speeds);
    }
    const Nanoseconds typical = median(speeds);
    // Each launch may have fitted its own link to a ratio.
    for (const SpeedGroup& group : groups | std::views::values)
      correct(group, group.cases.front()->job.ratio_fit ? speed_of_ratio(group) : typical);
  }
}

// The link takes as long at any speed of the machine, so only the backward pass changes.
std::optional<double> stated_ratio(const CaseRecord& record) {
  const auto& corrected = record.timed.corrected;
  if (!record.set.comm_ratio || !corrected || !record.compute_alone_ns)
    return record.set.comm_ratio;
  return *record.set.comm_ratio * *record.compute_alone_ns / corrected->compute_ns;
}

}  // namespace mergewise
