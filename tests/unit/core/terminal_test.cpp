// SPDX-License-Identifier: Apache-2.0
#include "bench/core/terminal.hpp"

#include "bench/core/table.hpp"

#include <gtest/gtest.h>

namespace mergewise {
namespace {

class NarrowTerminal : public testing::Test {
 protected:
  void SetUp() override { set_terminal_columns(30); }
  void TearDown() override { set_terminal_columns(std::nullopt); }
};

TEST(Terminal, APipeKeepsLongLines) {
  const std::string line = std::string(100, 'a') + " " + std::string(100, 'b') + "\n";
  EXPECT_EQ(fit_to_terminal(line), line);
}

TEST_F(NarrowTerminal, LinesContinueBelowTheirText) {
  EXPECT_EQ(
      fit_to_terminal("Costs:  calibrated in this very run\n\n- a dash and then a long sentence"),
      "Costs:  calibrated in this\n        very run\n\n- a dash and then a long\n  sentence");
}

TEST_F(NarrowTerminal, CommandsAndCallsStayWhole) {
  const std::string command = "mergewise plan --profile 'a b.json' --export ddp";
  EXPECT_EQ(fit_to_terminal("  srun " + command), "  srun " + command);
  EXPECT_EQ(fit_to_terminal("- Horovod: " + command), "- Horovod:\n  " + command);
  EXPECT_EQ(fit_to_terminal("see `" + command + "` too"), "see\n    `" + command + "`\n    too");
  EXPECT_EQ(fit_to_terminal("use Parallel(model, list=[1, 2, 3, 4])"),
            "use\n    Parallel(model, list=[1, 2, 3, 4])");
}

TEST_F(NarrowTerminal, ColumnsThatDoNotFitContinueBelowWithTheNamesOfTheRows) {
  EXPECT_EQ(
      format_table({"id", "a", "b", "c", "d"},
                   {{"first", "11111111", "22222222", "33333333", "44444444"}, {"next", "1"}}),
      "id            a         b\nfirst  11111111  22222222\nnext          1\n\n"
      "id            c         d\nfirst  33333333  44444444\n");
}

TEST_F(NarrowTerminal, ANameThatLeavesNoRoomGetsALineOfItsOwn) {
  EXPECT_EQ(format_table({"id", "n"}, {{"a_name_of_twenty_six_bytes", "1"}, {"b", "22222222"}}),
            "id                           n\na_name_of_twenty_six_bytes\n"
            "                             1\nb                     22222222\n");
}

TEST_F(NarrowTerminal, ALongRemarkOfManyRowsBecomesAFootnote) {
  const std::string remark = "the same remark in each row";
  EXPECT_EQ(format_table({"id", "remarks"}, {{"a", remark}, {"b", remark}, {"c", remark}}, 2,
                         LastColumn::kRemarks),
            "id  remarks\na   [1]\nb   [1]\nc   [1]\n[1] the same remark in each\n    row\n");
}

}  // namespace
}  // namespace mergewise
