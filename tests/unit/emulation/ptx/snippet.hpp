// SPDX-License-Identifier: Apache-2.0
// Runs a few lines of PTX. They find the thread's number in t, the block's in c, the address of 1
// KiB of global memory in g, 256 bytes of shared memory `s` and 16 of local memory `l`, and may use
// the registers a, b, d and the predicates p, q.
#pragma once

#include "tests/emulation/ptx/launch.hpp"
#include "tests/emulation/ptx/module.hpp"

#include <array>
#include <cstdint>
#include <cstring>
#include <string>

namespace mergewise::ptx {

struct Snippet {
  alignas(256) std::array<std::uint64_t, 128> global{};
  std::array<std::uint8_t, 1024> written{};
  Launch launch;
  Counts counts;
  Extents changed;  ///< by the latest run

  /// The first half of the global memory counts as written.
  explicit Snippet(unsigned threads, unsigned blocks = 1) {
    launch.block[0] = threads;
    launch.grid[0] = blocks;
    std::memset(written.data(), 1, written.size() / 2);
    auto* const begin = reinterpret_cast<std::byte*>(global.data());
    launch.regions = {{begin, sizeof global, written.data()}};
    launch.parameters.resize(sizeof begin);
    std::memcpy(launch.parameters.data(), &begin, sizeof begin);
  }

  /// Returns the fault, or "".
  std::string run(const std::string& code) {
    try {
      const Module all(R"(.extern .shared .align 16 .b8 dynamic[];
          .entry snippet(.param .u64 address) {
          .shared .align 8 .b8 s[256];
          .local .align 8 .b8 l[16];
          .reg .b64 t, c, g, a, b, d;
          .reg .pred p, q;
          mov.u32 t, %tid.x; mov.u32 c, %ctaid.x; ld.param.u64 g, [address];
          )" + code + ";\n}");
      changed = ptx::run(all.decode("snippet"), launch, counts);
      return "";
    } catch (const Fault& fault) {
      return fault.what();
    }
  }
};

}  // namespace mergewise::ptx
