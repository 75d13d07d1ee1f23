// SPDX-License-Identifier: Apache-2.0
// Implements the instructions for branches, barriers, timers and warp operations.
#include "tests/emulation/ptx/instruction_set.hpp"
#include "tests/emulation/ptx/memory.hpp"

#include <fmt/format.h>

#include <chrono>
#include <thread>

namespace mergewise::ptx {
namespace {

void give_all(Warp& warp, const Instruction& instruction, std::uint64_t value) {
  for_lanes(warp.active,
            [&](unsigned lane) { warp.registers[instruction.operands[0]][lane] = value; });
}

enum Shuffle : unsigned { kUp, kDown, kButterfly, kIndex };

// "d|p, a, b, c, lanes": c has the bits that tell segments apart, and the lane that bounds each.
void shuffle(Warp& warp, const Instruction& instruction) {
  const Row values = warp.read(instruction.operands[1]);
  const unsigned mode = instruction.operation.mode;
  for_lanes(warp.active, [&](unsigned lane) {
    const int own = static_cast<int>(lane);
    const int b = from_register<int>(warp.read(instruction.operands[2])[lane]) & 31;
    const int c = from_register<int>(warp.read(instruction.operands[3])[lane]);
    const int segment = c >> 8 & 31;
    const int bound = (own & segment) | (c & 31 & ~segment);
    const int wanted =
        std::array{own - b, own + b, own ^ b, (own & segment) | (b & ~segment)}[mode];
    const bool within = mode == kUp ? wanted >= bound : wanted <= bound;
    const int source = within ? wanted : own;
    if ((warp.active >> source & 1) == 0) {
      throw Fault(fmt::format("shuffle from lane {}, which takes no part", source));
    }
    warp.registers[instruction.operands[0]][lane] = values[source];
    warp.registers[instruction.second_result][lane] = within;
  });
}

enum Vote : unsigned { kBallot, kAny, kAll, kUniform };

void vote(Warp& warp, const Instruction& instruction) {
  const Lanes yes = warp.where(instruction.operands[1]);
  const std::array<Lanes, 4> outcomes{yes, yes != 0, yes == warp.active,
                                      yes == 0 || yes == warp.active};
  give_all(warp, instruction, outcomes[instruction.operation.mode]);
}

void active_mask(Warp& warp, const Instruction& instruction) {
  give_all(warp, instruction, warp.active);
}

// Of all that lanes do together, only this orders their accesses of memory.
void warp_barrier(Warp& warp, const Instruction& /*instruction*/) {
  warp.memory->races().warp_barrier(warp.first_thread, warp.active);
}

void global_timer(Warp& warp, const Instruction& instruction) {
  const std::chrono::nanoseconds time = std::chrono::steady_clock::now().time_since_epoch();
  give_all(warp, instruction, time.count());
}

void nap(Warp& warp, const Instruction& instruction) {
  const std::uint64_t time = warp.read(instruction.operands[0])[std::countr_zero(warp.active)];
  std::this_thread::sleep_for(std::chrono::nanoseconds(from_register<std::uint32_t>(time)));
}

// Blocks run one after the other, and every access takes effect at once.
void fence(Warp& /*warp*/, const Instruction& /*instruction*/) {}

void wait_for_previous(Warp& warp, const Instruction& /*instruction*/) {
  for_lanes(warp.active,
            [&](unsigned lane) { warp.memory->wait_for_previous(warp.first_thread + lane); });
}

// A GPU allows the other order. But a kernel's early reads are compared only with the writes of the
// one before it, so no third one may be unfinished.
void release_next(Warp& warp, const Instruction& /*instruction*/) {
  for_lanes(warp.active, [&](unsigned lane) {
    if (warp.memory->is_early(warp.first_thread + lane)) {
      throw Fault("the next kernel may start before the previous one has ended");
    }
  });
}

void trap(Warp& /*warp*/, const Instruction& /*instruction*/) { throw Fault("trap"); }

}  // namespace

void add_control_instructions(InstructionSet& set) {
  set.insert({
      {"bra", {nullptr, 0, Flow::kBranch}},
      {"bra.uni", {nullptr, 0, Flow::kBranch}},
      {"ret", {nullptr, 0, Flow::kExit}},
      {"exit", {nullptr, 0, Flow::kExit}},
      {"trap", {trap, 0}},
      {"membar.gl", {fence, 0}},
      {"griddepcontrol.wait", {wait_for_previous, 0}},
      {"griddepcontrol.launch_dependents", {release_next, 0}},
      {"bar.sync", {nullptr, 1, Flow::kBarrier}},
      {"bar.warp.sync", {warp_barrier, 1, Flow::kWarpSync}},
      {"shfl.sync.up.b32", {shuffle, 5, Flow::kWarpSync, kUp}},
      {"shfl.sync.down.b32", {shuffle, 5, Flow::kWarpSync, kDown}},
      {"shfl.sync.bfly.b32", {shuffle, 5, Flow::kWarpSync, kButterfly}},
      {"shfl.sync.idx.b32", {shuffle, 5, Flow::kWarpSync, kIndex}},
      {"vote.sync.ballot.b32", {vote, 3, Flow::kWarpSync, kBallot}},
      {"vote.sync.any.pred", {vote, 3, Flow::kWarpSync, kAny}},
      {"vote.sync.all.pred", {vote, 3, Flow::kWarpSync, kAll}},
      {"vote.sync.uni.pred", {vote, 3, Flow::kWarpSync, kUniform}},
      {"activemask.b32", {active_mask, 1}},
      {"mov.globaltimer.u64", {global_timer, 1}},
      {"nanosleep.u32", {nap, 1}},
  });
}

}  // namespace mergewise::ptx
