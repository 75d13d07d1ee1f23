// SPDX-License-Identifier: Apache-2.0
// Measures the latency and bandwidth between two ranks, using the library that also sends the
// gradients.
#pragma once

#include "bench/device/device.hpp"
#include "bench/runtime/collective/communicator.hpp"

#include <functional>

namespace mergewise {

struct PairTimes {
  Nanoseconds latency_ns = 0;
  double forward_gbps = 0;  ///< from rank 0 to rank 1
  double reverse_gbps = 0;  ///< the reverse; 0 if both directions were measured at once
};

/// Returns the rate in Gbit/s of the fastest of a few transfers, since noise only slows them down.
/// The size grows, up to `largest`, until every transfer takes at least `long_enough`.
[[nodiscard]] double best_gbps(const std::function<Nanoseconds(Bytes)>& transfer,
                               Nanoseconds long_enough, Bytes largest);

/// Both ranks of the communicator must call this, and they get the same result. CPUs measure each
/// direction separately. GPUs send in both directions at once, as their collectives do.
[[nodiscard]] PairTimes probe_pair(Device& device, Communicator& pair, Bytes largest);

}  // namespace mergewise
