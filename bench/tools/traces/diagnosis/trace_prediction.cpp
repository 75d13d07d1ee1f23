// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/diagnosis/trace_prediction.hpp"

#include "bench/core/median.hpp"
#include "bench/cost/wire.hpp"
#include "bench/diagnose/baseline_step.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/settings/predicted_candidates.hpp"
#include "bench/tools/advice/advice.hpp"
#include "bench/tools/plan_export/export_ddp.hpp"
#include "bench/tools/traces/steps/rank_groups.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

/// Returns the time from the start of the backward pass until `at`, without the stalls of blocking
/// buckets, which are no layer's time.
Nanoseconds computed_by(const TracedStep& step, Nanoseconds at) {
  Nanoseconds time = at - step.backward_start;
  if (!step.blocking) return time;
  for (const TracedCollective& bucket : step.buckets) {
    time -= std::max(std::min(bucket.stall.second, at) - bucket.stall.first, 0.0);
  }
  return time;
}

/// `list` is the tensors or the buckets, of which all steps have equally many.
template <typename Ready>
Profile profile_of_steps(const std::vector<const TracedStep*>& steps,
                         std::vector<Ready> TracedStep::* list, const RankTrace& rank) {
  const auto typical = [&](auto value) {
    std::vector<Nanoseconds> values;
    for (const TracedStep* step : steps) values.push_back(value(*step));
    return std::max(median(values), 0.0);
  };
  Profile profile;
  profile.name = "trace";
  profile.forward_ns = typical([](auto& step) { return step.forward; });
  if (rank.element_bytes == 2) profile.grad_dtype = DType::kBfloat16;
  Nanoseconds before = 0;
  for (const Ready& ready : steps.back()->*list) {
    const std::size_t i = profile.tensors.size();
    const Nanoseconds at = std::max(
        before, typical([&](auto& step) { return computed_by(step, (step.*list)[i].ready); }));
    ProfileTensor& tensor = profile.tensors.emplace_back();
    tensor.name = fmt::format("gradient_{}", i + 1);
    tensor.bytes = ready.bytes;
    tensor.backward_ns = at - before;
    before = at;
  }
  return profile;
}

/// Returns the steps with the same buckets as the last step that has tensors. Returns none unless
/// they are at least half of all steps.
std::vector<const TracedStep*> steps_with_tensors(const RankTrace& rank) {
  std::vector<const TracedStep*> steps;
  for (auto step = rank.steps.rbegin(); step != rank.steps.rend(); ++step) {
    if (step->tensors.empty() || step->several_passes) continue;
    if (steps.empty() || (step->bucket_ends == steps.front()->bucket_ends &&
                          step->tensors.size() == steps.front()->tensors.size()))
      steps.push_back(&*step);
  }
  if (2 * steps.size() < rank.steps.size()) steps.clear();
  return steps;
}

Profile with_line(Profile profile, const LinearCost& line) {
  profile.all_reduce.emplace().beside_compute = line;
  return profile;
}

/// How the traced step sends its gradients.
struct TracedPlan {
  std::vector<std::size_t> ends;  // empty if nothing overlaps
  Nanoseconds step = 0;
  Nanoseconds cost = 0;
};

/// The performance model for one linear cost, and the traced step as that model predicts it.
struct ModeledTrace {
  TimeModel model;
  BaselineStep baseline;

  ModeledTrace(const Profile& profile, const TracedPlan& plan)
      : model(profile),
        baseline{plan.step,
                 plan.ends.empty()
                     ? model.forward() + model.ready(model.tensor_count() - 1) + plan.cost
                     : predict_iteration(model, plan.ends),
                 plan.cost} {}
};

/// Overlap gains most at a short latency and merging at a long one, so the least gain can lie
/// between the extremes.
std::optional<GainsByLatency> gain_range_of(const Profile& profile, const TracedPlan& plan,
                                            const TransferFit& fit) {
  const LinearCost slowest = fit.with_max_latency.value();
  GainsByLatency range{plan.cost, 0};
  for (const double part : {0.0, 0.03, 0.1, 0.25, 0.5, 1.0}) {
    const LinearCost line{part * slowest.a_ns,
                          std::lerp(fit.line.b_ns_per_byte, slowest.b_ns_per_byte, part)};
    const ModeledTrace traced(with_line(profile, line), plan);
    Nanoseconds gain = 0;
    for (const Candidate& candidate : predicted_candidates(traced.model, "none", {}))
      gain = std::max(gain, traced.baseline.gain(candidate.step_ns));
    range = {std::min(range.least, gain), std::max(range.most, gain)};
  }
  return range.most >= kMinGain * plan.step ? std::optional(range) : std::nullopt;
}

/// If the latency is unknown, a plan counts with the smaller of its gains at both extremes. The
/// gain must also survive the scatter, because on a saturated link a small error of the fit
/// outweighs a small gain.
void propose_buckets(const TracedPlan& plan, TracePrediction& prediction) {
  const Profile& profile = *prediction.profile;
  std::vector<ModeledTrace> models{{profile, plan}};
  if (const auto& line = prediction.fit->with_max_latency) {
    models.emplace_back(with_line(profile, *line), plan);
  }
  const auto [a, b] = prediction.fit->line;
  const double slower = 1 + prediction.fit->scatter;
  const TimeModel pessimistic(with_line(profile, {slower * a, slower * b}));
  const BaselineStep& baseline = models.front().baseline;
  prediction.gain = 0;
  std::vector<Candidate> candidates{{DdpSetting{}, plan.step}};
  const DdpSetting traced{plan.ends.empty() ? std::vector<Bytes>{}
                                            : shortest_caps(pessimistic, plan.ends)};
  Training& training = prediction.training;
  training.current = traced;
  training.overlaps = !plan.ends.empty();
  for (const ModeledTrace& planned : models) {
    for (Candidate& candidate : predicted_candidates(planned.model, "none", traced)) {
      Nanoseconds gain = plan.cost;
      for (const ModeledTrace& evaluated : models) {
        gain = std::min(
            gain, evaluated.baseline.gain(predict_iteration(evaluated.model, candidate.ends)));
      }
      if (can_set(candidate.setting, training)) prediction.gain = std::max(*prediction.gain, gain);
      if (!baseline.worth(baseline.gain(predict_iteration(pessimistic, candidate.ends)))) continue;
      candidate.step_ns = plan.step - gain;
      candidates.push_back(std::move(candidate));
    }
  }
  const std::size_t best = choose(candidates, 0, training, {kMinGain}).lossless.value();
  prediction.plain_note = plain_pytorch_note(candidates, 0, best, training, {kMinGain});
  if (best == 0) return;
  prediction.setting = candidates[best];
  prediction.gain = plan.step - prediction.setting.step_ns;
  prediction.caps = caps_for_ddp(plan_from_ends("optimal", prediction.setting.ends), profile);
  prediction.bucket_count = prediction.setting.buckets;
}

/// Without overlap, the buckets that gain at every latency would give away most of the gain.
void predict_buckets(const TracedPlan& plan, TracePrediction& prediction) {
  const TransferFit& fit = *prediction.fit;
  if (!plan.ends.empty() || !fit.with_max_latency) propose_buckets(plan, prediction);
  if (prediction.bucket_count == 0 && fit.with_max_latency)
    prediction.gain_range = gain_range_of(*prediction.profile, plan, fit);
}

/// Returns the cost of a compressor's collectives by the bytes of the fp32 bucket. The all-to-all
/// and the all-gather of int8 together carry as much as a ring, but each has a latency.
LinearCost compressed_line(const std::string& compressor, const LinearCost& dense) {
  constexpr Bytes kBucket = Bytes{1} << 30;  // so large that no padding counts
  const WireFormat wire(compressor_spec(compressor), sizeof(float));
  const double rounds = wire.collective() == Collective::kAllToAll ? 2 : 1;
  const double sent = static_cast<double>(wire.wire_bytes(kBucket, 1)) / kBucket;
  return {rounds * dense.a_ns, sent * dense.b_ns_per_byte};
}

/// Returns the gain if the traced buckets cost `other` instead of `line`. It needs only the
/// buckets, so it is known even if the tensors are not.
Nanoseconds gain_of_line(const RankTrace& rank, const RunMetrics& metrics, bool serial,
                         const LinearCost& line, const LinearCost& other) {
  std::vector<const TracedStep*> steps;
  for (const TracedStep& step : rank.steps) steps.push_back(&step);
  const Profile profile = profile_of_steps(steps, &TracedStep::buckets, rank);
  std::vector<std::size_t> ends;
  Nanoseconds before = 0;
  Nanoseconds after = 0;
  for (const ProfileTensor& bucket : profile.tensors) {
    ends.push_back(ends.size() + 1);
    before += line.at(bucket.bytes);
    after += other.at(bucket.bytes);
  }
  // Where compute waits for the buckets, the cost shrinks as the transfers do.
  const Nanoseconds gain =
      serial ? std::min(before, metrics.cost) * (before > 0 ? 1 - after / before : 0)
             : ModeledTrace(with_line(profile, line), {ends, metrics.step, metrics.cost})
                   .baseline.gain(predict_iteration(TimeModel(with_line(profile, other)), ends));
  return std::max(gain, 0.0);
}

/// An unknown latency counts as 0. The other extreme would predict no gain at all for Gloo, whose
/// overlapping buckets give a single busy period.
void predict_compression(const RankTrace& rank, const RunMetrics& metrics,
                         TracePrediction& prediction) {
  const bool serial = prediction.blocking || rank.steps.back().several_passes;
  const auto gain_with = [&](const std::string& compressor, const LinearCost& line) {
    return gain_of_line(rank, metrics, serial, line, compressed_line(compressor, line));
  };
  const TransferFit& fit = *prediction.fit;
  if (!rank.steps.back().several_passes) prediction.bf16_bound = gain_with("fp16", fit.line);
  bool worth = false;
  for (const std::string compressor : {"fp16", "int8", "bf16"}) {
    const Nanoseconds gain = gain_with(compressor, fit.line);
    prediction.compression.push_back({compressor, gain});
    worth = worth || gain >= kMinGain * metrics.step;
  }
  if (!worth) prediction.compression.clear();
}

/// The line is one of the gradients' bytes, also where the job casts them before it sends them.
std::optional<TransferFit> fit_of_gradients(const TracedRun& run, const RunMetrics& metrics,
                                            const std::optional<ReducedAfterBackward>& after,
                                            const std::vector<CollectiveBandwidth>& bandwidths) {
  const auto same = std::ranges::find_if(bandwidths, [&](const CollectiveBandwidth& bandwidth) {
    if (!after) return bandwidth.buckets;
    return bandwidth.collective == nccl_tests_name(after->largest.name) &&
           (after->largest.group_size == 0 || bandwidth.ranks == after->largest.group_size);
  });
  TracedTransfers buckets;
  for (const BucketMetrics& bucket : metrics.of_reference().buckets)
    buckets.sizes.push_back(bucket.bytes);
  for (const MatchedStep& step : metrics.steps) buckets.steps.push_back(step.periods);
  std::optional<TransferFit> fit =
      fit_transfers(after ? after->transfers : buckets, run.has_all_ranks(),
                    same == bandwidths.end() ? std::nullopt : same->cluster_cost);
  if (fit && after) {
    fit->line.b_ns_per_byte *= after->sent_per_byte;
    if (fit->with_max_latency) fit->with_max_latency->b_ns_per_byte *= after->sent_per_byte;
  }
  return fit;
}

bool ddp_could_send(const TracedCollective& collective, const TracedRun& run) {
  return !collective.scatters() && !collective.unknown_peers &&
         (collective.group_size == 0 || collective.group_size == run.world_size);
}

}  // namespace

TracePrediction predict_for_trace(const TracedRun& run, const RunMetrics& metrics,
                                  const std::vector<CollectiveBandwidth>& bandwidths,
                                  const Training& training) {
  const RankTrace& rank = run.ranks[metrics.reference];
  TracePrediction prediction;
  prediction.training = training;
  const auto& after = prediction.after_backward = reduced_after_backward(rank);
  if (!after && !run.is_ddp()) return prediction;
  prediction.blocking =
      2 * std::ranges::count_if(rank.steps, &TracedStep::blocking) > std::ssize(rank.steps);
  prediction.suits_ddp = rank.names_ddp;
  if (after) {
    prediction.suits_ddp = ddp_could_send(after->largest, run) &&
                           (after->sent_per_byte == 0 || after->sent_per_byte == 1);
    if (after->sent_per_byte == 0 || run.unmatched) return prediction;
  } else if (prediction.blocking) {
    // Under DDP it is a hook that blocks, and no cap changes that.
    prediction.suits_ddp = !rank.names_ddp && ddp_could_send(rank.steps[0].buckets[0], run);
  }
  prediction.fit = fit_of_gradients(run, metrics, after, bandwidths);
  const std::vector<const TracedStep*> steps = steps_with_tensors(rank);
  // With find_unused_parameters, buckets are not filled in ready order.
  if (!steps.empty() && !rank.finds_unused) {
    prediction.profile = profile_of_steps(steps, &TracedStep::tensors, rank);
    if (after && static_cast<double>(after->largest.element_bytes) == 2 * after->sent_per_byte)
      prediction.profile->grad_dtype = DType::kBfloat16;
    const std::int64_t group = after ? after->largest.group_size : rank.group_size;
    const std::int64_t ranks = group > 0 ? group : run.world_size.value_or(0);
    if (ranks > 0 && ranks < 1'000'000) prediction.profile->ranks = static_cast<int>(ranks);
  }
  if (!prediction.fit) return prediction;
  const auto holds_floats = [](const BucketMetrics& bucket) { return bucket.bytes % 4 == 0; };
  // Without all ranks, the fitted transfers may be waiting, which no setting shortens.
  if (!after && run.has_all_ranks() && rank.element_bytes != 2 &&
      std::ranges::all_of(metrics.of_reference().buckets, holds_floats)) {
    predict_compression(rank, metrics, prediction);
  }
  if (prediction.profile) {
    prediction.profile = with_line(*prediction.profile, prediction.fit->line);
    TracedPlan plan{steps.front()->bucket_ends, metrics.step, after ? after->cost : metrics.cost};
    if (prediction.blocking) plan.ends.clear();
    if (run.has_all_ranks()) predict_buckets(plan, prediction);
  }
  // Other frameworks would not understand DDP's limits.
  if (!prediction.suits_ddp) prediction.caps.clear();
  // A profile would pass the cost of a cast or of a reduce-scatter off as an all-reduce's.
  if (after && !prediction.suits_ddp) prediction.profile.reset();
  return prediction;
}

}  // namespace mergewise
