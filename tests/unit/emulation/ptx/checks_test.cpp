// SPDX-License-Identifier: Apache-2.0
// Tests each fault that the interpreter detects, along with similar correct code, and tests its
// counters.
#include "tests/unit/emulation/ptx/snippet.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace mergewise::ptx {
namespace {

// In both orders. An empty fault stands for none.
void expect_fault(const std::string& fault, unsigned threads, unsigned blocks,
                  const std::string& code) {
  for (const bool reverse : {false, true}) {
    Snippet snippet(threads, blocks);
    snippet.launch.reverse = reverse;
    snippet.launch.max_steps = 1000;
    const std::string found = snippet.run(code);
    EXPECT_EQ(fault.empty() ? found : found.substr(0, fault.size()), fault)
        << code << ": " << found;
  }
}

TEST(PtxChecks, FindMisalignedAccesses) {
  expect_fault("", 1, 1, "st.global.u16 [g+2], 0");
  expect_fault("misaligned address", 1, 1, "st.global.u32 [g+2], 0");
  expect_fault("misaligned address", 1, 1, "ld.global.v2.u32 {a, b}, [g+4]");
  expect_fault("misaligned address", 1, 1, "st.shared.u64 [s+4], 0");
}

TEST(PtxChecks, FindRacesWithAnOverlappedKernel) {
  // The previous kernel writes the bytes 16 to 23.
  const auto fault_of = [](const std::string& code) {
    Snippet snippet(2);
    snippet.launch.overlapped = Extents{};
    EXPECT_EQ(snippet.run("griddepcontrol.wait; mad.wide.u32 a, t, 4, g; st.u32 [a+16], 1"), "");
    snippet.launch.overlapped = snippet.changed;
    return snippet.run(code);
  };
  using testing::StartsWith;
  const std::string wait = "griddepcontrol.wait";
  const std::string release = "griddepcontrol.launch_dependents";
  EXPECT_EQ(fault_of("ld.u32 d, [g+12]; ld.u32 d, [g+24]; " + wait + "; ld.u32 d, [g+16]"), "");
  EXPECT_EQ(fault_of(wait + "; " + release), "");
  EXPECT_THAT(fault_of("ld.u32 d, [g+20]; " + wait), StartsWith("race with the previous kernel"));
  EXPECT_THAT(fault_of("atom.add.u32 d, [g], 1; " + wait), StartsWith("race with the previous"));
  EXPECT_THAT(fault_of("setp.eq.u32 p, t, 0; @p " + wait), StartsWith("no wait for the previous"));
  EXPECT_THAT(fault_of(release + "; " + wait), StartsWith("the next kernel may start"));
}

TEST(PtxChecks, FindForeignAccesses) {
  expect_fault("", 2, 1, "st.local.u8 [l+15], 0");
  expect_fault("", 1, 1, "st.u8 [g+1023], 0; st.shared.u8 [s+255], 0");
  for (const char* code :
       {"st.u8 [g+1024], 0", "ld.u8 d, [g+-1]", "ld.u8 d, [0]", "st.local.u8 [l+16], 0",
        "st.shared.u8 [s+256], 0", "st.shared.u8 [dynamic], 0", "ld.param.u8 d, [address+8]"}) {
    expect_fault("access outside", 2, 1, code);
  }
}

TEST(PtxChecks, FindReadsOfWhatNothingWrote) {
  const std::string unwritten = "read of memory that nothing wrote";
  expect_fault("", 1, 1, "st.u16 [g+512], 0; ld.u16 d, [g+512]");
  expect_fault(unwritten, 1, 1, "st.u16 [g+512], 0; ld.u32 d, [g+512]");
  expect_fault(unwritten, 1, 1, "atom.add.u32 d, [g+512], 1");
  expect_fault(unwritten, 1, 2, "setp.eq.u32 p, c, 0; @p st.shared.u8 [s], 0; ld.shared.u8 d, [s]");
  expect_fault(unwritten, 2, 1, "setp.eq.u32 p, t, 0; @p st.local.u8 [l], 0; ld.local.u8 d, [l]");
}

TEST(PtxChecks, FindRacesWithinABlock) {
  const auto handed_over = [](const std::string& by) {
    return "setp.eq.u32 p, t, 0; @p st.u32 [g], 1;" + by + "; ld.u8 d, [g+3]";
  };
  expect_fault("", 64, 1, handed_over("bar.sync 0"));
  expect_fault("", 32, 1, handed_over("bar.warp.sync -1"));
  expect_fault("race", 64, 1, handed_over("bar.warp.sync -1"));
  expect_fault("race", 32, 1, handed_over("@p bar.warp.sync 1"));
  expect_fault("race", 32, 1, handed_over("vote.sync.any.pred q, p, -1"));
  expect_fault("race", 2, 1, "st.shared.u32 [s], t");
  expect_fault("", 64, 1, "add.u64 a, g, t; st.u8 [a], t");
}

TEST(PtxChecks, FindRacesBetweenBlocks) {
  expect_fault("", 64, 2, "ld.u32 d, [g+4]; atom.add.u32 d, [g], 1");
  expect_fault("", 1, 2, "st.shared.u32 [s], 1");
  expect_fault("race", 1, 2, "bar.sync 0; st.u32 [g], 1; bar.sync 0");
}

TEST(PtxChecks, FindARaceBehindAThreadsOwnAccess) {
  expect_fault("race", 2, 1, "ld.u32 d, [g]; setp.eq.u32 p, t, 1; @p st.u32 [g], 1");
  expect_fault("race", 1, 2, "atom.add.u32 d, [g], 1; setp.eq.u32 p, c, 1; @p ld.u32 d, [g]");
}

TEST(PtxChecks, FindDivergence) {
  expect_fault("diverged lanes", 32, 1, "setp.lt.u32 p, t, 5; @p bar.warp.sync -1; bar.sync 0");
  expect_fault("diverged warps", 64, 1, "setp.lt.u32 p, t, 32; @p bar.sync 0; @!p bar.sync 0");
  expect_fault("", 64, 1, "setp.lt.u32 p, t, 40; @p ret; bar.sync 0");
  expect_fault("a lane is missing", 2, 1, "bar.warp.sync 1");
  expect_fault("shuffle from lane 16", 16, 1, "shfl.sync.down.b32 d, t, 1, 31, -1");
}

TEST(PtxChecks, EndAKernelThatHangs) { expect_fault("a warp does not end", 1, 1, "L: bra L"); }

TEST(PtxChecks, NameThreadBlockAndInstruction) {
  EXPECT_THAT(Snippet(64, 2).run("mul.lo.u32 a, t, c; setp.eq.u32 p, a, 33; @p st.u16 [g+1], 0"),
              testing::EndsWith("by thread 33, in warp 1 of block 1 at '@p st.u16 [g+1], 0'"));
}

TEST(PtxLaunch, RunsBlocksAndThreadsInEitherOrder) {
  for (const bool reverse : {false, true}) {
    Snippet snippet(40, 3);
    snippet.launch.reverse = reverse;
    ASSERT_EQ(snippet.run("atom.add.u32 d, [g], 1; mad.lo.u32 a, c, 40, t; mad.wide.u32 a, a, 8, g;"
                          "st.u32 [a+8], d"),
              "");
    for (unsigned i = 0; i < 120; ++i) EXPECT_EQ(snippet.global[1 + i], reverse ? 119 - i : i);
  }
}

TEST(PtxLaunch, NumbersThreadsAndBlocksAlongEachAxis) {
  Snippet snippet(1);
  snippet.launch.block = {2, 3, 4};
  snippet.launch.grid = {5, 6, 7};
  std::string code;
  for (std::size_t i = 0; i < 12; ++i) {
    code += "atom.max.u64 d, [g+" + std::to_string(8 * i) + "], " +
            std::string(kSpecialRegisters[i]) + ";";
  }
  ASSERT_EQ(snippet.run(code), "");
  EXPECT_EQ(snippet.global, (decltype(snippet.global){1, 2, 3, 2, 3, 4, 4, 5, 6, 5, 6, 7}));
}

TEST(PtxCounts, AreInSectorsOf32Bytes) {
  using Sectors = std::pair<std::uint64_t, std::uint64_t>;
  const auto sectors = [](const std::string& stride, const std::string& offset) {
    Snippet snippet(kLanes);
    EXPECT_EQ(snippet.run("mad.wide.s32 a, t, " + stride + ", g; ld.u32 d, [a+" + offset + "]"),
              "");
    EXPECT_EQ(snippet.counts.bytes_read, 4 * kLanes);
    EXPECT_EQ(snippet.counts.bytes_written, 0);
    EXPECT_EQ(snippet.counts.instructions, 6 * kLanes);
    return Sectors(snippet.counts.sectors, snippet.counts.uncoalesced_sectors);
  };
  EXPECT_EQ(sectors("4", "0"), Sectors(4, 0));
  EXPECT_EQ(sectors("-4", "124"), Sectors(4, 0));
  EXPECT_EQ(sectors("0", "0"), Sectors(1, 0));
  EXPECT_EQ(sectors("4", "4"), Sectors(5, 1));
  EXPECT_EQ(sectors("16", "0"), Sectors(16, 12));
}

}  // namespace

}  // namespace mergewise::ptx
