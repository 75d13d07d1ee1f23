// SPDX-License-Identifier: Apache-2.0
// Looks for a newer NCCL than the one that a run would load. Notebooks have an old one in the
// system and a new one in Python's packages, and only a new one sums on a single GPU.
#pragma once

#include "bench/runtime/backend/vendor_libraries.hpp"

#include <filesystem>

namespace mergewise::selftest {

/// Returns the newest NCCL that suits the driver. The path is empty if a run loads that one anyway,
/// if there is none, or if LD_LIBRARY_PATH has any. It loads them all, so call it in a process that
/// will not use NCCL.
[[nodiscard]] std::filesystem::path better_nccl(const NvidiaDriver& driver);

}  // namespace mergewise::selftest
