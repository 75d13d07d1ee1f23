// SPDX-License-Identifier: Apache-2.0
// Emulates a network that is slower than the real one. Each collective really runs, and its stream
// then waits until the modeled time has passed.
#pragma once

#include "bench/core/link_waits.hpp"
#include "bench/distributed/control/control_plane.hpp"
#include "bench/runtime/collective/communicator.hpp"

#include <cstdint>
#include <memory>
#include <optional>

namespace mergewise {

/// The latency a (in microseconds) and the bandwidth (in 1e9 bit/s) of the emulated link. The
/// methods return a collective's time among P ranks, which is 0 without bytes or with one rank.
struct LinkModel {
  double a_us = 0;
  double gbps = 0;
  [[nodiscard]] LinkModel slowed(const LinkWaits& waits) const {
    return {a_us + waits.latency_ns / 1e3, gbps / (1 + waits.ns_per_byte * gbps / 8)};
  }
  /// Returns a + 2 (P-1)/P 8 M / gbps for M bytes.
  [[nodiscard]] Nanoseconds all_reduce(Bytes bytes, int ranks) const;
  /// Returns a + (P-1)/P 8 M / gbps for M bytes in all shards together.
  [[nodiscard]] Nanoseconds reduce_scatter(Bytes bytes, int ranks) const;
  /// Returns a + (P-1)/P 8 M / gbps for M bytes to all ranks together, the sender included.
  [[nodiscard]] Nanoseconds all_to_all(Bytes bytes, int ranks) const;
  /// Returns a + (P-1) 8 m / gbps for m bytes from each rank. If the sizes differ, pass the
  /// largest, because each step of a ring waits for its largest block. That is an upper bound,
  /// since a step may not include that block. Sending the sizes costs nothing.
  [[nodiscard]] Nanoseconds all_gather(Bytes bytes, int ranks) const;
};

/// What the emulation did so far.
struct LinkCounts {
  std::int64_t collectives = 0;
  std::int64_t overran = 0;  ///< really took longer than the model: these were not held
  Stamp overrun_ns = 0;      ///< the total time by which collectives ended late
  /// How much of that has delayed the latest collective, if it is known. A link catches up while it
  /// is idle.
  std::optional<Stamp> backlog_ns{};
};

/// A communicator whose collectives end at the later of two times: when the real one is done, and
/// the last rank's arrival plus the modeled time.
class EmulatedLink : public Communicator {
 public:
  [[nodiscard]] virtual LinkCounts counts() const = 0;
  /// Adds these waits to the link's own times, in place of earlier ones. The streams must be idle.
  virtual void slow_down(const LinkWaits& waits) = 0;
};
/// Wraps `inner`. All ranks of the control plane must call it. Those that are not in the
/// communicator pass null and get null. Throws UnsupportedError unless all ranks run on this host,
/// because they share their arrival times through memory. No collective of `inner` may end before
/// all ranks have entered it, not even an all-to-all.
[[nodiscard]] std::unique_ptr<EmulatedLink> make_emulated_link(Communicator* inner,
                                                               ControlPlane& control,
                                                               const LinkModel& link);

}  // namespace mergewise
