// SPDX-License-Identifier: Apache-2.0
// Implements Replayer::prepare(), which lays a plan's buckets out in the buffers and creates their
// events.
#include "bench/runtime/replay/replayable.hpp"
#include "bench/runtime/replay/replayer.hpp"

#include <algorithm>

namespace mergewise {

// Every tensor may begin a bucket. Only uncompressed buckets are sent in two halves.
std::size_t Replayer::padded_elements() const {
  const std::size_t multiple =
      std::max(communicator_.aligned_elements(dtype_),
               compression_.blocks != nullptr || compression_.compressor != nullptr
                   ? 1
                   : communicator_.sharding_multiple(dtype_));
  return elements() + (offsets_.size() - 1) * (multiple - 1);
}

std::size_t Replayer::sent_elements(const Group& bucket) const {
  const std::size_t count = offsets_[bucket.end] - offsets_[bucket.begin];
  const bool is_half = !compressor_ && bucket.collective != Collective::kAllReduce;
  return is_half ? padded_to(count, communicator_.sharding_multiple(dtype_)) : count;
}

std::vector<std::size_t> Replayer::places_for(const MergePlan& plan) const {
  std::vector<bool> begins_message(offsets_.size(), buffers_ == Buffers::kApart && !compressor_);
  std::vector<std::size_t> padding(offsets_.size());  // before each tensor
  for (const Group& bucket : plan.groups) {
    begins_message[bucket.begin] = true;
    if (bucket.collective == Collective::kReduceScatter && buffers_ != Buffers::kApart)
      padding[bucket.end] = sent_elements(bucket) - (offsets_[bucket.end] - offsets_[bucket.begin]);
  }
  std::vector<std::size_t> places;
  for (std::size_t tensor = 0, place = 0; tensor + 1 < offsets_.size(); ++tensor) {
    if (begins_message[tensor])
      place = padded_to(place + padding[tensor], communicator_.aligned_elements(dtype_));
    places.push_back(place);
    place += offsets_[tensor + 1] - offsets_[tensor];
  }
  return places;
}

PreparedPlan Replayer::prepare(const MergePlan& plan) const {
  const std::size_t tensors = offsets_.size() - 1;
  check(plan, tensors);
  check_replayable(plan, compressor_.get());
  PreparedPlan prepared{plan.strategy, {},      backward_buckets_of(plan),
                        false,         tensors, places_for(plan)};
  for (const Group& bucket : plan.groups) {
    if (std::holds_alternative<NotBefore>(bucket.release)) prepared.holds = true;
    prepared.buckets.push_back(
        {bucket, offsets_[bucket.begin], offsets_[bucket.end] - offsets_[bucket.begin],
         forward_step_of(bucket), device_.create_event(EventUse::kOrder),
         device_.create_event(EventUse::kOrder), device_.create_event(EventUse::kOrder)});
  }
  // All-gathers arrive in the plan's order, so a forward step that needs one also waits for the
  // earlier ones.
  for (std::size_t i = plan.groups.size(); i-- > prepared.backward_buckets + 1;) {
    auto& before = prepared.buckets[i - 1].forward_step;
    before = std::min(before, prepared.buckets[i].forward_step);
  }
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
  return prepared;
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
