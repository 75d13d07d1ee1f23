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
  EXPECT_EQ(format_table({"strategy", "remarks"}, {{"a", first + " and so on"}, {"b", "short"}}, 1,
                         LastColumn::kRemarks),
            "strategy  remarks\na\n    " + first + " and\n    so on\nb           short\n");
}

TEST(Table, TheWidestColumnIsWrappedAndLosesNothing) {
  const std::string word(100, 'x');
  const std::string pad(134 - word.size(), ' ');
  EXPECT_EQ(format_table({"", "n"}, {{word + " " + word, "1000"}}),
            std::string(139, ' ') + "n\n" + word + pad + "  1000\n" + word + "\n");
}

TEST(Table, AnIdStaysWholeEvenIfTheTableIsThenTooWide) {
  const std::string id = std::string(139, 'x') + "\u00e9z";
  EXPECT_EQ(format_table({"id"}, {{id}, {"short"}}), "id\n" + id + "\nshort\n");
}

}  // namespace
}  // namespace mergewise
