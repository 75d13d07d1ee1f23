// SPDX-License-Identifier: Apache-2.0
// Checks each instruction against the PTX ISA, on values that distinguish it from similar
// instructions.
#include "tests/emulation/ptx/instruction_set.hpp"
#include "tests/emulation/ptx/syntax.hpp"
#include "tests/unit/emulation/ptx/snippet.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

namespace mergewise::ptx {
namespace {

/// "INSTRUCTION: CODE => TYPE VALUE | CODE => ...": a warp runs the code, after which d of lane 5
/// is VALUE. `#` stands for the instruction; global and shared memory hold 12 at the addresses a
/// and b.
const std::vector<std::string> kExamples{
    // NOLINTNEXTLINE(bugprone-suspicious-missing-comma): long examples go on in the next line.
    "add: #.s32 d, 0x7FFFFFFF, 1 => b32 0x80000000 | #.u16 d, 65535, 3 => b16 2 |"
    "#.s64 d, 0xFFFFFFFF, 1 => b64 0x100000000 | #.f32 d, 0f3F800000, 0f40000000 => b32 0f40400000",
    "add.rn: #.f32 d, 0f4B800000, 0f3F800000 => b32 0f4B800000 |"
    "#.f32 d, 0f7F800000, 0fFF800000 => b32 0x7FFFFFFF",
    "sub: #.s64 d, 3, 5 => b64 -2 | #.f32 d, 0f3F800000, 0f40000000 => b32 0fBF800000",
    "sub.rn: #.f64 d, 0d4008000000000000, 0d3FF0000000000000 => b64 0d4000000000000000",
    "mul: #.f32 d, 0f40400000, 0f40000000 => b32 0f40C00000",
    "mul.rn: #.f32 d, 0f00800000, 0f3F000000 => b32 0f00400000",
    "mul.lo: #.s32 d, -3, 0x40000001 => b32 0x3FFFFFFD | #.u16 d, 65535, 65535 => b16 1",
    "mul.hi: #.u64 d, -1, 4 => b64 3 | #.s64 d, -1, 4 => b64 -1 | #.u32 d, -1, -1 => b32 -2",
    "mul.wide: #.u32 d, -1, 2 => b64 0x1FFFFFFFE | #.s32 d, -1, 2 => b64 -2",
    "mad.lo: #.s32 d, 3, -4, 5 => b32 -7",
    "mad.wide: #.s32 d, -1, 2, 0x100000000 => b64 0xFFFFFFFE",
    "fma.rn: #.f32 d, 0f3F800001, 0f3F800001, 0fBF800002 => b32 0f28800000",
    "div: #.s32 d, -7, 2 => b32 -3 | #.u32 d, -7, 2 => b32 0x7FFFFFFC | #.u64 d, 1, 0 => b64 -1",
    "div.rn: #.f32 d, 0f3F800000, 0f40400000 => b32 0f3EAAAAAB",
    "rem: #.s64 d, -7, 4 => b64 -3 | #.u32 d, -7, 4 => b32 1 | #.s32 d, 0x80000000, -1 => b32 0",
    "rcp.rn: #.f32 d, 0f40800000 => b32 0f3E800000",
    "sqrt.rn: #.f64 d, 0d4000000000000000 => b64 0d3FF6A09E667F3BCD",
    "rsqrt.approx: #.f32 d, 0f40800000 => b32 0f3F000000 | #.f32 d, 0f7F800000 => b32 0",
    "neg: #.s32 d, 5 => b32 -5 | #.f32 d, 0f00000000 => b32 0f80000000",
    "abs: #.s16 d, -5 => b16 5 | #.s32 d, 5 => b32 5 | #.f32 d, 0fBF800000 => b32 0f3F800000",
    "copysign: #.f32 d, 0fBF800000, 0f40000000 => b32 0fC0000000",
    "min: #.s32 d, -1, 1 => b32 -1 | #.u32 d, -1, 1 => b32 1 |"
    "#.f32 d, 0f7FC00000, 0f3F800000 => b32 0f3F800000 |"
    "#.f32 d, 0f80000000, 0f00000000 => b32 0f80000000",
    "max: #.s64 d, -1, 1 => b64 1 | #.u64 d, -1, 1 => b64 -1 |"
    "#.f32 d, 0f3F800000, 0f7FC00000 => b32 0f3F800000 | #.f32 d, 0f80000000, 0f00000000 => b32 0",
    "and: #.b32 d, 12, 10 => b32 8 | #.pred d, -1, 0 => b32 0",
    "or: #.b64 d, 12, 10 => b64 14 | #.pred d, -1, 0 => b32 1",
    "xor: #.b16 d, 12, 10 => b16 6 | #.pred d, -1, 1 => b32 0",
    "not: #.b32 d, 12 => b32 -13 | #.pred d, 1 => b32 0 | #.pred d, 0 => b32 1",
    "lop3: #.b32 d, 0xF0, 0xCC, 0xAA, 0x1A => b32 0x1A",
    "shl: #.b64 d, 3, 32 => b64 0x300000000 | #.b32 d, 3, 32 => b32 0",
    "shr: #.s32 d, -8, 1 => b32 -4 | #.u32 d, -8, 28 => b32 15 | #.s16 d, -8, 99 => b16 -1 |"
    "#.u64 d, -1, 64 => b64 0",
    "shf.l.wrap: #.b32 d, 0xA0000000, 1, 36 => b32 0x1A",
    "shf.l.clamp: #.b32 d, 7, 1, 36 => b32 7",
    "shf.r.wrap: #.b32 d, 0xA0, 1, 36 => b32 0x1000000A",
    "shf.r.clamp: #.b32 d, 7, 1, 36 => b32 1",
    "popc: #.b32 d, -1 => b32 32 | #.b64 d, -2 => b32 63",
    "clz: #.b32 d, 2 => b32 30 | #.b64 d, 0 => b32 64",
    "brev: #.b32 d, 6 => b32 0x60000000",
    "bfe: #.u32 d, 0xABC, 4, 4 => b32 11 | #.s32 d, 0xABC, 4, 4 => b32 -5 |"
    "#.u64 d, -1, 60, 8 => b64 15 | #.s32 d, -1, 4, 0 => b32 0",
    "bfi: #.b32 d, 0x15, 0xABC, 4, 4 => b32 0xA5C | #.b64 d, 1, 2, 32, 32 => b64 0x100000002",
    "prmt: #.b32 d, 0x83221100, 0x77665544, 0xB961 => b32 0xFF006611",
    "mov: #.u32 d, %laneid => b32 5 | #.u32 d, %ntid.x => b32 32",
    "mov.pack: mov.b64 d, {-1, 2} => b64 0x2FFFFFFFF | mov.b32 d, {1, 2} => b32 0x20001",
    "mov.unpack: mov.b64 {_, d}, 0x200000001 => b32 2 | mov.b32 {d, a}, 0x20001 => b16 1",
    "mov.globaltimer: mov.u64 a, %globaltimer;"
    "L: mov.u64 b, %globaltimer; setp.eq.u64 p, a, b; @p bra L; setp.gt.u64 d, b, a => b32 1",
    "nanosleep: mov.u32 d, 100; #.u32 d => b32 100",
    "selp: #.b32 d, 3, 4, 1 => b32 3 | #.f64 d, 3, 4, 0 => b64 4",
    "cvt: #.s64.s32 d, 0xFFFFFFFF => b64 -1 | #.u64.u32 d, -1 => b64 0xFFFFFFFF |"
    "#.s16.s8 d, 0x180 => b16 -128 | #.f64.f32 d, 0f3F800000 => b64 0d3FF0000000000000 |"
    "#.f32.f16 d, 0xC001 => b32 0fC0002000 | #.f32.f16 d, 1 => b32 0f33800000 |"
    "#.f32.f16 d, 0xFC00 => b32 0fFF800000 | #.f32.f16 d, 0xFC01 => b32 0x7FFFFFFF",
    "cvt.rn: #.f32.s16 d, 65535 => b32 0fBF800000 | #.f32.u32 d, 16777219 => b32 0f4B800002 |"
    "#.f32.f64 d, 0d3FD5555555555555 => b32 0f3EAAAAAB |"
    "#.f16.f32 d, 0fBF803000 => b16 0xBC02 |"
    "#.f16x2.f32 d, 0f3F801000, 0fBF803000 => b32 0x3C00BC02 |"
    "#.f16x2.f32 d, 0f477FF000, 0f477FEFFF => b32 0x7C007BFF |"
    "#.f16x2.f32 d, 0fFFC00000, 0f33C00000 => b32 0x7FFF0002",
    "cvt.rzi: #.s32.f32 d, 0fBFE00000 => b32 -1 | #.s32.f32 d, 0f7F800000 => b32 0x7FFFFFFF |"
    "#.u32.f32 d, 0fBFE00000 => b32 0 | #.s32.f32 d, 0f7FC00000 => b32 0",
    "cvt.rni: #.s32.f32 d, 0f40200000 => b32 2 | #.f32.f32 d, 0f3FC00000 => b32 0f40000000",
    "cvt.rmi: #.f32.f32 d, 0fBFA00000 => b32 0fC0000000",
    "cvt.rpi: #.f32.f32 d, 0f3FA00000 => b32 0f40000000",
    "cvta: #.shared.u64 b, b; ld.u32 d, [b] => b32 12",
    "cvta.to: cvta.local.u64 a, l; st.u32 [a], t; #.local.u64 a, a; ld.local.u32 d, [a] => b32 5",
    "ld: #.global.nc.v2.u32 {d, _}, [a] => b32 12 | st.u8 [a], 255; #.s8 d, [a] => b32 -1 |"
    "st.u8 [a], 255; add.s64 a, a, 4; #.u8 d, [a+-4] => b32 255",
    "st: #.global.wb.v2.u16 [a+4], {1, 2}; ld.u64 d, [a] => b64 0x200010000000C",
    "atom.add: #.global.u32 d, [g+256], 2 => b32 10 |"
    "#.f32 d, [g+256], 0f3F800000 => b32 0f40A00000",
    "atom.min: #.s32 d, [a], -1; ld.u32 d, [a] => b32 -1",
    "atom.max: #.u32 d, [a], -1; ld.u32 d, [a] => b32 -1",
    "atom.inc: #.u32 d, [g+256], 3 => b32 1",
    "atom.and: #.shared.b32 d, [b], 10; ld.shared.u32 d, [b] => b32 8",
    "atom.or: #.b32 d, [a], 10; ld.u32 d, [a] => b32 14",
    "atom.xor: #.b64 d, [a], 10; ld.u32 d, [a] => b32 6",
    "atom.exch: #.b32 d, [g+256], t => b32 4",
    "atom.cas: #.b32 d, [g+256], 0, t => b32 1",
    "bra: mov.u32 d, 0; L: add.u32 d, d, 2; setp.ge.u32 p, d, t; @!p # L => b32 6",
    "bra.uni: mov.u32 d, 1; # L; mov.u32 d, 2; L: => b32 1",
    "ret: setp.gt.u32 p, t, 5; @p #; activemask.b32 d => b32 63",
    "exit: setp.lt.u32 p, t, 5; @p #; vote.sync.ballot.b32 d, 1, -1 => b32 -32",
    "trap: # => fault trap",
    "activemask: setp.gt.u32 p, t, 7; @p bra L; #.b32 d; L: => b32 255 |"
    "setp.gt.u32 p, t, 7; @p bra L; mov.u32 d, 0; L: #.b32 d => b32 -1",
    "griddepcontrol.wait: st.u32 [a], 7; #; ld.u32 d, [a] => b32 7",
    "griddepcontrol.launch_dependents: st.u32 [a], 7; #; ld.u32 d, [a] => b32 7",
    "membar.gl: st.u32 [a], 7; #; ld.u32 d, [a] => b32 7",
    "bar.sync: st.shared.u32 [b], t; # 0; ld.shared.u32 d, [s+56] => b32 7",
    "bar.warp.sync: st.shared.u32 [b], t; # -1; ld.shared.u32 d, [s+56] => b32 7",
    "shfl.sync.up: #.b32 d, t, 2, 0, -1 => b32 3 | #.b32 d, t, 6, 0, -1 => b32 5 |"
    "#.b32 a|d, t, 2, 0x1C00, -1 => b32 0",
    "shfl.sync.down: #.b32 d, t, 3, 31, -1 => b32 8 | #.b32 d, t, 3, 0x181F, -1 => b32 5",
    "shfl.sync.bfly: mov.u32 d, t; #.b32 d, d, 6, 31, -1 => b32 3",
    "shfl.sync.idx: #.b32 d, t, 10, 31, -1 => b32 10 | #.b32 d, t, 10, 0x1C1F, -1 => b32 6",
    "vote.sync.ballot: setp.lt.u32 p, t, 3; #.b32 d, p, -1 => b32 7 |"
    "setp.lt.u32 p, t, 8; selp.b32 a, 255, -256, p; #.b32 d, 1, a => b32 255",
    "vote.sync.any: setp.eq.u32 p, t, 3; #.pred d, p, -1 => b32 1 | #.pred d, 0, -1 => b32 0",
    "vote.sync.all: setp.ne.u32 p, t, 3; #.pred d, p, -1 => b32 0 | #.pred d, 1, -1 => b32 1",
    "vote.sync.uni: setp.ne.u32 p, t, 3; #.pred d, p, -1 => b32 0 | #.pred d, 0, -1 => b32 1",
};

/// What each says of a number that is less than another, equal, greater, and a NaN.
const std::vector<std::string> kComparisons{
    "setp.eq: 0100",  "setp.ne: 1010",  "setp.lt: 1000",  "setp.le: 1100",  "setp.gt: 0010",
    "setp.ge: 0110",  "setp.num: 1110", "setp.equ: 0101", "setp.neu: 1011", "setp.ltu: 1001",
    "setp.leu: 1101", "setp.gtu: 0011", "setp.geu: 0111", "setp.nan: 0001"};

std::string instruction_of(const std::string& example) {
  return example.substr(0, example.find(':'));
}

std::string name_of_example(const testing::TestParamInfo<std::string>& info) {
  std::string name = instruction_of(info.param);
  std::replace(name.begin(), name.end(), '.', '_');
  return name;
}

void expect_result(const std::string& code, const std::string& type, std::string_view value) {
  Snippet snippet(kLanes);
  snippet.launch.max_steps = 1'000'000;
  const std::string fault = snippet.run(
      "mad.wide.u32 a, t, 8, g; mad.lo.u32 b, t, 8, s; st.u64 [a], 12; st.shared.u64 [b], 12;" +
      code + "; setp.eq.u32 q, t, 5; @q st." + (type == "fault" ? "b32" : type) + " [g+1016], d");
  if (type == "fault") {
    EXPECT_TRUE(fault.starts_with(value)) << fault;
    return;
  }
  EXPECT_EQ(fault, "") << code;
  const std::uint64_t mask = ~std::uint64_t{0} >> (64 - std::stoi(type.substr(1)));
  EXPECT_EQ(snippet.global.back(), parse_number(value) & mask) << code;
}

using PtxInstruction = testing::TestWithParam<std::string>;
TEST_P(PtxInstruction, GivesWhatTheIsaSays) {
  const std::string name = instruction_of(GetParam());
  std::string rest = GetParam().substr(name.size() + 1) + " |";
  while (rest.contains('#')) rest.replace(rest.find('#'), 1, name);
  for (; !rest.empty(); rest.erase(0, rest.find(" |") + 2)) {
    const std::size_t arrow = rest.find(" => ");
    const auto words = split(std::string_view(rest).substr(arrow), " ");
    expect_result(rest.substr(0, arrow), std::string(words.at(1)), words.at(2));
  }
}
INSTANTIATE_TEST_SUITE_P(All, PtxInstruction, testing::ValuesIn(kExamples), name_of_example);

using PtxComparison = testing::TestWithParam<std::string>;
TEST_P(PtxComparison, HoldsForItsRelationsInEveryType) {
  const std::map<std::string, std::vector<std::string>> other_operands{
      {".f32", {"0fBF800000", "0f3F800000", "0f40000000", "0f7FC00000"}},
      {".f64", {"0dBFF0000000000000", "0", "0d4000000000000000", "0d7FF8000000000000"}},
      {".s16", {"0xFFFF", "1", "2"}},
      {".u16", {"0x10000", "1", "-1"}},
      {".s32", {"0xFFFFFFFF", "1", "2"}},
      {".u32", {"0x100000000", "1", "-1"}},
      {".s64", {"-1", "1", "0xFFFFFFFF"}},
      {".u64", {"0", "1", "-1"}}};
  const std::string name = instruction_of(GetParam());
  for (const auto& [type, values] : other_operands) {
    if (type[1] != 'f' && name.size() > std::strlen("setp.eq")) continue;
    for (std::size_t i = 0; i < values.size(); ++i) {
      expect_result(name + type + " d, " + values[i] + ", " + values[1], "b32",
                    GetParam().substr(name.size() + 2 + i, 1));
    }
  }
}
INSTANTIATE_TEST_SUITE_P(All, PtxComparison, testing::ValuesIn(kComparisons), name_of_example);

TEST(PtxInstructionSet, HasATestForEachInstruction) {
  std::set<std::string> tested;
  for (const auto& examples : {kExamples, kComparisons}) {
    for (const std::string& example : examples) tested.insert(instruction_of(example));
  }
  for (const auto& [opcode, operation] : instruction_set()) {
    std::string name;
    for (const std::string_view part : split(opcode, ".")) {
      const bool is_type = part == "pred" || part.find_first_of("1368") == 1;
      if (!is_type) name.append(name.empty() ? "" : ".").append(part);
    }
    EXPECT_TRUE(tested.contains(name)) << opcode;
  }
}

}  // namespace

}  // namespace mergewise::ptx
