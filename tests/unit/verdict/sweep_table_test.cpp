// SPDX-License-Identifier: Apache-2.0
#include "tests/support/ranking_text.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace mergewise {
namespace {

std::vector<CaseRecord> swept_records(int ranks) {
  std::vector<CaseRecord> records;
  for (const auto& [setting, median] : {std::pair(kUnswept, 120e6),
                                        {"max_ctas=4", 105e6},
                                        {"max_ctas=8", 106e6},
                                        {"register_buffers=true", 101e6}}) {
    CaseRecord& record = records.emplace_back();
    record.choice.strategy = "ddp";
    record.job.ranks = ranks;
    record.job.running_ranks = ranks;
    record.outcome.status = CaseStatus::kOk;
    record.choice.sweep = setting;
    record.timed.summary.emplace().count = 20;
    record.timed.summary->median = median;
    record.timed.summary->interval.low = median - 1e6;
    record.timed.summary->interval.high = median + 1e6;
    record.recorded.breakdown.emplace().busy_ns = 18e6;
    record.compute_alone_ns = 100e6;
    record.recorded.compute_slowdown_ns = 2e6;
  }
  records.back().outcome.not_used = "register_buffers not used because of a test";
  return records;
}

TEST(SweepTable, NamesTheBestOfTheSettingsThatTookEffectAndItsTies) {
  const std::string text = ranking(swept_records(4));
  EXPECT_THAT(text, testing::ContainsRegex("max_ctas=4 +\\+2.0 % +18.00 +105.00 "));
  EXPECT_EQ(screen_of(swept_records(4)).verdict.entries.back().finding,
            "Best total: max_ctas=4; it cannot be told from max_ctas=8.");
  EXPECT_THAT(text, testing::HasSubstr("not used because of a test"));
}

TEST(SweepTable, NamesNoBestSettingFromTooFewSamples) {
  std::vector<CaseRecord> records = swept_records(4);
  for (CaseRecord& record : records) record.timed.summary->count = 2;
  EXPECT_THAT(screen_text(screen_of(records)),
              testing::HasSubstr("too few samples to name a best setting"));
}

TEST(SweepTable, ShowsOnlyTheSlowdownOfOneGpu) {
  const std::string text = ranking(swept_records(1));
  EXPECT_THAT(text, testing::ContainsRegex("max_ctas=4 +\\+2.0 %\n"));
  EXPECT_THAT(text, testing::Not(testing::ContainsRegex("transfer|105")));
  EXPECT_THAT(screen_text(screen_of(swept_records(1))), testing::Not(testing::HasSubstr("Best")));
}

}  // namespace

}  // namespace mergewise
