// SPDX-License-Identifier: Apache-2.0
// Implements Replayer::prepare(), which lays a plan's buckets out in the buffers and creates their
// events.
#include "bench/runtime/replay/replayable.hpp"
#include "bench/runtime/replay/replayer.hpp"

#include <algorithm>

namespace mergewise {
namespace {

// FSDP sends its root in one collective, and gathers it before the first layer. The last part in
// ready order carries the others.
void join_root(PreparedPlan& plan) {
  std::vector<std::size_t> parts;
  for (std::size_t i = 0; i < plan.backward_buckets; ++i) {
    if (plan.buckets[i].planned.in_root) parts.push_back(i);
  }
  if (parts.empty()) return;
  plan.root = parts.back();
  const std::size_t last = plan.buckets.size() - 1;
  for (const std::size_t part : parts) {
    for (const std::size_t index : {part, last - part}) plan.buckets[index].carries.clear();
    plan.buckets[last - part].forward_step = 0;
  }
  for (const std::size_t part : parts) {
    plan.buckets[parts.back()].carries.push_back(part);
    plan.buckets[last - parts.back()].carries.push_back(last - part);
  }
}

}  // namespace

std::size_t PreparedPlan::carried_elements(std::size_t bucket) const {
  std::size_t count = 0;
  for (const std::size_t part : buckets[bucket].carries) count += buckets[part].count;
  return count;
}

// Every tensor may begin a bucket. Only uncompressed buckets are sent in two halves.
std::size_t Replayer::padded_elements() const {
  const std::size_t multiple =
      std::max(communicator_.aligned_elements(dtype_),
               compression_.blocks != nullptr || compression_.compressor != nullptr
                   ? 1
                   : communicator_.sharding_multiple(dtype_));
  return elements() + (offsets_.size() - 1) * (multiple - 1);
}

std::size_t Replayer::sent_elements(Collective collective, std::size_t count) const {
  const bool is_half = !compressor_ && collective != Collective::kAllReduce;
  return is_half ? padded_to(count, communicator_.sharding_multiple(dtype_)) : count;
}

// The messages lie in ready order, except that the parts of FSDP's root make one message at the
// end.
std::vector<std::size_t> Replayer::places_for(const MergePlan& plan) const {
  const bool apart = buffers_ == Buffers::kApart && !compressor_;
  std::vector<std::size_t> places(offsets_.size() - 1);
  std::size_t place = 0;
  const auto lay_out = [&](const std::vector<Group>& parts) {
    const std::size_t start = place = padded_to(place, communicator_.aligned_elements(dtype_));
    for (const Group& part : parts) {
      for (std::size_t tensor = part.begin; tensor < part.end; ++tensor) {
        if (apart) place = padded_to(place, communicator_.aligned_elements(dtype_));
        places[tensor] = place;
        place += offsets_[tensor + 1] - offsets_[tensor];
      }
    }
    if (!apart) place = start + sent_elements(parts.front().collective, place - start);
  };
  std::vector<Group> root;
  for (const std::size_t i : in_ready_order(plan, 0, backward_buckets_of(plan))) {
    if (plan.groups[i].in_root) {
      root.push_back(plan.groups[i]);
    } else {
      lay_out({plan.groups[i]});
    }
  }
  if (!root.empty()) lay_out(root);
  if (plan.groups.empty()) lay_out({Group{0, places.size(), Collective::kAllReduce, WhenReady{}}});
  return places;
}

PreparedPlan Replayer::prepare(const MergePlan& plan) const {
  const std::size_t tensors = offsets_.size() - 1;
  check(plan, tensors);
  check_replayable(plan, compressor_.get(), iteration_.accumulation);
  PreparedPlan prepared{plan.strategy, {},      backward_buckets_of(plan),
                        false,         tensors, places_for(plan)};
  for (const Group& bucket : plan.groups) {
    if (std::holds_alternative<NotBefore>(bucket.release)) prepared.holds = true;
    prepared.buckets.push_back({bucket,
                                offsets_[bucket.begin],
                                offsets_[bucket.end] - offsets_[bucket.begin],
                                forward_step_of(bucket),
                                device_.create_event(EventUse::kOrder),
                                device_.create_event(EventUse::kOrder),
                                device_.create_event(EventUse::kOrder),
                                tensors_before_sending(plan, bucket),
                                {prepared.buckets.size()}});
  }
  prepared.zero_waits = plan.zero_waits;
  if (plan.zero_waits) prepared.buckets.back().forward_step = 0;
  if (sending_micro_batches(prepared) > 1) {
    const auto largest =
        std::ranges::max_element(prepared.buckets.begin(), prepared.buckets.end() - 1, {},
                                 &PreparedPlan::PreparedBucket::count);
    prepared.early_gradients = communicator_.allocate(device_, bytes_of(largest->count));
  }
  // All-gathers arrive in the plan's order, so a forward step that needs one also waits for the
  // earlier ones.
  for (std::size_t i = plan.groups.size(); i-- > prepared.backward_buckets + 1;) {
    auto& before = prepared.buckets[i - 1].forward_step;
    before = std::min(before, prepared.buckets[i].forward_step);
  }
  join_root(prepared);
  prepared.ready_order = in_ready_order(plan, 0, prepared.backward_buckets);
  if (norm_index(plan)) prepared.norm = device_.allocate(kNormBytes);
  for (std::size_t i = 0; i < plan.groups.size(); ++i) {
    const bool follows_norm = prepared.norm && i < prepared.backward_buckets &&
                              plan.groups[i].collective == Collective::kAllReduce;
    if (follows_norm || is_before_forward(plan.groups[i])) prepared.forward_order.push_back(i);
  }
  std::ranges::stable_sort(prepared.forward_order, {},
                           [&](std::size_t i) { return prepared.buckets[i].forward_step; });
  if (compressor_) prepared.messages = compressor_->prepare(plan, prepared.places);
  if (const DType gathered = gathered_dtype(plan, dtype_).value_or(dtype_); gathered != dtype_)
    prepared.weights = prepare_weights(prepared, gathered);
  return prepared;
}

WeightMessages Replayer::prepare_weights(const PreparedPlan& plan, DType dtype) const {
  std::vector<std::vector<std::size_t>> counts(plan.buckets.size());
  for (std::size_t i = plan.backward_buckets; i < plan.buckets.size(); ++i) {
    if (buffers_ != Buffers::kApart) {
      counts[i] = {plan.carried_elements(i)};
      continue;
    }
    for (const std::size_t part : plan.buckets[i].carries) {
      const Group& planned = plan.buckets[part].planned;
      for (std::size_t tensor = planned.begin; tensor < planned.end; ++tensor)
        counts[i].push_back(offsets_[tensor + 1] - offsets_[tensor]);
    }
  }
  return weights_->prepare(dtype, counts);
}

// Returns the first forward step that uses any of the bucket's tensors.
std::size_t Replayer::forward_step_of(const Group& bucket) const {
  if (iteration_.forward_step.empty() || is_norm(bucket)) return 0;
  const auto begin = iteration_.forward_step.begin();
  return *std::min_element(begin + static_cast<std::ptrdiff_t>(bucket.begin),
                           begin + static_cast<std::ptrdiff_t>(bucket.end));
}

PreparedPlan Replayer::prepare_compute_alone() const {
  return {"compute alone", {}, 0, false, offsets_.size() - 1, places_for({})};
}

}  // namespace mergewise
