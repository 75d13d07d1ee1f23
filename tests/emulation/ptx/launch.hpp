// SPDX-License-Identifier: Apache-2.0
// Runs a kernel's grid, block after block, and counts what it does.
#pragma once

#include "tests/emulation/ptx/kernel.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace mergewise::ptx {

/// Memory that a kernel may touch. It belongs to the caller.
struct Region {
  std::byte* begin = nullptr;
  std::size_t bytes = 0;
  /// For each byte 1 if it was written, which the kernel keeps up to date. Null: all were.
  std::uint8_t* written = nullptr;
};

/// The addresses from the first to the last that a kernel wrote, in each region where it did.
struct Extent {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
};
using Extents = std::vector<Extent>;

struct Launch {
  std::array<unsigned, 3> grid{1, 1, 1};
  std::array<unsigned, 3> block{1, 1, 1};
  std::size_t dynamic_shared_bytes = 0;
  std::vector<std::byte> parameters;  ///< laid out as Kernel::parameters says
  std::vector<Region> regions;
  bool reverse = false;  ///< the order of blocks, of warps and of a warp's lanes
  bool find_races = true;
  /// What the stream's previous kernel wrote, if this one may start before that one has ended.
  std::optional<Extents> overlapped;
  /// A warp that takes more instructions than these counts as hung.
  std::uint64_t max_steps = std::uint64_t{1} << 28;
};

inline constexpr std::uint64_t kSectorBytes = 32;

/// Bytes and sectors are those of global memory; an atomic both reads and writes.
struct Counts {
  std::uint64_t launches = 0;
  std::uint64_t instructions = 0;  ///< summed over threads
  std::uint64_t bytes_read = 0;    ///< as threads ask for them
  std::uint64_t bytes_written = 0;
  std::uint64_t sectors = 0;  ///< that each access of a warp touches, summed
  /// The sectors that would be saved if the bytes of each access were contiguous.
  std::uint64_t uncoalesced_sectors = 0;
};

/// Adds to the counts, and returns what it wrote. Throws Fault, which names block, thread or warp,
/// and instruction.
Extents run(const Kernel& kernel, const Launch& launch, Counts& counts);

}  // namespace mergewise::ptx
