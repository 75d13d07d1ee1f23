// SPDX-License-Identifier: Apache-2.0
// Provides the PTX state spaces of a kernel launch, and checks every memory access.
#pragma once

#include "tests/emulation/ptx/launch.hpp"
#include "tests/emulation/ptx/races.hpp"
#include "tests/emulation/ptx/warp.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

namespace mergewise::ptx {

/// Where a space lies among generic addresses. No host's pointer reaches beyond the global one.
constexpr std::uint64_t window_of(Space space) {
  return space == Space::kGlobal ? 0 : static_cast<std::uint64_t>(space) << 60;
}

class Memory {
 public:
  /// All arguments outlive it. `threads` of a block.
  Memory(const Kernel& kernel, const Launch& launch, unsigned threads, Counts& counts);

  /// Shared and local memory are unwritten again.
  void begin_block(std::uint64_t number);
  [[nodiscard]] Races& races() { return races_; }

  /// A thread is early while the previous kernel may still run.
  [[nodiscard]] bool is_early(unsigned thread) const { return early_[thread] != 0; }
  void wait_for_previous(unsigned thread) { early_[thread] = 0; }
  [[nodiscard]] Extents changed() const;

  using Places = std::array<std::byte*, kLanes>;
  /// Where each active lane finds the `bytes` (a power of two) at its `base` plus the instruction's
  /// offset. Throws Fault for what is misaligned, foreign, unwritten or a race.
  [[nodiscard]] Places reach(const Warp& warp, const Instruction& instruction, Operand base,
                             std::size_t bytes, Access access);

 private:
  struct Storage {
    explicit Storage(std::size_t size) : bytes(size), written(size) {}
    std::vector<std::byte> bytes;
    std::vector<std::uint8_t> written;
  };

  [[nodiscard]] Region region_of(Space space, std::uint64_t address, unsigned thread);
  [[nodiscard]] std::byte* place_of(Space space, std::uint64_t address, std::size_t bytes,
                                    unsigned thread, Access access);
  void check_early(std::uint64_t address, std::size_t bytes, Access access) const;
  void note_change(const Region& region, std::uint64_t address, std::size_t bytes);
  void count(Row& addresses, std::size_t lanes, std::size_t bytes, Access access);

  const Launch& launch_;
  Counts& counts_;
  std::size_t local_bytes_;  // of a thread
  std::vector<std::byte> parameters_;
  Storage shared_;
  Storage local_;
  Region latest_;  // of global memory: the next access is likely there too
  Races races_;
  std::vector<std::uint8_t> early_;             // for each thread of the block
  std::map<const std::byte*, Extent> changed_;  // by the region's first byte
};

}  // namespace mergewise::ptx
