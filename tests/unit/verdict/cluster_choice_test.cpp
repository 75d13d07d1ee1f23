// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/cluster_choice.hpp"

#include "bench/core/size_list.hpp"

#include <gtest/gtest.h>

#include <vector>

namespace mergewise {
namespace {

// Returns whether a tuned cap is advised for two jobs, whose steps it changes like this.
bool advises_cap(const ChangePair& first_job, const ChangePair& second_job) {
  std::vector<CaseRecord> cases(4);
  cases[0].choice.strategy = cases[1].choice.strategy = "ddp";
  cases[2].choice.strategy = cases[3].choice.strategy = "tuned";
  cases[2].planned.tuned.set(kBucketCapMb, 5.0);
  cases[3].planned.tuned.set(kBucketCapMb, 50.0);
  const ChangePair mean{
      .with_slowdown = (first_job.with_slowdown + second_job.with_slowdown) / 2,
      .without_slowdown = (first_job.without_slowdown + second_job.without_slowdown) / 2};
  ClusterRanking ranking;
  ranking.baselines = {0, 1};
  ranking.entries.push_back({.label = "tuned",
                             .place = 1,
                             .cases = {2, 3},
                             .changes = {first_job, second_job},
                             .score = mean});
  choose_settings(ranking, cases);
  return ranking.changes_ddp;
}

TEST(ClusterChoice, AdvisesACapOnlyIfSomeJobGainsUnderBothAssumptions) {
  const ChangePair gains_if_slowed{.with_slowdown = -0.1, .without_slowdown = 0.01};
  const ChangePair gains_if_not_slowed{.with_slowdown = 0.01, .without_slowdown = -0.1};
  const ChangePair always_gains{.with_slowdown = -0.1, .without_slowdown = -0.1};
  EXPECT_TRUE(advises_cap(gains_if_slowed, always_gains));
  EXPECT_FALSE(advises_cap(gains_if_slowed, gains_if_not_slowed));
}

}  // namespace
}  // namespace mergewise
