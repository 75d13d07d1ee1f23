// SPDX-License-Identifier: Apache-2.0
// Allocates buffers in host memory, and finds out how much memory the process may still use.
#pragma once

#include "bench/core/units.hpp"
#include "bench/device/device.hpp"

#include <filesystem>
#include <memory>

namespace mergewise {

/// Returns the bytes that this process could allocate now without swapping. That is the minimum of
/// MemAvailable and of what is left under the limits of its cgroups (v1 or v2) and their parents.
/// Reclaimable page cache counts as free, and unreadable files set no limit. Tests can pass another
/// `root` for /proc and /sys.
[[nodiscard]] Bytes available_memory(const std::filesystem::path& root = "/");

/// Returns the size of the first CPU's largest cache, or 32 MiB if the kernel does not report it.
[[nodiscard]] Bytes last_level_cache(const std::filesystem::path& root = "/");

/// Asks for huge pages for memory that was not touched yet, which saves most of its page faults.
void prefer_huge_pages(void* data, std::size_t bytes);

/// Allocates a buffer and zeroes it, so that page faults happen now and not in the first iteration.
/// Throws BackendError if `size` exceeds `available`.
[[nodiscard]] std::unique_ptr<Buffer> make_host_buffer(Bytes size,
                                                       Bytes available = available_memory());

}  // namespace mergewise
