// SPDX-License-Identifier: Apache-2.0
// Tells how long compute takes while collectives slow it down. Only bench/plan uses this header.
#pragma once

#include "bench/plan/timeline.hpp"

#include <array>
#include <cstddef>
#include <vector>

namespace mergewise {

/// Remembers when the links are busy. If two are busy at once, the larger slowdown applies.
class Contention {
 public:
  /// Adds a collective during which compute loses `slowdown` of its speed, which is below 1. Those
  /// of one lane must come in time order.
  void add(Nanoseconds begin, Nanoseconds end, double slowdown, Lane lane = Lane::kCommunication);

  /// Returns the end of compute that starts at `begin`, and would take `work` by itself.
  /// Collectives that ended before an earlier call's `begin` are forgotten.
  [[nodiscard]] Nanoseconds run(Nanoseconds begin, Nanoseconds work);

  /// Returns the time that all calls of run() have lost.
  [[nodiscard]] Nanoseconds lost() const { return lost_; }

 private:
  struct Busy {
    Nanoseconds begin;
    Nanoseconds end;
    double slowdown;
  };
  struct Link {
    std::vector<Busy> busy;
    std::size_t next = 0;  // the first collective that has not ended
  };

  std::array<Link, 2> links_;
  Nanoseconds lost_ = 0;
};

}  // namespace mergewise
