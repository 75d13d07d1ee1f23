// SPDX-License-Identifier: Apache-2.0
// The waits are those of torch/distributed/fsdp/_fully_shard. tests/torch/test_sharded.py compares
// them with that code.
#include "bench/plan/fsdp_schedule.hpp"

#include "bench/core/error.hpp"
#include "bench/core/obstacle.hpp"
#include "bench/plan/contention.hpp"
#include "bench/plan/micro_batches.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

namespace mergewise {
namespace {

// The parameters that FSDP gathers and reduces together.
struct FsdpUnit {
  std::size_t bucket = 0;
  std::int64_t elements = 0;  // with padding
  Nanoseconds pack = 0;
  Bytes frozen = 0;  // These are gathered, but not reduced.
};

// A collective of a unit. The all-gathers of the two passes are told apart.
struct FsdpCall {
  const FsdpUnit* unit;
  Collective collective;
  bool in_backward;
  Bytes bytes;
  Nanoseconds duration;
};

struct MicroBatchResult {
  FsdpStep step;
  std::vector<FsdpCall> calls;  // in the order of issue, and only with the spans
};

struct BucketWork {
  Nanoseconds forward = 0;
  Nanoseconds backward = 0;
  Nanoseconds recompute = 0;
  std::optional<FsdpUnit> block{};  // It is empty if the root has the bucket's parameters.
  std::size_t bucket = 0;
  bool has_backward = true;
};

struct FsdpJob {
  const TimeModel& model;
  const Sharding& sharding;
  const MeshCosts* mesh;              // It is null without replicas.
  std::vector<BucketWork> buckets{};  // in ready order
  FsdpUnit root{};
  std::size_t groups = 0;  // of the plan
};

// A segment without gradients has no bucket, so timelines show it with the next one.
void divide_into_segments(FsdpJob& job) {
  const TimeModel& model = job.model;
  const std::vector<BucketWork> buckets = std::exchange(job.buckets, {});
  Nanoseconds backward = model.ready(model.tensor_count() - 1);
  for (std::size_t tensor = 0; tensor < model.tensor_count(); ++tensor)
    backward -= model.repeated(tensor);
  std::size_t next = 0;
  for (const ModelSegment& segment : model.segments()) {
    BucketWork work{.bucket = std::min(next, buckets.size() - 1)};
    if (segment.tensors > 0) {
      work = buckets[next++];
    } else if (!segment.block.empty()) {
      work.block = FsdpUnit{.bucket = work.bucket};
    }
    work.forward = segment.forward * model.forward();
    work.recompute = segment.recompute * model.forward();
    work.backward = segment.backward * backward;
    work.has_backward = segment.backward > 0 || (segment.tensors > 0 && work.has_backward);
    (work.block ? *work.block : job.root).frozen += segment.frozen_bytes(job.sharding.param_dtype);
    job.buckets.push_back(work);
  }
}

FsdpJob fsdp_job(const TimeModel& model, const MergePlan& plan) {
  const Sharding& sharding = plan.sharding.value();
  require_costs(model, sharding);
  FsdpJob job{model, sharding, sharding.replicas > 1 ? model.mesh(sharding.shard_ranks) : nullptr};
  for (std::size_t index = 0; index < plan.groups.size() / 2; ++index) {
    const Group& group = plan.groups[index];
    BucketWork& work = job.buckets.emplace_back();
    work.has_backward = false;
    Bytes unused = 0;  // with padding
    for (std::size_t tensor = group.begin; tensor < group.end; ++tensor) {
      if (model.is_unused(tensor)) {
        unused +=
            model.bytes(tensor) + model.shard_padding(tensor, tensor + 1, sharding.shard_ranks);
      } else {
        work.has_backward = true;
      }
      work.forward += model.forward(tensor);
      work.recompute += model.recompute(tensor);
      work.backward += model.backward(tensor) - model.repeated(tensor);
    }
    FsdpUnit& unit = group.in_root ? job.root : work.block.emplace();
    work.bucket = unit.bucket = index;
    unit.elements += (model.bytes(group.begin, group.end) + group.padding - unused) /
                     model.wire().element_bytes();
    unit.frozen += unused / model.wire().element_bytes() * size_of(sharding.param_dtype);
    unit.pack += model.pack(group.begin, group.end);
  }
  job.groups = plan.groups.size();
  if (model.segments().empty() || sharding.unit_bytes > 0) return job;
  if (job.buckets.size() != model.block_ends().size()) {
    throw UnsupportedError(fmt::format(
        "the plan has {} units, expected the {} of '{}': make it again with strategy 'fsdp'",
        job.buckets.size(), model.block_ends().size(), model.name()));
  }
  divide_into_segments(job);
  return job;
}

// All streams are idle between two micro-batches, because the end of a backward pass waits for
// the reductions. So each micro-batch is simulated by itself, from time 0.
// In the backward pass, each block prefetches the next one, and waits for a free buffer before it
// starts its reduce-scatter. The root stays gathered, and is reduced last. Copies
// take no time unless the profile has their costs. `pack` then precedes each reduce-scatter.
class MicroBatch {
 public:
  MicroBatch(const FsdpJob& job, int index, bool with_spans)
      : job_(job),
        sharding_(job.sharding),
        is_first_(index == 0),
        is_last_(index + 1 == job.model.micro_batches()),
        with_spans_(with_spans) {}

  MicroBatchResult run() && {
    forward();
    in_backward_ = true;
    backward();
    step_.timeline.iteration_ns = std::max({now_, scattered_, all_reduced_});
    step_.timeline.slowdown_ns = contention_.lost();
    return {std::move(step_), std::move(calls_)};
  }

 private:
  // FSDP keeps two all-gather buffers, so a unit's all-gather may start once the unit before the
  // previous one has been copied out of its buffer. An explicit prefetch gets a buffer of its own.
  void forward() {
    Nanoseconds copied_out = 0;
    const bool gathers = is_first_ || sharding_.reshard_after_backward;
    const std::vector<Nanoseconds> prefetched =
        gathers && sharding_.prefetches_all ? gather_all_units() : std::vector<Nanoseconds>();
    std::size_t unsharded = 0;
    const auto unshard = [&](const FsdpUnit& unit) {
      if (!gathers) return;
      const Nanoseconds gathered = prefetched.empty() ? all_gather(unit) : prefetched[unsharded++];
      now_ = std::max(now_, gathered);
      may_gather_ = std::exchange(copied_out, now_);
    };
    unshard(job_.root);
    for (std::size_t index = job_.buckets.size(); index-- > 0;) {
      const BucketWork& work = job_.buckets[index];
      if (work.block) unshard(*work.block);
      compute(Activity::kForward, gather_index(work.bucket), work.forward);
    }
    may_gather_ = copied_out;
  }

  // Returns the arrivals of the root and then of the blocks, in forward order.
  std::vector<Nanoseconds> gather_all_units() {
    std::vector<Nanoseconds> arrivals{all_gather(job_.root)};
    for (auto work = job_.buckets.rbegin(); work != job_.buckets.rend(); ++work) {
      if (work->block) arrivals.push_back(all_gather(*work->block));
    }
    return arrivals;
  }

  void backward() {
    Nanoseconds gathered = prefetch_from(0);
    for (std::size_t index = 0; index < job_.buckets.size(); ++index) {
      const BucketWork& work = job_.buckets[index];
      if (work.block && work.has_backward) {
        may_gather_ = now_ = std::max(now_, gathered);
        gathered = prefetch_from(index + 1);
        if (sharding_.checkpointing)
          compute(Activity::kForward, gather_index(work.bucket), work.recompute);
      }
      compute(Activity::kBackward, work.bucket, work.backward);
      // The first layer's input has no gradient, so only the root's final callback reduces it.
      // That callback first reduces the root, and waits for it.
      if (index + 1 == job_.buckets.size() && job_.root.elements > 0) {
        reduce(job_.root);
        now_ = std::max(now_, all_reduced_);
      }
      if (work.block) reduce(*work.block);
    }
  }

  // Returns when the parameters of the next block have arrived for its backward pass.
  Nanoseconds prefetch_from(std::size_t index) {
    for (; sharding_.reshard_after_forward && index < job_.buckets.size(); ++index) {
      const BucketWork& work = job_.buckets[index];
      if (work.block && work.has_backward) return all_gather(*work.block);
    }
    return 0;
  }

  Nanoseconds all_gather(const FsdpUnit& unit) {
    return send(Collective::kAllGather, unit,
                unit.elements * size_of(sharding_.param_dtype) + unit.frozen, may_gather_);
  }

  void reduce(const FsdpUnit& unit) {
    if (unit.elements == 0 || (!is_last_ && sharding_.gradient_sync == GradientSync::kLast)) return;
    if (const auto buffers = sharding_.reduce_scatter_buffers;
        buffers && std::ssize(scatters_) >= *buffers)
      now_ = std::max(now_, scatters_.end()[-*buffers]);
    compute(Activity::kPack, unit.bucket, unit.pack);
    scattered_ = send(Collective::kReduceScatter, unit,
                      unit.elements * size_of(sharding_.reduce_dtype), now_);
    scatters_.push_back(scattered_);
    if (job_.mesh != nullptr && (is_last_ || sharding_.gradient_sync == GradientSync::kAlways)) {
      all_reduce(unit);
    }
  }

  // Runs a collective within the replica after all earlier ones, and returns its end.
  Nanoseconds send(Collective collective, const FsdpUnit& unit, Bytes bytes, Nanoseconds earliest) {
    if (sharding_.shard_ranks == 1 || bytes == 0) return earliest;
    const bool gathers = collective == Collective::kAllGather;
    const Bytes input = gathers ? bytes / sharding_.shard_ranks : bytes;
    const Nanoseconds duration =
        job_.mesh == nullptr ? job_.model.collective_time(collective, input)
                             : (gathers ? job_.mesh->all_gather : job_.mesh->reduce_scatter)(input);
    count(unit, collective, bytes, duration);
    const std::size_t index = gathers ? gather_index(unit.bucket) : unit.bucket;
    const Nanoseconds begin = std::max(link_free_, earliest);
    link_free_ = record(Lane::kCommunication, Activity::kTransfer, index, begin, begin + duration);
    double slowdown = job_.model.slowdown();
    if (job_.mesh != nullptr) slowdown = job_.mesh->slowdown.value_or(slowdown);
    slowdown = job_.model.sharded_slowdown(slowdown, static_cast<double>(bytes), duration);
    contention_.add(begin, link_free_, slowdown);
    if (slowdown > 0 && begin < now_) slow_down_since(begin);
    return link_free_;
  }

  // A prefetch overlaps with compute that is already scheduled. The last span takes its delay.
  void slow_down_since(Nanoseconds begin) {
    now_ = std::max(now_, contention_.run(begin, now_ - begin));
    std::vector<Span>& spans = step_.timeline.spans;
    const auto last = std::ranges::find(spans.rbegin(), spans.rend(), Lane::kCompute, &Span::lane);
    if (last != spans.rend()) last->end = now_;
  }

  void all_reduce(const FsdpUnit& unit) {
    const MeshCosts& mesh = *job_.mesh;
    const std::int64_t shard = unit.elements / sharding_.shard_ranks;
    const Bytes bytes = shard * size_of(sharding_.reduce_dtype);
    const Nanoseconds duration =
        sharding_.compressor == "none"
            ? mesh.all_reduce(bytes)
            : mesh.quantized.at(sharding_.compressor)(shard * job_.model.wire().element_bytes());
    count(unit, Collective::kAllReduce, bytes, duration);
    const Nanoseconds begin = std::max(all_reduced_, scattered_);
    all_reduced_ =
        record(Lane::kReplicas, Activity::kTransfer, unit.bucket, begin, begin + duration);
    // All shards of the unit cross the network at once, in a reduce-scatter and an all-gather.
    const double element = sharding_.compressor == "none"
                               ? static_cast<double>(size_of(sharding_.reduce_dtype))
                               : job_.model.wire().spec().bits / 8.0;
    const double moved = static_cast<double>(unit.elements) * element *
                         bus_factor(Collective::kAllReduce, sharding_.replicas);
    contention_.add(begin, all_reduced_,
                    job_.model.sharded_slowdown(job_.model.slowdown(), moved, duration),
                    Lane::kReplicas);
    link_free_ += mesh.shared_link * duration;
  }

  void compute(Activity activity, std::size_t index, Nanoseconds duration) {
    step_.timeline.compute_ns += duration;
    now_ = record(Lane::kCompute, activity, index, now_, contention_.run(now_, duration));
  }

  void count(const FsdpUnit& unit, Collective collective, Bytes bytes, Nanoseconds duration) {
    if (with_spans_) calls_.push_back({&unit, collective, in_backward_, bytes, duration});
    Traffic& traffic = step_.traffic[collective];
    ++traffic.calls;
    traffic.bytes += static_cast<double>(bytes);
    step_.timeline.comm_busy_ns += duration;
  }

  Nanoseconds record(Lane lane, Activity activity, std::size_t index, Nanoseconds begin,
                     Nanoseconds end) {
    if (with_spans_ && end > begin)
      step_.timeline.spans.push_back({lane, activity, index, begin, end});
    return end;
  }

  [[nodiscard]] std::size_t gather_index(std::size_t bucket) const {
    return job_.groups - 1 - bucket;
  }

  const FsdpJob& job_;
  const Sharding& sharding_;
  bool is_first_;
  bool is_last_;
  bool with_spans_;
  bool in_backward_ = false;
  FsdpStep step_;
  std::vector<FsdpCall> calls_;
  std::vector<Nanoseconds> scatters_;  // the ends of all reduce-scatters so far
  Contention contention_;
  Nanoseconds now_ = 0;          // the end of the compute stream so far
  Nanoseconds may_gather_ = 0;   // the earliest start of the next all-gather
  Nanoseconds link_free_ = 0;    // of the link within the replica
  Nanoseconds scattered_ = 0;    // the end of the latest reduce-scatter
  Nanoseconds all_reduced_ = 0;  // the end of the latest all-reduce
};

// Calls `visit(index, times)` for the first micro-batch, those in between, and the last.
template <typename Visit>
void for_each_kind_of_micro_batch(int count, const Visit& visit) {
  visit(0, 1);
  if (count > 2) visit(1, count - 2);
  if (count > 1) visit(count - 1, 1);
}

}  // namespace

void require_costs(const TimeModel& model, const Sharding& sharding) {
  if (sharding.unit_bytes > 0 && (sharding.checkpointing || model.has_frozen_weights())) {
    throw ObstacleError({model.name(),
                         fmt::format("has {}, which strategy 'fsdp' knows only by block",
                                     sharding.checkpointing ? "checkpoints" : "frozen weights"),
                         "leave its option unit_bytes out"});
  }
  if (sharding.replicas == 1) {
    model.require_dense("strategy 'fsdp' without replicas");
    model.require_cost(Collective::kReduceScatter, "strategy 'fsdp'");
    model.require_cost(Collective::kAllGather, "strategy 'fsdp'");
    return;
  }
  if (!model.wire().dense() && model.wire().spec().bits == 0) {
    throw UnsupportedError(fmt::format(
        "strategy 'fsdp' cannot compress with '{}' between its replicas: choose int8, int4 or none",
        sharding.compressor));
  }
  const MeshCosts* mesh = model.mesh(sharding.shard_ranks);
  if (mesh != nullptr &&
      (sharding.compressor == "none" || mesh->quantized.contains(sharding.compressor)))
    return;
  throw ObstacleError(
      {model.name(),
       fmt::format("has no costs of replicas with shard_ranks={} and compressor '{}'",
                   sharding.shard_ranks, sharding.compressor),
       "simulate it on a cluster, or add them to its `meshes`"});
}

JoinedLayers join_layers(const TimeModel& model, Bytes size) {
  const std::vector<std::size_t>& layers = model.layer_ends();
  JoinedLayers units{{model.tensor_count()}};
  for (std::size_t layer = layers.size() - 1; layer > 0; --layer) {
    const Bytes together = model.bytes(layer == 1 ? 0 : layers[layer - 2], units.ends.back());
    if (together <= size) continue;
    units.next_size = std::min(units.next_size.value_or(together), together);
    units.ends.push_back(layers[layer - 1]);
  }
  std::ranges::reverse(units.ends);
  return units;
}

FsdpStep predict_fsdp(const TimeModel& model, const MergePlan& plan, bool with_spans) {
  const FsdpJob job = fsdp_job(model, plan);
  FsdpStep step;
  Timeline& timeline = step.timeline;
  for_each_kind_of_micro_batch(model.micro_batches(), [&](int index, int times) {
    const FsdpStep micro_batch = MicroBatch(job, index, with_spans).run().step;
    append_micro_batch(timeline, micro_batch.timeline, times);
    for (const auto& [collective, traffic] : micro_batch.traffic) {
      step.traffic[collective].calls += times * traffic.calls;
      step.traffic[collective].bytes += times * traffic.bytes;
    }
  });
  count_waits_as_exposed(timeline);
  for (std::size_t index = 0; index < job.groups / 2; ++index) {
    const Nanoseconds begin = timeline.iteration_ns;
    const Nanoseconds update =
        model.unpack_and_update(plan.groups[index].begin, plan.groups[index].end);
    timeline.iteration_ns += update;
    timeline.compute_ns += update;
    if (with_spans && update > 0) {
      timeline.spans.push_back({Lane::kCompute, Activity::kUnpack, index, begin, begin + update});
    }
  }
  append_update(timeline, update_time(model, plan), with_spans);
  return step;
}

std::vector<UnitCollective> fsdp_collectives(const TimeModel& model, const MergePlan& plan) {
  const FsdpJob job = fsdp_job(model, plan);
  std::vector<std::size_t> of_root;
  for (std::size_t index = 0; index < job.groups / 2; ++index) {
    if (plan.groups[index].in_root) of_root.push_back(index);
  }
  std::vector<UnitCollective> all;
  std::map<std::tuple<const FsdpUnit*, Collective, bool>, std::size_t> places;
  for_each_kind_of_micro_batch(model.micro_batches(), [&](int index, int times) {
    for (const FsdpCall& call : MicroBatch(job, index, true).run().calls) {
      const auto [place, is_new] =
          places.try_emplace({call.unit, call.collective, call.in_backward}, all.size());
      if (is_new) {
        const bool is_root = call.unit == &job.root;
        const bool joins_replicas = call.collective == Collective::kAllReduce;
        Message message{.collective = call.collective,
                        .bytes = call.bytes,
                        .ranks = joins_replicas ? job.sharding.replicas : job.sharding.shard_ranks,
                        .calls = 0};
        if (is_root) message.groups = of_root;
        if (!is_root && call.unit->elements > 0) message.groups.push_back(call.unit->bucket);
        all.push_back(
            {.message = std::move(message), .is_root = is_root, .duration = call.duration});
      }
      all[place->second].message.calls += times;
    }
  });
  return all;
}

}  // namespace mergewise
