// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/torch_trace/diagnosis/trace_prediction.hpp"

#include "bench/analysis/advice/predicted_candidates.hpp"
#include "bench/analysis/diagnose/baseline_step.hpp"
#include "bench/analysis/framework_export/export_ddp.hpp"
#include "bench/core/median.hpp"
#include "bench/cost/wire.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/plan/timeline.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

namespace mergewise {
namespace {

/// The typical duration of a busy period. `weight` is the number of steps in which it occurred.
struct TransferPoint {
  double count = 0;
  double bytes = 0;
  Nanoseconds duration = 0;
  double weight = 0;
};

/// If ranks are missing, a duration can include waiting, so the minimum replaces the median.
std::vector<TransferPoint> transfer_points(const RunMetrics& metrics, bool all_ranks) {
  std::map<std::tuple<std::size_t, std::size_t, Bytes>, std::vector<Nanoseconds>> durations;
  for (const MatchedStep& step : metrics.steps) {
    for (const BusyPeriod& period : step.periods) {
      durations[{period.first, period.count, period.bytes}].push_back(period.duration);
    }
  }
  std::vector<TransferPoint> points;
  for (const auto& [period, times] : durations) {
    points.push_back({static_cast<double>(std::get<1>(period)),
                      static_cast<double>(std::get<2>(period)),
                      all_ranks ? median(times) : *std::min_element(times.begin(), times.end()),
                      static_cast<double>(times.size())});
  }
  return points;
}

/// The sums for a least-squares fit of duration = a * count + b * bytes.
struct TransferSums {
  double cc = 0, cb = 0, bb = 0, cd = 0, bd = 0;

  explicit TransferSums(const std::vector<TransferPoint>& points) {
    for (const TransferPoint& point : points) {
      cc += point.weight * point.count * point.count;
      cb += point.weight * point.count * point.bytes;
      bb += point.weight * point.bytes * point.bytes;
      cd += point.weight * point.count * point.duration;
      bd += point.weight * point.bytes * point.duration;
    }
  }
  [[nodiscard]] LinearCost with_latency(Nanoseconds a) const {
    return {a, std::max((bd - a * cb) / bb, 0.0)};
  }
  /// Needs two sizes. Neither a nor b is negative.
  [[nodiscard]] LinearCost best() const {
    const double determinant = cc * bb - cb * cb;
    if (cc * bd < cb * cd) return {cd / cc, 0};
    return with_latency(std::max((cd * bb - bd * cb) / determinant, 0.0));
  }
};

double scatter_around(const LinearCost& line, const RunMetrics& metrics) {
  std::vector<double> shares;
  for (const MatchedStep& step : metrics.steps) {
    Nanoseconds off = 0;
    Nanoseconds all = 0;
    for (const BusyPeriod& period : step.periods) {
      const auto more = static_cast<double>(period.count - 1);
      off += std::abs(line.at(period.bytes) + more * line.a_ns - period.duration);
      all += period.duration;
    }
    shares.push_back(all > 0 ? off / all : 0);
  }
  return median(shares);
}

std::optional<TransferFit> fit_transfers(const RunMetrics& metrics, bool all_ranks) {
  std::set<long> sizes;  // logarithmic size classes, about 10 % apart
  for (const BucketMetrics& bucket : metrics.of_reference().buckets) {
    if (bucket.bytes == 0) return std::nullopt;
    sizes.insert(std::lround(10 * std::log(static_cast<double>(bucket.bytes))));
  }
  const std::vector<TransferPoint> points = transfer_points(metrics, all_ranks);
  TransferPoint maxima;
  double smallest = points.front().bytes;
  double largest = 0;
  Nanoseconds shortest = points.front().duration;
  for (const TransferPoint& point : points) {
    maxima.bytes = std::max(maxima.bytes, point.bytes);
    maxima.duration = std::max(maxima.duration, point.duration);
    smallest = std::min(smallest, point.bytes / point.count);
    largest = std::max(largest, point.bytes / point.count);
    shortest = std::min(shortest, point.duration / point.count);
  }
  const TransferSums sums(points);
  if (largest > 1.5 * smallest && sums.best().b_ns_per_byte * maxima.bytes < maxima.duration / 2) {
    return std::nullopt;
  }
  TransferFit fit{sums.best(), std::nullopt};
  if (sizes.size() < 3 || largest < 4 * smallest) {
    fit = {sums.with_latency(0), sums.with_latency(shortest)};
  }
  fit.scatter = scatter_around(fit.line, metrics);
  return fit;
}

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
                         std::vector<Ready> TracedStep::*list, const RankTrace& rank) {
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
    if (steps.empty() || step->bucket_ends == steps.front()->bucket_ends) steps.push_back(&*step);
  }
  if (2 * steps.size() < rank.steps.size()) steps.clear();
  return steps;
}

Profile with_line(Profile profile, const LinearCost& line) {
  profile.all_reduce.emplace().beside_compute = line;
  return profile;
}

/// The performance model for one linear cost, and the traced step as that model predicts it.
struct ModeledTrace {
  TimeModel model;
  BaselineStep baseline;

  ModeledTrace(const Profile& profile, const std::vector<std::size_t>& ends,
               const RunMetrics& metrics)
      : model(profile), baseline{metrics.step, predict_iteration(model, ends), metrics.cost} {}
};

/// If the latency is unknown, a plan counts with the smaller of its gains at both extremes. The
/// gain must also survive the scatter, because on a saturated link a small error of the fit
/// outweighs a small gain.
void propose_buckets(const std::vector<std::size_t>& traced_ends, const RunMetrics& metrics,
                     TracePrediction& prediction) {
  const Profile& profile = *prediction.profile;
  std::vector<ModeledTrace> models{{profile, traced_ends, metrics}};
  if (const auto& line = prediction.fit->with_max_latency) {
    models.emplace_back(with_line(profile, *line), traced_ends, metrics);
  }
  const auto [a, b] = prediction.fit->line;
  const double slower = 1 + prediction.fit->scatter;
  const TimeModel pessimistic(with_line(profile, {slower * a, slower * b}));
  const BaselineStep& baseline = models.front().baseline;
  prediction.gain = 0;
  std::vector<Candidate> candidates{{"the traced buckets", "none", metrics.step}};
  const DdpSetting traced{shortest_caps(pessimistic, traced_ends)};
  for (const ModeledTrace& planned : models) {
    for (Candidate& one : predicted_candidates(planned.model, "none", traced)) {
      Nanoseconds gain = metrics.cost;
      for (const ModeledTrace& evaluated : models) {
        gain =
            std::min(gain, evaluated.baseline.gain(predict_iteration(evaluated.model, one.ends)));
      }
      prediction.gain = std::max(*prediction.gain, gain);
      if (!baseline.worth(baseline.gain(predict_iteration(pessimistic, one.ends)))) continue;
      one.step_ns = metrics.step - gain;
      candidates.push_back(std::move(one));
    }
  }
  const std::size_t best = choose(candidates, 0, {kMinGain}).lossless.value();
  if (best == 0) return;
  prediction.setting = candidates[best];
  prediction.gain = metrics.step - prediction.setting.step_ns;
  prediction.caps = caps_for_ddp(plan_from_ends("optimal", prediction.setting.ends), profile);
  prediction.bucket_count = prediction.setting.buckets;
}

/// Returns the cost of a compressor's collectives by the bytes of the fp32 bucket. The all-to-all
/// and the all-gather of int8 and int4 together carry as much as a ring, but each has a latency.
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
             : ModeledTrace(with_line(profile, line), ends, metrics)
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
  for (const std::string compressor : {"fp16", "int8", "int4"}) {
    const Nanoseconds gain = gain_with(compressor, fit.line);
    prediction.compression.push_back({compressor, gain});
    worth = worth || gain >= kMinGain * metrics.step;
  }
  if (!worth) prediction.compression.clear();
}

}  // namespace

TracePrediction predict_for_trace(const TracedRun& run, const RunMetrics& metrics) {
  const RankTrace& rank = run.ranks[metrics.reference];
  TracePrediction prediction;
  prediction.blocking =
      2 * std::ranges::count_if(rank.steps, &TracedStep::blocking) > std::ssize(rank.steps);
  prediction.fit = fit_transfers(metrics, run.has_all_ranks());
  const std::vector<const TracedStep*> steps = steps_with_tensors(rank);
  // With find_unused_parameters, buckets are not filled in ready order.
  if (!steps.empty() && !rank.finds_unused) {
    prediction.profile = profile_of_steps(steps, &TracedStep::tensors, rank);
    const std::int64_t ranks = rank.group_size > 0 ? rank.group_size : run.world_size.value_or(0);
    if (ranks > 0 && ranks < 1'000'000) prediction.profile->ranks = static_cast<int>(ranks);
  }
  if (!prediction.fit) return prediction;
  const auto holds_floats = [](const BucketMetrics& bucket) { return bucket.bytes % 4 == 0; };
  // Without all ranks, the fitted transfers may be waiting, which no setting shortens.
  if (run.has_all_ranks() && rank.element_bytes != 2 &&
      std::ranges::all_of(metrics.of_reference().buckets, holds_floats)) {
    predict_compression(rank, metrics, prediction);
  }
  if (prediction.profile) {
    prediction.profile = with_line(*prediction.profile, prediction.fit->line);
    if (run.has_all_ranks() && !prediction.blocking)
      propose_buckets(steps.front()->bucket_ends, metrics, prediction);
  }
  // Other frameworks would not understand DDP's limits.
  if (!rank.names_ddp) prediction.caps.clear();
  return prediction;
}

}  // namespace mergewise
