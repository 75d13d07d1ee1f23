// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/budget.hpp"

#include <gtest/gtest.h>

namespace mergewise {
namespace {

BudgetShares shares_for(std::initializer_list<Nanoseconds> guesses) {
  BudgetShares shares;
  for (const Nanoseconds guess : guesses) shares.add(guess);
  return shares;
}

TEST(BudgetShares, ASetGetsItsNeedBeforeTheRestIsShared) {
  const BudgetShares shares = shares_for({10, 30, 60});
  EXPECT_EQ(shares.share(300), 30);
  EXPECT_EQ(shares.share(20), 10);
  EXPECT_EQ(shares.share(4), 4);
  EXPECT_TRUE(shares.fits(4));
}

TEST(BudgetShares, LearnsFromTheFinishedSets) {
  BudgetShares shares = shares_for({10, 30, 60});
  shares.finish(20);
  EXPECT_EQ(shares.remaining_need(), 180);
  EXPECT_TRUE(shares.fits(60));
  EXPECT_FALSE(shares.fits(59));
}

TEST(BudgetShares, ATinySetSaysLittleAboutALargeOne) {
  BudgetShares shares = shares_for({1, 1000});
  shares.finish(6);
  EXPECT_EQ(shares.next_need(), 1050);
}

}  // namespace
}  // namespace mergewise
