// SPDX-License-Identifier: Apache-2.0
// Finds the batch whose backward pass is nearest to a given time, with few measurements.
#pragma once

#include "bench/core/units.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

namespace mergewise {

/// Returns the largest batch that `fits`, or 1 if none does. Every smaller one must fit too.
[[nodiscard]] std::int64_t largest_batch(const std::function<bool(std::int64_t)>& fits);

/// Remembers its measurements, so several searches share them.
class BatchSearch {
 public:
  using Timer = std::function<Nanoseconds(std::int64_t batch)>;

  BatchSearch(Timer backward, std::int64_t largest)
      : backward_(std::move(backward)), largest_(largest) {}

  /// Returns the batch whose time is nearest to the target as a ratio, with that time. The search
  /// may stop within 3 % of the target. It grows the batch by at most a factor of four at a time.
  [[nodiscard]] std::pair<std::int64_t, Nanoseconds> nearest(Nanoseconds target_ns);

  /// Returns this batch, or else the largest that fits, with its time.
  [[nodiscard]] std::pair<std::int64_t, Nanoseconds> at_most(std::int64_t batch);
  /// Returns the smallest power of two that takes at least this long, or else the largest that
  /// fits, with its time. It keeps half of that if doubling the batch more than quadruples the
  /// time.
  [[nodiscard]] std::pair<std::int64_t, Nanoseconds> reaching(Nanoseconds least_ns);
  /// Returns the smallest batch that was measured to take at least this long, with its time.
  [[nodiscard]] std::optional<std::pair<std::int64_t, Nanoseconds>> measured_from(
      Nanoseconds least_ns) const;

  /// Returns the time of a batch, which the caller knows to fit.
  Nanoseconds time_of(std::int64_t batch);

 private:
  [[nodiscard]] std::int64_t next_batch(Nanoseconds target_ns) const;

  Timer backward_;
  std::int64_t largest_;
  std::map<std::int64_t, Nanoseconds> times_;
};

}  // namespace mergewise
