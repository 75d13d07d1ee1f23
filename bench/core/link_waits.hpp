// SPDX-License-Identifier: Apache-2.0
// Describes how a link is slowed down. After each collective, its stream waits for these times.
#pragma once

#include "bench/core/units.hpp"

namespace mergewise {

struct LinkWaits {
  Nanoseconds latency_ns = 0;   ///< once for each collective
  Nanoseconds ns_per_byte = 0;  ///< for each byte that a rank of a ring would send
  friend bool operator==(const LinkWaits&, const LinkWaits&) = default;
};

}  // namespace mergewise
