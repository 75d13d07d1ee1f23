// SPDX-License-Identifier: Apache-2.0
// Counts the GPUs without loading their driver into this process.
#pragma once

namespace mergewise {

/// Returns 0 if the driver is missing, hangs or crashes. It forks, so call it before any thread
/// starts.
[[nodiscard]] int count_usable_gpus();

}  // namespace mergewise
