// SPDX-License-Identifier: Apache-2.0
#include "bench/core/table.hpp"

#include <gtest/gtest.h>

namespace mergewise {
namespace {

TEST(Table, ColumnsAreAsWideAsTheirWidestCell) {
  EXPECT_EQ(format_table({"id", "n"}, {{"long name", "1"}, {"x", "1000"}}),
            "id            n\nlong name     1\nx          1000\n");
}

TEST(Table, ALongRemarkGoesBelowItsRow) {
  const std::string first(130, 'x');
  EXPECT_EQ(format_table({"strategy", "remarks"}, {{"a", first + " and so on"}, {"b", "short"}}),
            "strategy  remarks\na\n    " + first + " and\n    so on\nb           short\n");
}

TEST(Table, TheWidestColumnIsWrappedAndLosesNothing) {
  const std::string word(100, 'x');
  const std::string pad(134 - word.size(), ' ');
  EXPECT_EQ(format_table({"", "n"}, {{word + " " + word, "1000"}}),
            std::string(139, ' ') + "n\n" + word + pad + "  1000\n" + word + "\n");
}

TEST(Table, AnIdStaysWholeEvenIfTheTableIsThenTooWide) {
  std::vector<std::string> row(7, std::string(20, '1'));
  row.front() = "reduce_scatter";
  EXPECT_NE(format_table(std::vector<std::string>(7, "n"), {row}).find("reduce_scatter"),
            std::string::npos);
}

TEST(Table, AWordThatIsTooLongIsCutBetweenCharacters) {
  const std::string start(139, 'x');
  EXPECT_EQ(format_table({"id"}, {{start + "\u00e9z"}}), "id\n" + start + "\n\u00e9z\n");
}

}  // namespace
}  // namespace mergewise
