// SPDX-License-Identifier: Apache-2.0
// Describes the hollow GPUs of this host, and records what a rank does on its own.
#pragma once

#include <cstddef>
#include <string>

namespace mergewise::hollow {

inline constexpr std::size_t kGpuMemory = std::size_t{80} << 30;

/// Returns the number of the calling thread's GPU.
[[nodiscard]] int current_gpu();

/// Appends a line to calls.GPU in the directory that HOLLOW_CALLS names, if it is set.
void record(const std::string& line);

}  // namespace mergewise::hollow
