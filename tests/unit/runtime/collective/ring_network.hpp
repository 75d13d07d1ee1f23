// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "bench/runtime/collective/emulated_link.hpp"

namespace mergewise {

/// Returns a ring with one latency for each collective.
inline HeldNetwork ring_network(int ranks, double latency_us, double gbps) {
  const auto time = [=](double passes) {
    return [=](Bytes bytes) {
      return 1e3 * latency_us + passes * 8 * static_cast<double>(bytes) / gbps;
    };
  };
  const double half = (ranks - 1.0) / ranks;
  return {.name = "a ring",
          .ranks = ranks,
          .gbps = gbps,
          .all_reduce = time(2 * half),
          .reduce_scatter = time(half),
          .all_gather = time(ranks - 1),
          .all_to_all = time(half)};
}

}  // namespace mergewise
