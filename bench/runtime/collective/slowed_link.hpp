// SPDX-License-Identifier: Apache-2.0
// Slows down a real network. Each collective really runs, and its stream then waits. Every rank
// waits by its own clock, so the ranks may be on several hosts.
#pragma once

#include "bench/core/link_waits.hpp"
#include "bench/runtime/collective/waiting_communicator.hpp"

#include <cmath>
#include <functional>
#include <memory>

namespace mergewise {

/// The wait after one collective.
struct CollectiveWait {
  LinkWaits waits;
  int ranks = 2;
  SentCollective sent;

  [[nodiscard]] Stamp time() const {
    return std::llround(waits.latency_ns + waits.ns_per_byte * sent.ring_bytes(ranks));
  }
};
using EnqueueWait = std::function<void(Stream&, const CollectiveWait&)>;

/// Wraps `inner`, which must outlive the result. Collectives that are launched as one wait once.
[[nodiscard]] std::unique_ptr<Communicator> make_slowed_link(Communicator& inner,
                                                             const LinkWaits& waits,
                                                             EnqueueWait enqueue_wait);

/// Returns a wait for a CPU's stream, which deducts each oversleep from the next wait.
[[nodiscard]] EnqueueWait host_wait();

}  // namespace mergewise
