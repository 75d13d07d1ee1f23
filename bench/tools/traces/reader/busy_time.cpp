// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/busy_time.hpp"

#include <algorithm>
#include <utility>

namespace mergewise::detail {

BusyTime::BusyTime(std::vector<TimeRange> stretches) : stretches_(union_of(std::move(stretches))) {
  for (const auto& [begin, end] : stretches_) before_.push_back(before_.back() + (end - begin));
}

std::size_t BusyTime::ended_by(Nanoseconds at) const {
  const auto later = std::ranges::partition_point(
      stretches_, [at](const TimeRange& one) { return one.second <= at; });
  return static_cast<std::size_t>(later - stretches_.begin());
}

Nanoseconds BusyTime::until(Nanoseconds at) const {
  const std::size_t ended = ended_by(at);
  if (ended == stretches_.size()) return total();
  return before_[ended] + std::max(at - stretches_[ended].first, 0.0);
}

Nanoseconds BusyTime::within(Nanoseconds begin, Nanoseconds end) const {
  return std::max(until(end) - until(begin), 0.0);
}

Nanoseconds BusyTime::free_within(Nanoseconds begin, Nanoseconds end) const {
  return std::max(end - begin - within(begin, end), 0.0);
}

std::vector<TimeRange> BusyTime::outline(Nanoseconds begin, Nanoseconds end,
                                         Nanoseconds min_gap) const {
  std::vector<TimeRange> joined;
  for (std::size_t i = ended_by(begin); i < stretches_.size() && stretches_[i].first < end; ++i) {
    if (joined.empty() || stretches_[i].first - joined.back().second >= min_gap) {
      joined.emplace_back(std::max(stretches_[i].first, begin), 0);
    }
    joined.back().second = std::min(stretches_[i].second, end);
  }
  return joined;
}

Nanoseconds missing_between(const BusyTime& device, Nanoseconds first_end,
                            Nanoseconds second_launch, Nanoseconds second_start) {
  constexpr Nanoseconds kLongestPause = 1e6;
  const bool suspect = second_start - first_end > kLongestPause && second_launch < first_end;
  return suspect ? device.free_within(first_end, second_start) : 0;
}

}  // namespace mergewise::detail
