// SPDX-License-Identifier: Apache-2.0
// Lets an emulated device replace the clock of this process. Real devices never do.
#pragma once

#include "bench/core/units.hpp"

namespace mergewise {

/// Makes now() return the value of `source` from now on, in all threads. The source must continue
/// from the current time and must never go back.
void replace_clock(Stamp (*source)());

}  // namespace mergewise
