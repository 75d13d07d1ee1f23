// SPDX-License-Identifier: Apache-2.0
// Simulates a backward pass, the communication that it starts, and the next forward pass, in which
// each layer waits for its buckets.
#include "bench/plan/next_forward.hpp"

#include "bench/core/error.hpp"
#include "bench/plan/backward_schedule.hpp"
#include "bench/plan/messages.hpp"
#include "bench/plan/queueing.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

namespace mergewise {
namespace {

Message uncompressed_message(const TimeModel& model, const MergePlan& plan, const Group& group) {
  return {.collective = group.collective,
          .bytes = buffer_bytes(model, plan, group),
          .ranks = model.ranks().value_or(1)};
}

// Simulating one period gives the steady state. The forward pass ends after every bucket has
// arrived, since each bucket carries tensors of some layer and each layer waits for its buckets.
// Both streams are therefore idle when the next backward pass starts, and every period is like this
// one.
class NextForward {
 public:
  NextForward(const TimeModel& model, const MergePlan& plan, const SpanSink& sink)
      : model_(model),
        plan_(plan),
        sink_(sink),
        norm_(norm_index(plan)),
        backward_start_(model.accumulating()),
        compute_end_(backward_start_),
        ready_(plan.groups.size(), backward_start_),
        arrived_(plan.groups.size()),
        forward_begin_(plan.groups.size()) {
    require_costs_of_sends(model, plan);
  }

  Nanoseconds run() {
    if (model_.bucket_queueing() > 0 || model_.has_idle_costs())
      layers_.emplace(model_, plan_, awaited());
    backward();
    if (plan_.chunking) {
      arrived_ = send_chunks(model_, plan_, ready_, sink_);
      to_send_ = plan_.groups.size();
    }
    if (norm_) wait_for(*norm_);
    forward();
    return compute_end_;
  }

 private:
  /// Returns the indices of the buckets that use this bucket's collective, in ready order. With a
  /// norm, it returns those before the norm.
  [[nodiscard]] std::vector<std::size_t> phase_of(std::size_t index) const {
    if (norm_) return in_ready_order(plan_, 0, *norm_);
    const std::vector<Group>& groups = plan_.groups;
    std::size_t first = index;
    std::size_t last = index + 1;
    const auto same = [&](std::size_t other) {
      return groups[other].collective == groups[index].collective;
    };
    while (first > 0 && same(first - 1)) --first;
    while (last < groups.size() && same(last)) ++last;
    return in_ready_order(plan_, first, last);
  }

  /// Simulates the backward pass and the packing of the first phase's buckets.
  void backward() {
    const std::vector<std::size_t> phase = phase_of(0);
    BackwardSchedule schedule(model_, backward_start_);
    std::size_t sendable = 0;  // All buckets before this one are ready.
    for (const std::size_t index : phase) {
      ready_[index] = compute_end_ = schedule.add(plan_.groups[index], index, contention_, sink_);
      if (plan_.chunking) {
        occupy_with_chunks(index);
        continue;
      }
      while (sendable < phase.size() && plan_.groups[sendable].end <= plan_.groups[index].end)
        ++sendable;
      send_released(sendable);
    }
  }

  /// The link never idles while a chunk waits, so their order does not change when it is busy.
  void occupy_with_chunks(std::size_t index) {
    const Group& group = plan_.groups[index];
    const Bytes bytes = model_.bytes(group.begin, group.end);
    const Bytes partition = plan_.chunking.value().partition;
    const Bytes whole = bytes / partition;
    const Nanoseconds start = std::max(sent_, ready_[index]);
    sent_ = start +
            static_cast<double>(whole) * model_.collective_time(group.collective, partition) +
            model_.collective_time(group.collective, bytes % partition) +
            (bytes > 0 ? model_.bucket_latency() *
                             static_cast<double>(whole + (bytes % partition > 0 ? 1 : 0))
                       : 0);
    occupy(index, start);
  }

  /// Sends the buckets before `end` that wait for no forward work, since they slow down the compute
  /// that follows. Without a slowdown, it is enough to send a bucket when a layer needs it.
  void send_released(std::size_t end) {
    for (; model_.slowdown() > 0 && to_send_ < end; ++to_send_) {
      const auto* waits = std::get_if<BeforeForward>(&plan_.groups[to_send_].release);
      if (waits != nullptr && waits->issued_with && !forward_begin_[*waits->issued_with]) return;
      send(to_send_);
    }
  }

  /// Returns the last collective of each bucket, in forward order.
  [[nodiscard]] std::vector<std::size_t> awaited() const {
    std::vector<std::size_t> needed = phase_of(plan_.groups.size() - 1);
    std::ranges::reverse(needed);
    std::size_t gather = norm_.value_or(0);
    for (std::size_t& index : needed) {
      if (norm_ && plan_.groups[index].collective == Collective::kReduceScatter) index = ++gather;
    }
    return needed;
  }

  /// Simulates the forward pass. It visits the layers in the reverse of ready order.
  void forward() {
    const std::vector<std::size_t> needed = awaited();
    const std::vector<std::size_t>& layer_ends = model_.layer_ends();
    std::size_t waited = 0;  // buckets of this phase that layers have waited for
    const auto waits = [&](std::size_t layer) {
      const std::size_t begin = layer == 0 ? 0 : layer_ends[layer - 1];
      return waited < needed.size() && plan_.groups[needed[waited]].end > begin;
    };
    std::size_t tensor = model_.tensor_count();
    for (std::size_t layer = layer_ends.size(); layer > 0;) {
      for (; waits(layer - 1); ++waited) receive(needed[waited]);
      const Nanoseconds begin = compute_end_;
      do {  // this layer and those behind it that wait for nothing else
        --layer;
        const std::size_t end = layer == 0 ? 0 : layer_ends[layer - 1];
        while (tensor > end) compute_end_ += model_.forward(--tensor);
      } while (layer > 0 && !waits(layer - 1));
      const Nanoseconds work = compute_end_ - begin;
      send_released(plan_.groups.size());
      if (model_.slowdown() > 0) compute_end_ = contention_.run(begin, work);
      sink_(Activity::kForward, needed[waited - 1], begin, compute_end_, work);
    }
  }

  /// Makes the compute stream wait until the bucket has arrived.
  void wait_for(std::size_t index) {
    for (; to_send_ <= index; ++to_send_) send(to_send_);
    send_released(plan_.groups.size());
    compute_end_ = std::max(compute_end_, arrived_[index]);
  }

  /// Waits for the bucket and unpacks it. The next bucket may be issued then, even if the same
  /// layer waits for that one too.
  void receive(std::size_t index) {
    wait_for(index);
    const Group& group = plan_.groups[index];
    const Nanoseconds begin = compute_end_;
    const Nanoseconds unpack = model_.after_send(group.begin, group.end);
    forward_begin_[index] = compute_end_ = contention_.run(begin, unpack);
    sink_(Activity::kUnpack, index, begin, compute_end_, unpack);
  }

  // Slows compute down from `start` until the communication stream is free.
  void occupy(std::size_t index, Nanoseconds start) {
    const Nanoseconds duration = sent_ - start;
    if (duration <= 0) return;
    Group group = plan_.groups[index];
    group.padding = 0;  // The delay of an all-reduce does not count it either.
    const auto bytes = static_cast<double>(buffer_bytes(model_, plan_, group));
    contention_.add(start, sent_,
                    group.collective == model_.collective()
                        ? model_.delay(group.begin, group.end, duration) / duration
                        : model_.sharded_slowdown(model_.slowdown(), bytes, duration));
  }

  /// Sends the bucket as soon as it may go and the communication stream is free.
  void send(std::size_t index) {
    const Nanoseconds start = std::max({sent_, ready_[index], released(index)});
    Nanoseconds duration = transfer_time(index);
    if (layers_) {
      const Nanoseconds work_left = layers_->work_left(start, std::span(arrived_).first(index));
      duration = time_beside(model_, duration, sharing_time(index), work_left);
    }
    arrived_[index] = sent_ = start + duration;
    occupy(index, start);
    sink_(Activity::kTransfer, index, start, sent_, duration);
  }

  [[nodiscard]] Nanoseconds released(std::size_t index) const {
    const Group& group = plan_.groups[index];
    const auto* before_forward = std::get_if<BeforeForward>(&group.release);
    if (before_forward == nullptr || !before_forward->issued_with) {
      return earliest_start(group, backward_start_);
    }
    const std::size_t other = *before_forward->issued_with;
    if (!forward_begin_[other]) {
      throw InputError(fmt::format(
          "bucket {} of the '{}' plan is issued with the forward work of bucket {}, which waits "
          "for it: expected a bucket that the forward pass needs before it",
          index, plan_.strategy, other));
    }
    return *forward_begin_[other];
  }

  [[nodiscard]] Nanoseconds transfer_time(std::size_t index) const {
    const Group& group = plan_.groups[index];
    return model_.wire().dense() ? uncompressed_time(model_, plan_, group)
                                 : model_.transfer(group.begin, group.end);
  }

  [[nodiscard]] Nanoseconds sharing_time(std::size_t index) const {
    const Group& group = plan_.groups[index];
    if (!model_.wire().dense()) return model_.bucket_sharing(group.begin, group.end);
    return model_.sharing(group.collective,
                          uncompressed_message(model_, plan_, group).input_bytes());
  }

  const TimeModel& model_;
  const MergePlan& plan_;
  const SpanSink& sink_;
  const std::optional<std::size_t> norm_;
  Contention contention_;
  std::optional<RunningLayers> layers_;  // only if they change a collective's time
  Nanoseconds backward_start_;
  Nanoseconds compute_end_;  // end of the compute stream so far
  Nanoseconds sent_ = 0;     // end of the communication stream so far
  std::size_t to_send_ = 0;  // the first bucket that is not sent yet
  std::vector<Nanoseconds> ready_;
  std::vector<Nanoseconds> arrived_;
  std::vector<std::optional<Nanoseconds>> forward_begin_;  // when each bucket was unpacked
};

}  // namespace

void require_costs_of_sends(const TimeModel& model, const MergePlan& plan) {
  const std::string who = fmt::format("the '{}' plan", plan.strategy);
  if (has_fixed_order(plan)) {
    model.require_one_round(who);
    model.require_transfer_cost(who);
    if (plan.groups.front().collective == model.collective()) return;
    throw UnsupportedError(
        fmt::format("{} sends its buckets by {}, but compressor '{}' needs {}: make the plan again",
                    who, name_of(plan.groups.front().collective), model.wire().compressor(),
                    name_of(model.collective())));
  }
  model.require_dense(who);
  for (const Group& group : plan.groups) {
    model.require_cost(group.collective, who);
    if (group.collective == Collective::kAllGather) static_cast<void>(model.require_ranks(who));
  }
}

Nanoseconds uncompressed_time(const TimeModel& model, const MergePlan& plan, const Group& group) {
  const Message message = uncompressed_message(model, plan, group);
  const bool has_latency = group.collective != Collective::kAllGather && message.bytes > 0;
  return model.collective_time(group.collective, message.input_bytes()) +
         (has_latency ? model.bucket_latency() : 0);
}

Nanoseconds walk_next_forward(const TimeModel& model, const MergePlan& plan, const SpanSink& sink) {
  if (plan.sharded) {
    throw UnsupportedError(fmt::format(
        "the '{}' plan is sharded, but lacks FSDP2's settings: make it again with strategy 'fsdp'",
        plan.strategy));
  }
  return NextForward(model, plan, sink).run();
}

}  // namespace mergewise
