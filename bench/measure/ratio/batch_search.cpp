// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/ratio/batch_search.hpp"

#include <algorithm>
#include <cmath>

namespace mergewise {

std::int64_t largest_batch(const std::function<bool(std::int64_t)>& fits) {
  constexpr std::int64_t kLargestBatch = 1 << 20;
  std::int64_t largest = 1;
  while (largest < kLargestBatch && fits(2 * largest)) largest *= 2;
  for (std::int64_t step = largest / 2; step > 0 && largest < kLargestBatch; step /= 2) {
    if (fits(largest + step)) largest += step;
  }
  return largest;
}

Nanoseconds BatchSearch::time_of(std::int64_t batch) {
  if (!times_.contains(batch)) times_[batch] = std::max(backward_(batch), 1.0);
  return times_[batch];
}

// Returns the next batch to measure. If no other batch can be nearer to the target, it returns one
// that was already measured.
std::int64_t BatchSearch::next_batch(Nanoseconds target_ns) const {
  const auto above =
      std::ranges::find_if(times_, [&](const auto& known) { return known.second >= target_ns; });
  if (above == times_.begin()) return 1;
  const auto below = std::prev(above);
  const auto [batch, time] = *below;
  const std::int64_t limit =
      std::min(4 * batch, above == times_.end() ? largest_ : above->first - 1);
  if (limit <= batch) return batch;
  std::pair<std::int64_t, Nanoseconds> other{0, 0};
  if (above != times_.end()) {
    other = *above;
  } else if (below != times_.begin()) {
    other = *std::prev(below);
  }
  // A GPU takes the same time for all small batches.
  const double slope = (other.second - time) / static_cast<double>(other.first - batch);
  if (slope <= 0) return limit;
  return batch + std::llround(std::clamp((target_ns - time) / slope, 1.0,
                                         static_cast<double>(limit - batch)));
}

std::pair<std::int64_t, Nanoseconds> BatchSearch::nearest(Nanoseconds target_ns) {
  constexpr int kMaxMeasurements = 20;
  const auto miss = [&](const auto& known) { return std::abs(std::log(known.second / target_ns)); };
  const auto best = [&] { return *std::ranges::min_element(times_, {}, miss); };
  for (int i = 0; i < kMaxMeasurements && (times_.empty() || miss(best()) > 0.03); ++i) {
    const std::int64_t batch = next_batch(target_ns);
    if (times_.contains(batch)) break;
    time_of(batch);
  }
  return best();
}

std::pair<std::int64_t, Nanoseconds> BatchSearch::at_most(std::int64_t batch) {
  batch = std::min(batch, largest_);
  return {batch, time_of(batch)};
}

std::pair<std::int64_t, Nanoseconds> BatchSearch::reaching(Nanoseconds least_ns) {
  // Twice the batch takes at most twice as long, so the powers of two in between need no timing.
  std::int64_t batch = 1;
  while (time_of(batch) < least_ns && 2 * batch <= largest_) {
    for (Nanoseconds most_ns = time_of(batch); most_ns < least_ns && 2 * batch <= largest_;
         most_ns *= 2)
      batch *= 2;
  }
  // A pass that no longer fits a cache can grow faster than its batch.
  // If it grows far faster, a library has fallen back to a slow kernel, which no training would
  // keep.
  constexpr double kMostGrowth = 4;
  const auto prefers_half = [&] {
    const Nanoseconds half_ns = time_of(batch / 2);
    return half_ns >= least_ns || time_of(batch) > kMostGrowth * half_ns;
  };
  while (batch > 1 && time_of(batch) >= 2 * least_ns && prefers_half()) batch /= 2;
  return {batch, time_of(batch)};
}

std::optional<std::pair<std::int64_t, Nanoseconds>> BatchSearch::measured_from(
    Nanoseconds least_ns) const {
  for (const auto& [batch, time] : times_) {
    if (time >= least_ns) return std::pair(batch, time);
  }
  return std::nullopt;
}

}  // namespace mergewise
