// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/ptx/memory.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

namespace mergewise::ptx {
namespace {

std::uint64_t offset_in(const Region& region, std::uint64_t address) {
  return address - reinterpret_cast<std::uintptr_t>(region.begin);
}

Space space_of(std::uint64_t generic) {
  for (const Space space : {Space::kShared, Space::kLocal, Space::kParameter}) {
    if ((generic - window_of(space)) >> 32 == 0) return space;
  }
  return Space::kGlobal;
}

[[noreturn, gnu::noinline]] void blame(const Fault& fault, std::size_t bytes, std::uint64_t address,
                                       unsigned thread) {
  throw Fault(
      fmt::format("{}: {} bytes at {:#x}, by thread {}", fault.what(), bytes, address, thread));
}

bool all_written(const std::uint8_t* marks, std::size_t bytes) {
  if (bytes < 4) return marks[0] != 0 && marks[bytes - 1] != 0;
  for (std::size_t i = 0; i < bytes; i += 4) {
    if (std::memcmp(marks + i, "\1\1\1\1", 4) != 0) return false;
  }
  return true;
}

}  // namespace

Memory::Memory(const Kernel& kernel, const Launch& launch, unsigned threads, Counts& counts)
    : launch_(launch),
      counts_(counts),
      local_bytes_(kernel.local_bytes),
      parameters_(launch.parameters),
      shared_(kernel.shared_bytes + launch.dynamic_shared_bytes),
      local_(kernel.local_bytes * threads),
      races_(threads),
      early_(threads) {}

void Memory::begin_block(std::uint64_t number) {
  shared_.written.assign(shared_.written.size(), 0);
  local_.written.assign(local_.written.size(), 0);
  races_.begin_block(number);
  early_.assign(early_.size(), launch_.overlapped ? 1 : 0);
}

Extents Memory::changed() const {
  Extents all;
  for (const auto& [region, extent] : changed_) all.push_back(extent);
  return all;
}

[[gnu::noinline]] void Memory::check_early(std::uint64_t address, std::size_t bytes,
                                           Access access) const {
  const auto overlaps = [&](const Extent& one) {
    return address < one.end && one.begin < address + bytes;
  };
  if (access != Access::kRead || std::ranges::any_of(*launch_.overlapped, overlaps)) {
    throw Fault("race with the previous kernel");
  }
}

inline void Memory::note_change(const Region& region, std::uint64_t address, std::size_t bytes) {
  Extent& extent = changed_.try_emplace(region.begin, Extent{address, address}).first->second;
  extent = {std::min(extent.begin, address), std::max(extent.end, address + bytes)};
}

inline Region Memory::region_of(Space space, std::uint64_t address, unsigned thread) {
  if (space == Space::kParameter) return {parameters_.data(), parameters_.size()};
  if (space == Space::kShared)
    return {shared_.bytes.data(), shared_.bytes.size(), shared_.written.data()};
  if (space == Space::kLocal) {
    const std::size_t own = thread * local_bytes_;
    return {local_.bytes.data() + own, local_bytes_, local_.written.data() + own};
  }
  if (offset_in(latest_, address) < latest_.bytes) return latest_;
  for (const Region& region : launch_.regions) {
    if (offset_in(region, address) < region.bytes) return latest_ = region;
  }
  return {};
}

inline std::byte* Memory::place_of(Space space, std::uint64_t address, std::size_t bytes,
                                   unsigned thread, Access access) {
  if ((address & (bytes - 1)) != 0) throw Fault("misaligned address");
  const Region region = region_of(space, address, thread);
  const std::uint64_t offset = space == Space::kGlobal ? offset_in(region, address) : address;
  if (offset >= region.bytes || bytes > region.bytes - offset) {
    throw Fault("access outside what was allocated");
  }
  if (space == Space::kGlobal) {
    if (is_early(thread)) check_early(address, bytes, access);
    if (access != Access::kRead) note_change(region, address, bytes);
  }
  if (launch_.find_races && (space == Space::kGlobal || space == Space::kShared)) {
    races_.touch(space, address, bytes, thread, access);
  }
  if (region.written != nullptr && !all_written(region.written + offset, bytes)) {
    if (access != Access::kWrite) throw Fault("read of memory that nothing wrote");
    std::fill_n(region.written + offset, bytes, 1);
  }
  return region.begin + offset;
}

[[gnu::flatten]] Memory::Places Memory::reach(const Warp& warp, const Instruction& instruction,
                                              Operand base, std::size_t bytes, Access access) {
  Places places;
  Row global;
  std::size_t global_lanes = 0;
  const Row& bases = warp.read(base);
  if (instruction.space == Space::kParameter &&
      base < 0) {  // The same for all lanes, and frequent.
    places.fill(place_of(instruction.space, bases[0] + instruction.offset, bytes, 0, access));
    return places;
  }
  for_lanes(warp.active, [&](unsigned lane) {
    std::uint64_t address = bases[lane] + instruction.offset;
    const Space space =
        instruction.space == Space::kGeneric ? space_of(address) : instruction.space;
    if (space == Space::kGlobal) {
      global[global_lanes++] = address;
    } else {
      address = static_cast<std::uint32_t>(address);
    }
    try {
      places[lane] = place_of(space, address, bytes, warp.first_thread + lane, access);
    } catch (const Fault& fault) {
      blame(fault, bytes, address, warp.first_thread + lane);
    }
  });
  if (global_lanes > 0) count(global, global_lanes, bytes, access);
  return places;
}

// An aligned access lies within one sector, and two of one size are the same or apart.
void Memory::count(Row& addresses, std::size_t lanes, std::size_t bytes, Access access) {
  if (access != Access::kWrite) counts_.bytes_read += lanes * bytes;
  if (access != Access::kRead) counts_.bytes_written += lanes * bytes;
  std::uint64_t* const begin = addresses.data();
  if (!std::is_sorted(begin, begin + lanes)) std::sort(begin, begin + lanes);
  std::uint64_t distinct = 1;
  std::uint64_t sectors = 1;
  for (std::size_t i = 1; i < lanes; ++i) {
    distinct += addresses[i] != addresses[i - 1];
    sectors += addresses[i] / kSectorBytes != addresses[i - 1] / kSectorBytes;
  }
  counts_.sectors += sectors;
  counts_.uncoalesced_sectors += sectors - (distinct * bytes + kSectorBytes - 1) / kSectorBytes;
}

}  // namespace mergewise::ptx
