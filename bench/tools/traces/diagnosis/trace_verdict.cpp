// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/diagnosis/trace_verdict.hpp"

#include "bench/core/median.hpp"
#include "bench/diagnose/baseline_step.hpp"
#include "bench/stats/summary.hpp"

#include <algorithm>
#include <array>
#include <iterator>
#include <map>

namespace mergewise {
namespace {

/// Three steps leave so few degrees of freedom that kMaxChance would hide even a clear straggler.
constexpr double kMaxChanceOfThreeSteps = 0.05;
constexpr double kMuchOfTheTime = 0.1;

using Indices = std::vector<std::size_t>;

std::size_t index_of_least(const std::vector<Nanoseconds>& times) {
  return static_cast<std::size_t>(std::ranges::min_element(times) - times.begin());
}

/// Returns the ranks of the stage of `rank`, without the `late` ones.
Indices peers_of(const TracedRun& run, std::size_t rank, Indices late) {
  std::ranges::sort(late);
  Indices peers;
  for (const Indices& stage : run.stages) {
    if (std::ranges::binary_search(stage, rank))
      std::ranges::set_difference(stage, late, std::back_inserter(peers));
  }
  return peers;
}

/// Adds up how much more time some ranks spend on each activity than others.
class ReasonFinder {
 public:
  ReasonFinder(const TracedRun& run, const std::vector<StepWaits>& steps)
      : run_(run), steps_(steps) {}

  void add(std::size_t step, std::size_t rank, double weight) {
    const TracedStep& traced = run_.ranks[rank].steps[step];
    const std::array times{traced.loading, traced.computing, traced.idle - traced.loading,
                           steps_[step].costs[rank] + steps_[step].other_transfers[rank]};
    for (std::size_t i = 0; i < times.size(); ++i) excess_[i] += weight * times[i];
    for (const auto& [label, time] : traced.host) host_[label] += weight * time;
  }
  void compare(std::size_t step, std::size_t rank, const Indices& peers) {
    if (!peers.empty()) add(step, rank, 1);
    for (const std::size_t peer : peers) add(step, peer, -1 / static_cast<double>(peers.size()));
  }
  [[nodiscard]] Nanoseconds own() const { return excess_[0] + excess_[1] + excess_[2]; }
  [[nodiscard]] Nanoseconds transfers() const { return excess_[3]; }
  [[nodiscard]] Explanation explanation() const {
    constexpr std::array kReasons{Reason::kDataLoader, Reason::kSlowerKernels, Reason::kHostGaps,
                                  Reason::kSlowerCollectives};
    const auto* const most = std::ranges::max_element(excess_);
    if (*most <= 0) return {};
    Explanation found{kReasons[static_cast<std::size_t>(most - excess_.begin())]};
    if (found.reason == Reason::kHostGaps)
      found.host = std::ranges::max_element(host_, {}, &HostTimes::value_type::second)->first;
    return found;
  }

 private:
  const TracedRun& run_;
  const std::vector<StepWaits>& steps_;
  std::array<Nanoseconds, 4> excess_{};
  HostTimes host_;
};

std::vector<Nanoseconds> usual_own_times(const TracedRun& run) {
  std::vector<Nanoseconds> usual;
  for (const RankTrace& rank : run.ranks) {
    std::vector<Nanoseconds> times;
    for (const TracedStep& step : rank.steps) times.push_back(step.own());
    usual.push_back(lower_median(std::move(times)));
  }
  return usual;
}

/// Each rank is compared with its own usual times, so a stall shows even if the
/// recording ends before anybody waits for it.
void explain_slow_steps(const TracedRun& run, const std::vector<StepWaits>& steps,
                        Nanoseconds usual, SlowSteps& slow) {
  const auto plain = static_cast<std::size_t>(
      std::ranges::find(steps, usual, &StepWaits::duration) - steps.begin());
  std::array<Nanoseconds, 4> sums{};  // by Slowness
  WaitTable stalls;
  ReasonFinder finder(run, steps);
  const std::vector<Nanoseconds> own_times = usual_own_times(run);
  for (const std::size_t i : slow.steps) {
    const Nanoseconds extra = steps[i].duration - usual;
    std::array common{extra, extra, extra, extra};
    std::vector<Nanoseconds> leads;
    for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
      const TracedStep& now = run.ranks[rank].steps[i];
      const TracedStep& then = run.ranks[rank].steps[plain];
      const auto sending = [&](std::size_t step) {
        return steps[step].costs[rank] + steps[step].other_transfers[rank] +
               steps[step].bubbles[rank];
      };
      common = {extra, std::min(common[1], now.idle - then.idle),
                std::min(common[2], sending(i) - sending(plain)),
                std::min(common[3], now.computing - then.computing)};
      leads.push_back(own_times[rank] - now.own());
    }
    const Nanoseconds least = std::ranges::min(leads);
    for (Nanoseconds& lead : leads) lead -= least;
    const bool own = std::min(-least, std::ranges::max(leads)) >= extra / 2;
    common[0] = std::min(
        extra, own ? std::ranges::max(leads)
                   : std::ranges::max(steps[i].waits) - std::ranges::max(steps[plain].waits));
    for (std::size_t kind = 0; kind < sums.size(); ++kind) sums[kind] += common[kind];
    if (common[0] < extra / 2) continue;
    stalls.push_back(own ? leads : steps[i].waits);
    slow.wait += common[0] / static_cast<double>(steps.size());
    finder.add(i, index_of_least(stalls.back()), 1);
    finder.add(plain, index_of_least(stalls.back()), -1);
  }
  slow.kind = static_cast<Slowness>(std::ranges::max_element(sums) - sums.begin());
  slow.stalling = ranks_that_stall(stalls);
  if (!run.has_all_ranks()) slow.stalling.ranks.clear();
  slow.why = finder.explanation();
}

std::vector<std::string> hosts_of_only(const TracedRun& run, const std::vector<std::size_t>& late) {
  std::map<std::string, std::size_t> on_time;
  for (const RankTrace& rank : run.ranks) ++on_time[rank.host];
  if (on_time.contains("")) return {};
  std::vector<std::string> hosts;
  for (const std::size_t rank : late) {
    if (--on_time[run.ranks[rank].host] == 0) hosts.push_back(run.ranks[rank].host);
  }
  std::ranges::sort(hosts);
  return hosts;
}

/// Finds the steadily late ranks. Their waits and their own times must agree.
struct LateRankFinder {
  const TracedRun& run;
  const std::vector<StepWaits>& steps;
  const Indices& ordinary;
  Nanoseconds usual;

  [[nodiscard]] ReasonFinder excess_of(std::size_t rank, const Indices& late) const {
    ReasonFinder finder(run, steps);
    const Indices peers = peers_of(run, rank, late);
    for (const std::size_t i : ordinary) finder.compare(i, rank, peers);
    return finder;
  }

  /// A rank that is only held up by another has no more own time than the rest. If that is true of
  /// all that wait least, only slower transfers can explain them.
  [[nodiscard]] Lateness by_waits() const {
    WaitTable evidence;
    for (const std::size_t i : ordinary) {
      if (!steps[i].evidence.empty()) evidence.push_back(steps[i].evidence);
    }
    if (steps.size() < 3 || evidence.size() < 2) return {};
    Lateness late = steadily_late_ranks(evidence, kMinGain * usual,
                                        steps.size() == 3 ? kMaxChanceOfThreeSteps : kMaxChance);
    const Nanoseconds half = late.by * static_cast<double>(ordinary.size()) / 2;
    Indices by_own;
    Indices by_transfers;
    for (const std::size_t rank : late.ranks) {
      const ReasonFinder excess = excess_of(rank, late.ranks);
      if (excess.own() >= half) by_own.push_back(rank);
      if (excess.transfers() >= half) by_transfers.push_back(rank);
    }
    late.ranks = by_own.empty() ? by_transfers : by_own;
    return late;
  }

  /// One or two steps cannot tell a late rank from an accident, unless it loses time before many
  /// collectives, or twice in its loader. A single step must run the same kernels as the peer's.
  [[nodiscard]] bool is_late_throughout(std::size_t rank, std::size_t peer) const {
    constexpr double kManyCollectives = 6;
    double sum = 0;
    double squares = 0;
    int slow_loads = 0;
    for (const std::size_t i : ordinary) {
      const TracedStep& ours = run.ranks[rank].steps[i];
      const TracedStep& theirs = run.ranks[peer].steps[i];
      if (ordinary.size() == 1 && ours.kernels != theirs.kernels) return false;
      if (ours.loading - theirs.loading > usual / 5) ++slow_loads;
      const auto list =
          ours.buckets.size() > ours.others.size() ? &TracedStep::buckets : &TracedStep::others;
      Nanoseconds behind = 0;
      for (std::size_t k = 0; k < std::min((ours.*list).size(), (theirs.*list).size()); ++k) {
        const Nanoseconds lost = (ours.*list)[k].own_before - (theirs.*list)[k].own_before - behind;
        behind += lost;
        squares += lost * lost;
      }
      sum += behind;
    }
    // For n equal losses, the square of the sum is n times the sum of the squares.
    return slow_loads == 2 || (sum > 0 && sum * sum >= kManyCollectives * squares);
  }

  /// Slow compute costs nothing while it hides behind transfers.
  [[nodiscard]] bool is_waited_for(std::size_t rank) const {
    std::vector<Nanoseconds> more;
    for (const std::size_t i : ordinary)
      more.push_back(std::ranges::max(steps[i].waits) - steps[i].waits[rank]);
    return median(more) >= kMinGain * usual;
  }

  /// Compares the own times within each set of ranks. That needs no matching of collectives.
  [[nodiscard]] Lateness by_own_times(const std::vector<Indices>& sets) const {
    Lateness weakest{{}, ordinary.size()};
    Indices named;
    const auto tests = static_cast<double>(sets.size());
    for (const Indices& set : sets) {
      WaitTable leads;
      for (const std::size_t i : ordinary) {
        leads.emplace_back();
        for (const std::size_t rank : set) leads.back().push_back(steps[i].leads[rank]);
      }
      Lateness late = steadily_late_ranks(leads, kMinGain * usual, kMaxChance / tests);
      late.chance *= tests;
      std::size_t peer = 0;
      while (std::ranges::contains(late.ranks, peer)) ++peer;
      for (const std::size_t late_rank : late.ranks) {
        if (!is_waited_for(set[late_rank]) ||
            (ordinary.size() < 3 && !is_late_throughout(set[late_rank], set[peer])))
          continue;
        if (named.empty() || late.by < weakest.by) weakest = late;
        named.push_back(set[late_rank]);
      }
    }
    weakest.ranks = named;
    return weakest;
  }

  /// The ranks of such a group have the same batch, so its length does not blur their comparison.
  [[nodiscard]] std::vector<Indices> tensor_groups() const {
    std::map<std::string, Indices> by_name;
    for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
      const auto& others = run.ranks[rank].steps.back().others;
      const auto tensor_parallel =
          std::ranges::find(others, GroupKind::kTensor, &TracedCollective::kind);
      if (tensor_parallel != others.end() && !tensor_parallel->group.empty())
        by_name[tensor_parallel->group].push_back(rank);
    }
    std::vector<Indices> groups;
    for (auto& [name, group] : by_name) groups.push_back(std::move(group));
    return groups;
  }

  [[nodiscard]] Lateness find() const {
    Lateness own = by_own_times(run.stages);
    if (!own.ranks.empty()) return own;
    Lateness waited = by_waits();
    return waited.ranks.empty() ? by_own_times(tensor_groups()) : waited;
  }

  /// A stage counts with its usual rank, so that a late rank does not make it heavier.
  [[nodiscard]] Lateness heavy_stages(const Indices& late) const {
    WaitTable table(ordinary.size());
    for (const Indices& stage : run.stages) {
      const Indices on_time = peers_of(run, stage[0], late);
      for (std::size_t i = 0; i < ordinary.size(); ++i) {
        std::vector<Nanoseconds> times;
        for (const std::size_t rank : on_time.empty() ? stage : on_time)
          times.push_back(run.ranks[rank].steps[ordinary[i]].computing);
        table[i].push_back(-lower_median(std::move(times)));
      }
    }
    if (table.size() >= 3 || !run.has_all_ranks())
      return steadily_late_ranks(table, kMinGain * usual, kMaxChance);
    // All stages have the same batches, so a large difference needs no more steps.
    return steadily_late_ranks({table.front(), table.back()}, kMuchOfTheTime * usual, 0.5);
  }
};

/// Stalls are judged apart, so that one of them neither hides nor makes a steadily late rank.
void find_late_ranks(const TracedRun& run, const std::vector<StepWaits>& steps, Nanoseconds usual,
                     TraceVerdict& verdict) {
  const LateRankFinder finder{run, steps, verdict.ordinary, usual};
  if (run.has_all_ranks()) verdict.steady = finder.find();
  const Indices& late = verdict.steady.ranks;
  verdict.heavy = finder.heavy_stages(late);
  for (const std::size_t rank : late)
    verdict.why_each.push_back(finder.excess_of(rank, late).explanation());
  ReasonFinder of_latest(run, steps);
  for (const std::size_t i : verdict.ordinary) {
    const std::size_t latest = index_of_least(steps[i].waits);
    of_latest.compare(i, latest, peers_of(run, latest, {latest}));
  }
  verdict.why = late.empty() ? of_latest.explanation() : verdict.why_each[0];
  // The rank that waits least has the most transfer left, which alone says nothing about its links.
  if (late.empty() && verdict.why.reason == Reason::kSlowerCollectives) verdict.why = {};
  verdict.late_ranks = verdict.steady.ranks;
  for (const std::size_t rank : verdict.slow.stalling.ranks) {
    if (verdict.slow.stalling.chance <= kMaxChance &&
        !std::ranges::contains(verdict.late_ranks, rank)) {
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
  const Nanoseconds usual = usual_duration(steps);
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
  for (std::size_t i = 0; i < steps.size(); ++i) {
    if (!std::ranges::binary_search(slow.steps, i)) verdict.ordinary.push_back(i);
  }
  if (run.ranks.size() > 1) find_late_ranks(run, steps, usual, verdict);
  return verdict;
}

}  // namespace mergewise
