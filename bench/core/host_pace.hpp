// SPDX-License-Identifier: Apache-2.0
// Defines how long the host of a training in eager PyTorch needs to launch its work.
#pragma once

#include "bench/core/units.hpp"

namespace mergewise {

/// The defaults are those of DDP on a Xeon at 2.1 GHz beside an H200 (docs/validation.md).
struct HostPace {
  Nanoseconds forward_ns = 50e3;   ///< for each tensor with a gradient
  Nanoseconds backward_ns = 70e3;  ///< likewise, with DDP's hook and the clearing of the gradient
  Nanoseconds collective_ns = 100e3;
  friend bool operator==(const HostPace&, const HostPace&) = default;
};

}  // namespace mergewise
