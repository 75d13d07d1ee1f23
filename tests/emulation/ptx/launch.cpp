// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/ptx/launch.hpp"

#include "tests/emulation/ptx/memory.hpp"
#include "tests/emulation/ptx/scheduler.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

namespace mergewise::ptx {
namespace {

using Shape = std::array<unsigned, 3>;

std::uint64_t size_of(const Shape& shape) { return std::uint64_t{shape[0]} * shape[1] * shape[2]; }

std::array<std::uint64_t, 3> index_in(const Shape& shape, std::uint64_t number) {
  if (number < shape[0]) return {number, 0, 0};
  return {number % shape[0], number / shape[0] % shape[1], number / shape[0] / shape[1]};
}

// Like a GPU's, registers hold garbage, or what an earlier kernel left.
Row* register_file(std::size_t rows) {
  static thread_local std::vector<Row> file;
  Row garbage;
  garbage.fill(0xDEADBEEFDEADBEEF);
  if (file.size() < rows) file.resize(rows, garbage);
  return file.data();
}

class Grid {
 public:
  Grid(const Kernel& kernel, const Launch& launch, Counts& counts)
      : kernel_(kernel),
        launch_(launch),
        counts_(counts),
        threads_(static_cast<unsigned>(size_of(launch.block))),
        warps_((threads_ + kLanes - 1) / kLanes),
        registers_(register_file(std::size_t{warps_} * kernel.registers)),
        memory_(kernel, launch, threads_, counts) {}

  Extents run() {
    const std::uint64_t blocks = size_of(launch_.grid);
    for (std::uint64_t turn = 0; turn < blocks; ++turn) {
      block_ = launch_.reverse ? blocks - 1 - turn : turn;
      run_block();
    }
    ++counts_.launches;
    return memory_.changed();
  }

 private:
  [[nodiscard]] unsigned warp_of(unsigned turn) const {
    return launch_.reverse ? warps_ - 1 - turn : turn;
  }

  void run_block() {
    memory_.begin_block(block_);
    std::vector<Scheduler> warps;
    Row* unused = registers_;
    for (unsigned turn = 0; turn < warps_; ++turn) {
      warps.emplace_back(kernel_, start_warp(warp_of(turn), unused), launch_.max_steps);
      // A warp that has ended leaves its registers to the next, which keeps them in the cache.
      if (advance(warps.back(), turn)) unused += kernel_.registers;
    }
    while (barrier_) {
      barrier_.reset();
      memory_.races().barrier();
      for (unsigned turn = 0; turn < warps_; ++turn) advance(warps[turn], turn);
    }
    for (const Scheduler& warp : warps) counts_.instructions += warp.instructions();
    // Otherwise the next kernel could start while the previous one still runs.
    for (unsigned thread = 0; thread < threads_; ++thread) {
      if (memory_.is_early(thread)) {
        throw Fault(fmt::format("no wait for the previous kernel, in thread {} of block {}", thread,
                                block_));
      }
    }
  }

  // Fills the registers of kSpecialRegisters.
  Warp start_warp(unsigned number, Row* registers) {
    const unsigned first = number * kLanes;
    for (unsigned lane = 0; lane < kLanes; ++lane) {
      const auto thread = index_in(launch_.block, first + lane);
      for (std::size_t axis = 0; axis < 3; ++axis) registers[axis][lane] = thread[axis];
      registers[12][lane] = lane;
    }
    for (std::size_t axis = 0; axis < 3; ++axis) {
      registers[3 + axis].fill(launch_.block[axis]);
      registers[6 + axis].fill(index_in(launch_.grid, block_)[axis]);
      registers[9 + axis].fill(launch_.grid[axis]);
    }
    const Lanes lanes = ~Lanes{0} >> (kLanes - std::min(kLanes, threads_ - first));
    return {registers, kernel_.constants.data(), &memory_, first, lanes, launch_.reverse};
  }

  // Returns whether the warp waits at a barrier.
  bool advance(Scheduler& warp, unsigned turn) {
    try {
      const std::optional<std::size_t> barrier = warp.advance();
      if (!barrier) return false;
      if (barrier_ && barrier_ != barrier) throw Fault("diverged warps wait at different barriers");
      barrier_ = barrier;
      return true;
    } catch (const Fault& fault) {
      throw Fault(fmt::format("{}, in warp {} of block {} at '{}'", fault.what(), warp_of(turn),
                              block_, warp.latest().text));
    }
  }

  const Kernel& kernel_;
  const Launch& launch_;
  Counts& counts_;
  const unsigned threads_;  // of a block
  const unsigned warps_;
  Row* const registers_;
  Memory memory_;
  std::uint64_t block_ = 0;
  std::optional<std::size_t> barrier_;  // where warps of that block wait
};

}  // namespace

Extents run(const Kernel& kernel, const Launch& launch, Counts& counts) {
  return Grid(kernel, launch, counts).run();
}

}  // namespace mergewise::ptx
