// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/calibration/overlap_costs.hpp"

#include "bench/core/median.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/runtime/timing/timed_case.hpp"

#include <algorithm>
#include <limits>
#include <string>
#include <vector>

namespace mergewise {
namespace {

constexpr std::size_t kFewBuckets = 6;
constexpr std::size_t kManyBuckets = 32;
constexpr std::size_t kMostBuckets = 512;

// Returns the boundaries of at most `count` buckets with about equal bytes.
std::vector<std::size_t> equal_buckets(const TimeModel& model, std::size_t count) {
  const std::size_t tensors = model.tensor_count();
  const Bytes each = std::max<Bytes>(model.bytes(0, tensors) / static_cast<Bytes>(count), 1);
  std::vector<std::size_t> ends;
  for (std::size_t end = 1; end < tensors && ends.size() + 1 < count; ++end) {
    if (model.bytes(0, end) >= each * (std::ssize(ends) + 1) && model.bytes(end - 1) > 0)
      ends.push_back(end);
  }
  ends.push_back(tensors);
  return ends;
}

struct ProbedPlan {
  MergePlan plan;
  PreparedPlan prepared{};
  std::vector<OverlapSample> samples{};
};

// A GPU starts a collective only when the running kernel has handed out all its blocks, and a job's
// layers can be much longer than the kernels that the calibration overlaps with. So each collective
// that starts during the backward pass is compared with its calibrated time.
Nanoseconds mean_queueing(const IterationStamps& iteration, const MergePlan& plan,
                          const TimeModel& model) {
  Stamp backward_end = 0;
  for (const StampedSpan& span : iteration.spans) {
    if (span.activity == Activity::kBackward) backward_end = std::max(backward_end, span.end);
  }
  Nanoseconds excess = 0;
  int collectives = 0;
  for (const StampedSpan& span : iteration.spans) {
    if (span.activity != Activity::kTransfer || span.stage != Stage::kWhole ||
        span.begin >= backward_end)
      continue;
    const Group& bucket = plan.groups[span.index];
    excess += static_cast<double>(span.end - span.begin) - model.transfer(bucket.begin, bucket.end);
    collectives += model.collectives_per_bucket();
  }
  return collectives > 0 ? excess / collectives : 0;
}

// The sample is not yet relative to that of a single bucket.
OverlapSample sample_of(const IterationStamps& iteration, const MergePlan& plan,
                        const TimeModel& model) {
  OverlapSample sample{.queueing_ns = mean_queueing(iteration, plan, model)};
  std::vector<StampedSpan> compute = iteration.spans;
  std::erase_if(compute, [](const StampedSpan& span) { return span.lane != Lane::kCompute; });
  for (const StampedSpan& span : compute)
    sample.lost_ns += static_cast<double>(span.end - span.begin);
  for (const StampedSpan& transfer : iteration.spans) {
    if (transfer.activity != Activity::kTransfer || transfer.stage != Stage::kWhole) continue;
    Stamp overlapped = 0;
    for (const StampedSpan& span : compute) {
      overlapped += std::max<Stamp>(
          std::min(span.end, transfer.end) - std::max(span.begin, transfer.begin), 0);
    }
    const Group& bucket = plan.groups[transfer.index];
    const auto duration = static_cast<double>(std::max<Stamp>(transfer.end - transfer.begin, 1));
    sample.overlapped_ns +=
        model.transfer(bucket.begin, bucket.end) * static_cast<double>(overlapped) / duration;
    sample.lost_ns -=
        model.before_send(bucket.begin, bucket.end) + model.after_send(bucket.begin, bucket.end);
  }
  return sample;
}

// A rank that takes no part has no bytes.
OverlapSample combined_sample(const std::vector<std::string>& all, const MergePlan& plan) {
  OverlapSample sum;
  double count = 0;
  // The least counts, because the other ranks' collectives also wait for the slowest rank's
  // gradients.
  Nanoseconds least_queueing = std::numeric_limits<double>::infinity();
  for (const std::string& bytes : all) {
    for (const OverlapSample& sample : from_bytes<OverlapSample>(bytes)) {
      sum.lost_ns += sample.lost_ns;
      sum.overlapped_ns += sample.overlapped_ns;
      least_queueing = std::min(least_queueing, sample.queueing_ns);
      count += 1;
    }
  }
  return {sum.lost_ns / count, sum.overlapped_ns / count,
          static_cast<double>(plan.groups.size() - 1), least_queueing};
}

// Runs one iteration, and combines the samples of the ranks that take part.
OverlapSample run_probe(Lockstep& ranks, ProbedPlan& probe, const TimeModel& model) {
  std::vector<OverlapSample> mine;
  if (Replayer* replayer = ranks.replayer()) {
    mine.push_back(sample_of(replayer->run_with_spans(probe.prepared, 1)[0], probe.plan, model));
  }
  const std::string combined = ranks.combine(to_bytes(mine), [&](const auto& all) {
    return to_bytes(std::vector<OverlapSample>{combined_sample(all, probe.plan)});
  });
  return from_bytes<OverlapSample>(combined).at(0);
}

// Noise is on either side of 0, so it rarely exceeds the resolution in four of five rounds.
double median_if_shown(const std::vector<double>& values, double resolution) {
  const auto shown =
      std::ranges::count_if(values, [&](double value) { return value > resolution; });
  return shown > 0 && 5 * shown >= 4 * std::ssize(values) ? median(values) : 0;
}

double fitted_slowdown(std::span<const OverlapSample> samples, Nanoseconds overhead) {
  std::vector<double> shares;
  for (const OverlapSample& one : samples) {
    if (one.overlapped_ns > 0)
      shares.push_back((one.lost_ns - one.buckets * overhead) / one.overlapped_ns);
  }
  return std::min(median_if_shown(shares, 0), kMaxSlowdown);
}

Nanoseconds fitted_overhead(std::span<const OverlapSample> samples, double slowdown) {
  std::vector<double> times;
  for (const OverlapSample& one : samples) {
    if (one.buckets > 0)
      times.push_back((one.lost_ns - slowdown * one.overlapped_ns) / one.buckets);
  }
  // A smaller time is that of the events which measure it.
  constexpr Nanoseconds kResolutionNs = 1000;
  return median_if_shown(times, kResolutionNs);
}

}  // namespace

OverlapCosts fit_overlap_costs(std::span<const OverlapSample> few,
                               std::span<const OverlapSample> many) {
  // Each cost has a small part in the other's samples, so a few turns settle both.
  OverlapCosts costs;
  for (int turn = 0; turn < 8; ++turn) {
    costs.slowdown = fitted_slowdown(few, costs.bucket_overhead_ns);
    costs.bucket_overhead_ns = fitted_overhead(many, costs.slowdown);
  }
  std::vector<double> queueing;
  for (const OverlapSample& sample : many) queueing.push_back(sample.queueing_ns);
  if (!queueing.empty()) costs.queueing_ns = median(queueing);
  return costs;
}

Nanoseconds job_queueing(const OverlapCosts& costs, const Profile& profile) {
  const Collective collective = TimeModel(profile).collective();
  const auto& cost = collective == Collective::kAllGather ? profile.all_gather : profile.all_reduce;
  const Nanoseconds calibrated_wait =
      cost ? std::max(cost->planning()(1) - cost->idle()(1), 0.0) : 0;
  return std::max(costs.queueing_ns, -calibrated_wait);
}

std::optional<OverlapCosts> measure_overlap_costs(Lockstep& ranks, const TimeModel& model,
                                                  ProbedLayers layers, OverlapRounds rounds) {
  if (!model.has_transfer_cost()) return std::nullopt;
  const bool may_be_slowed =
      layers == ProbedLayers::kRealOnCpu || layers == ProbedLayers::kRealOnGpu;
  const bool on_cpu =
      layers == ProbedLayers::kRealOnCpu || layers == ProbedLayers::kRealBesideWaits;
  // A CPU's layers vary by more than 32 buckets cost. That noise must not be multiplied for a plan
  // with a bucket for each tensor.
  const std::size_t many =
      on_cpu ? std::clamp(model.tensor_count(), kManyBuckets, kMostBuckets) : kManyBuckets;
  std::vector<ProbedPlan> probes;
  Nanoseconds round_ns = 0;
  for (const std::size_t buckets : {std::size_t{1}, many, kFewBuckets}) {
    if (buckets == kFewBuckets && !may_be_slowed) break;
    probes.push_back(
        {plan_from_ends("calibration", equal_buckets(model, buckets), model.collective())});
    round_ns += predict_iteration(model, probes.back().plan) - model.earlier_passes();
  }
  round_ns = from_rank0(ranks.control(), round_ns);
  if (3 * round_ns > ranks.remaining()) return std::nullopt;
  for (ProbedPlan& probe : probes) {
    if (ranks.replayer() != nullptr) probe.prepared = ranks.replayer()->prepare(probe.plan);
    probe.prepared.passes = ReplayedPasses::kLastBackward;
  }
  // Round 0 warms up short steps. The order rotates, so that a drift of the machine favors no plan.
  const bool are_long = round_ns >= kLongStep * static_cast<double>(probes.size());
  const int last = are_long ? rounds.of_long_steps : rounds.of_short_steps;
  for (int round = are_long ? 1 : 0; round <= last && ranks.remaining() > round_ns; ++round) {
    for (std::size_t turn = 0; turn < probes.size(); ++turn) {
      ProbedPlan& probe = probes[(turn + static_cast<std::size_t>(round)) % probes.size()];
      const OverlapSample sample = run_probe(ranks, probe, model);
      if (ranks.interrupted()) return std::nullopt;
      if (round > 0) probe.samples.push_back(sample);
    }
  }
  const std::vector<OverlapSample> single = probes[0].samples;
  if (single.size() < 2) return std::nullopt;
  for (ProbedPlan& probe : probes) {
    for (std::size_t i = 0; i < single.size(); ++i) probe.samples[i].lost_ns -= single[i].lost_ns;
  }
  return fit_overlap_costs(may_be_slowed ? probes[2].samples : std::vector<OverlapSample>(),
                           probes[1].samples);
}

}  // namespace mergewise
