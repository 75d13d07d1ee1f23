// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/optimal_idle.hpp"

#include "bench/plan/timeline.hpp"
#include "bench/strategies/mergecomp_search.hpp"

#include <algorithm>
#include <limits>

namespace mergewise::detail {
namespace {

class BoundaryDescent {
 public:
  BoundaryDescent(const TimeModel& model, const std::vector<std::size_t>& start)
      : model_(model), best_{start, predict_iteration(model, start)} {}

  TimedEnds run() {
    for (Nanoseconds before = std::numeric_limits<Nanoseconds>::infinity(); best_.time < before;) {
      before = best_.time;
      for (std::size_t boundary = 1; boundary < model_.tensor_count(); ++boundary) try_at(boundary);
    }
    return best_;
  }

 private:
  // Removes this boundary, or else adds it, alone or in place of one of its neighbours.
  void try_at(std::size_t boundary) {
    const std::vector<std::size_t> ends = best_.ends;
    const auto place =
        static_cast<std::size_t>(std::ranges::lower_bound(ends, boundary) - ends.begin());
    if (ends[place] == boundary) return consider(without(ends, place));
    const std::vector<std::size_t> added = with_boundary(ends, boundary);
    consider(added);
    if (place > 0) consider(without(added, place - 1));
    if (place + 1 < ends.size()) consider(without(added, place + 1));
  }

  static std::vector<std::size_t> without(std::vector<std::size_t> ends, std::size_t place) {
    ends.erase(ends.begin() + static_cast<std::ptrdiff_t>(place));
    return ends;
  }

  void consider(const std::vector<std::size_t>& ends) {
    // These are about a second's work, which only models with thousands of tensors use up.
    constexpr std::size_t kMaxBuckets = 10'000'000;
    constexpr double kRounding = 1e-12;
    buckets_ += ends.size();
    if (buckets_ > kMaxBuckets) return;
    const Nanoseconds time = predict_iteration(model_, ends);
    if (time < best_.time * (1 - kRounding)) best_ = {ends, time};
  }

  const TimeModel& model_;
  TimedEnds best_;
  std::size_t buckets_ = 0;  // of all plans that were predicted
};

}  // namespace

std::vector<std::size_t> best_improved(const TimeModel& model,
                                       const std::vector<std::vector<std::size_t>>& starts) {
  std::vector<TimedEnds> found;
  found.reserve(starts.size());
  for (const std::vector<std::size_t>& start : starts)
    found.push_back(BoundaryDescent(model, start).run());
  return std::ranges::min(found, {}, &TimedEnds::time).ends;
}

}  // namespace mergewise::detail
