// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/queueing.hpp"

#include <utility>

namespace mergewise {

RunningLayers::RunningLayers(const TimeModel& model, const MergePlan& plan,
                             std::vector<std::size_t> awaited)
    : model_(model),
      plan_(plan),
      awaited_(std::move(awaited)),
      norm_(norm_index(plan).value_or(0)),
      busy_until_(model.accumulating() + model.ready(model.tensor_count() - 1)) {
  for (const std::size_t index : awaited_)
    busy_until_ += model.before_send(plan.groups[index].begin, plan.groups[index].end);
}

// A collective that follows the one for which the layers wait begins before they do.
Nanoseconds RunningLayers::work_left(Nanoseconds start, std::span<const Nanoseconds> arrivals) {
  for (; received_ < awaited_.size(); ++received_) {
    const Group& bucket = plan_.groups[awaited_[received_]];
    const std::size_t needed = std::max(awaited_[received_], norm_);
    const bool has_arrived = needed < arrivals.size() && arrivals[needed] < start;
    if (!has_arrived) break;
    busy_until_ = std::max(busy_until_, arrivals[needed]);
    busy_until_ += model_.after_send(bucket.begin, bucket.end);
    for (std::size_t tensor = bucket.begin; tensor < bucket.end; ++tensor)
      busy_until_ += model_.forward(tensor);
  }
  return busy_until_ - start;
}

}  // namespace mergewise
