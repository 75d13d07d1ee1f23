// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/torch_trace/diagnosis/trace_verdict.hpp"

#include "bench/analysis/diagnose/baseline_step.hpp"
#include "bench/core/median.hpp"
#include "bench/stats/summary.hpp"

#include <algorithm>
#include <array>
#include <map>

namespace mergewise {
namespace {

constexpr double kSlowStep = 1.3;  // times the median step
constexpr double kMuchOfTheTime = 0.1;

/// Adds up how much more time the late ranks spend on each activity than the others.
class ReasonFinder {
 public:
  ReasonFinder(const TracedRun& run, const std::vector<StepWaits>& steps)
      : run_(run), steps_(steps) {}

  /// Without `late`, it takes the step's rank that waits least.
  void add(std::size_t step, std::vector<std::size_t> late) {
    const StepWaits& of = steps_[step];
    if (late.empty()) late.push_back(latest_in(step));
    std::vector<double> weights(of.waits.size(),
                                -1 / static_cast<double>(of.waits.size() - late.size()));
    for (const std::size_t rank : late) weights[rank] = 1 / static_cast<double>(late.size());
    for (std::size_t rank = 0; rank < weights.size(); ++rank) {
      const TracedStep& traced = run_.ranks[rank].steps[step];
      const std::array times{traced.loading, traced.computing, traced.idle - traced.loading,
                             of.costs[rank] + of.other_transfers[rank]};
      for (std::size_t i = 0; i < times.size(); ++i) excess_[i] += weights[rank] * times[i];
    }
  }
  [[nodiscard]] std::size_t latest_in(std::size_t step) const {
    const std::vector<Nanoseconds>& waits = steps_[step].waits;
    return static_cast<std::size_t>(std::min_element(waits.begin(), waits.end()) - waits.begin());
  }
  [[nodiscard]] Reason reason() const {
    constexpr std::array kReasons{Reason::kDataLoader, Reason::kSlowerKernels, Reason::kHostGaps,
                                  Reason::kSlowerCollectives};
    const auto* const most = std::max_element(excess_.begin(), excess_.end());
    return *most > 0 ? kReasons[static_cast<std::size_t>(most - excess_.begin())]
                     : Reason::kUnknown;
  }

 private:
  const TracedRun& run_;
  const std::vector<StepWaits>& steps_;
  std::array<Nanoseconds, 4> excess_{};
};

/// For each Slowness and step, the time beyond the median. Waiting is that of the rank that waits
/// longest, and the others are what all ranks have in common.
std::array<std::vector<Nanoseconds>, 4> extra_times(const TracedRun& run,
                                                    const std::vector<StepWaits>& steps) {
  std::array<std::vector<Nanoseconds>, 4> extra;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    const StepWaits& of = steps[i];
    std::array times{std::ranges::max(of.waits), of.duration, of.duration, of.duration};
    for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
      const TracedStep& traced = run.ranks[rank].steps[i];
      times = {times[0], std::min(times[1], traced.idle),
               std::min(times[2], of.costs[rank] + of.other_transfers[rank]),
               std::min(times[3], traced.computing)};
    }
    for (std::size_t kind = 0; kind < times.size(); ++kind) extra[kind].push_back(times[kind]);
  }
  for (std::vector<Nanoseconds>& times : extra) {
    const Nanoseconds usual = median(times);
    for (Nanoseconds& time : times) time -= usual;
  }
  return extra;
}

void explain_slow_steps(const TracedRun& run, const std::vector<StepWaits>& steps,
                        Nanoseconds usual, SlowSteps& slow) {
  const auto extra = extra_times(run, steps);
  std::array<Nanoseconds, 4> sums{};
  WaitTable stalls;
  ReasonFinder finder(run, steps);
  for (const std::size_t i : slow.steps) {
    for (std::size_t kind = 0; kind < sums.size(); ++kind) sums[kind] += extra[kind][i];
    if (extra[0][i] < (steps[i].duration - usual) / 2) continue;
    stalls.push_back(steps[i].waits);
    slow.wait += extra[0][i] / static_cast<double>(steps.size());
    finder.add(i, {});
    // On a CPU, a pause after the optimizer lies in the step before the one that waits for it.
    if (i > 0 && !run.ranks.front().on_device) finder.add(i - 1, {finder.latest_in(i)});
  }
  slow.kind = static_cast<Slowness>(std::max_element(sums.begin(), sums.end()) - sums.begin());
  slow.stalling = ranks_that_stall(stalls);
  if (!run.has_all_ranks()) slow.stalling.ranks.clear();
  slow.reason = finder.reason();
}

std::vector<std::string> hosts_of_only(const TracedRun& run, const std::vector<std::size_t>& late) {
  std::map<std::string, std::size_t> on_time;
  for (const RankTrace& rank : run.ranks) ++on_time[rank.host];
  if (on_time.contains("")) return {};
  std::vector<std::string> hosts;
  for (const std::size_t rank : late) {
    if (--on_time[run.ranks[rank].host] == 0) hosts.push_back(run.ranks[rank].host);
  }
  std::sort(hosts.begin(), hosts.end());
  return hosts;
}

/// Stalls are judged apart, so that one of them neither hides nor makes a steadily late rank.
void find_late_ranks(const TracedRun& run, const std::vector<StepWaits>& steps, Nanoseconds usual,
                     TraceVerdict& verdict) {
  std::vector<std::size_t> ordinary;
  WaitTable evidence;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (std::ranges::binary_search(verdict.slow.steps, i)) continue;
    ordinary.push_back(i);
    if (!steps[i].evidence.empty()) evidence.push_back(steps[i].evidence);
  }
  verdict.steady.steps = evidence.size();
  if (run.has_all_ranks() && steps.size() >= 3) {
    verdict.steady = steadily_late_ranks(evidence, kMinGain * usual);
  }
  ReasonFinder finder(run, steps);
  for (const std::size_t i : ordinary) finder.add(i, verdict.steady.ranks);
  verdict.reason = finder.reason();
  verdict.late_ranks = verdict.steady.ranks;
  for (const std::size_t rank : verdict.slow.stalling.ranks) {
    if (verdict.slow.stalling.chance <= kMaxChance &&
        std::ranges::count(verdict.late_ranks, rank) == 0) {
      verdict.late_ranks.push_back(rank);
    }
  }
  verdict.late_hosts = hosts_of_only(run, verdict.late_ranks);
}

}  // namespace

TraceVerdict verdict_of(const TracedRun& run, const std::vector<StepWaits>& steps) {
  TraceVerdict verdict;
  if (steps.empty()) return verdict;
  std::vector<Nanoseconds> durations;
  durations.reserve(steps.size());
  for (const StepWaits& step : steps) durations.push_back(step.duration);
  const Nanoseconds usual = median(durations);
  verdict.mean_step = mean(durations);
  verdict.longest_step = std::ranges::max(durations);
  SlowSteps& slow = verdict.slow;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (durations[i] <= kSlowStep * usual) continue;
    slow.steps.push_back(i);
    slow.share += (durations[i] - usual) / (verdict.mean_step * static_cast<double>(steps.size()));
  }
  if (slow.share >= kMuchOfTheTime) {
    explain_slow_steps(run, steps, usual, slow);
  } else {
    slow = {};
  }
  if (run.ranks.size() > 1) find_late_ranks(run, steps, usual, verdict);
  return verdict;
}

}  // namespace mergewise
