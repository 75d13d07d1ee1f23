// SPDX-License-Identifier: Apache-2.0
// Tests that a verdict claims no more than its table shows, and hides no loss.
#include "bench/result/case_labels.hpp"
#include "bench/verdict/places.hpp"
#include "bench/verdict/rivals.hpp"
#include "bench/verdict/versus.hpp"
#include "tests/support/ranking_text.hpp"
#include "tests/unit/verdict/timed_cases.hpp"

#include <gmock/gmock.h>

#include <cmath>

namespace mergewise {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

class FairVerdict : public TimedCasesTest {
 protected:
  // Adds a job on a named network with these steps of three plans. A negative step is bound.
  void add_job(double gbps, double ddp, double wfbp, double single) {
    std::size_t plan = 0;
    for (const auto& [strategy, step] :
         {std::pair("ddp", ddp), {"wfbp", wfbp}, {"single", single}}) {
      CaseRecord& record = add(strategy, ++plan, std::abs(step));
      record.job.cluster = "lan";
      record.job.gbps = gbps;
      record.outcome.flags.add(Flag::kLinkEmulated);
      if (step < 0) record.outcome.flags.add(Flag::kMachineBound);
    }
  }

  [[nodiscard]] std::string said() const { return screen_of(cases).verdict.entries.at(0).finding; }

  [[nodiscard]] std::string answered() const { return screen_of(cases).verdict.answer.at(0); }

  [[nodiscard]] StrategyVerdict against(const std::string& baseline) const {
    StrategyVerdict verdict = decide_verdict(cases);
    add_versus(verdict, StepEvidence(cases, false), baseline);
    return verdict;
  }
};

TEST_F(FairVerdict, ABoundCaseLeadsIfItsBoundBeatsTheOthers) {
  add_job(1, 100, -88, 120);
  const JobRanking ranking = decide_verdict(cases).rankings.at(0);
  EXPECT_EQ(ranking.standing, Standing::kWinner);
  EXPECT_EQ(ranking.leader, 1U);
  EXPECT_THAT(said(), HasSubstr("wfbp is the fastest"));
}

TEST_F(FairVerdict, AnyOtherBoundCaseMakesItsJobUnclear) {
  for (const auto& [ddp, wfbp, single] :
       {std::tuple(100, -130, 120), {-100, 90, 120}, {100, -80, -90}, {100, -100, 120}}) {
    cases.clear();
    add_job(1, ddp, wfbp, single);
    EXPECT_EQ(decide_verdict(cases).rankings.at(0).standing, Standing::kNoisy);
    for (const std::string& text : {said(), summary_of_run(cases)})
      EXPECT_THAT(text, HasSubstr("is unclear which strategy is the fastest, since this machine"));
  }
}

TEST_F(FairVerdict, AScoreIsUnclearIfItLeavesOutABoundStrategy) {
  for (const char* name : {"a", "b"}) {
    model = name;
    add_job(1, 100, -130, 120);
  }
  EXPECT_THAT(summary_of_run(cases), HasSubstr("unclear which strategy is the fastest in 2 jobs"));
  EXPECT_EQ(
      answered(),
      "It is open what better buckets save, since this machine was too slow to tell in both jobs.");
}

TEST_F(FairVerdict, OverNetworksHasTheGainsAndTheOpenJobs) {
  add_job(1, 100, 80, 120);
  add_job(2, 100, 90, 120);
  add_job(10, 100, 115, 120);
  add_job(25, 100, -130, 120);
  EXPECT_THAT(
      answered(),
      AllOf(
          HasSubstr("save 10 to 20 % against DDP's default on lan at 1 Gbit/s and lan at 2 Gbit/s"),
          HasSubstr("and nothing on lan at 10 Gbit/s"),
          HasSubstr("too slow to tell on lan at 25 Gbit/s.")));
}

TEST_F(FairVerdict, DoesNotCountAJobOfOneRank) {
  add("ddp", 1, 50).job.ranks = 1;
  add("wfbp", 2, 50).job.ranks = 1;
  add_job(1, 100, 80, 120);
  add_job(2, 100, 90, 120);
  const Headline headline = decide_verdict(StepEvidence(cases, true)).headlines.at(0);
  EXPECT_EQ(std::pair(headline.jobs_led, headline.jobs), std::pair(2UZ, 2UZ));
}

TEST_F(FairVerdict, ARowLosesAPlaceIfAnyRowOfItBeatsIt) {
  std::vector<RankedCase> rows(3);
  for (std::size_t i = 0; i < rows.size(); ++i) rows[i].index = i;
  const Standing standing = assign_places(rows, [](const RankedCase&, const RankedCase& earlier) {
    return earlier.index == 0 ? Ordering::kInconclusive : Ordering::kSlower;
  });
  EXPECT_EQ(standing, Standing::kNoisy);
  EXPECT_TRUE(rows[1].leads && rows[1].place == 1);
  EXPECT_TRUE(!rows[2].leads && !rows[2].noisy && rows[2].place == 3);
}

TEST_F(FairVerdict, ComparesTheBaselineWithEachRival) {
  add_job(1, 100, 50, 200);
  add_job(2, 100, 128, 200);
  add_job(10, -100, 140, 200);
  const std::vector<RivalsTable> tables = rivals_tables(cases, against("wfbp"));
  ASSERT_EQ(tables.size(), 1U);
  EXPECT_THAT(tables[0].lines.at(0).cells, ElementsAre("ddp", "+25.0 %", "+25.0 to +25.0 %",
                                                       "-21.9 to +100.0 %", "2", "1", "3", "1"));
  EXPECT_EQ(tables[0].lines.at(1).cells.front(), "single");
}

TEST_F(FairVerdict, SaysWhichCompressorTheBaselineHad) {
  add("ddp", 1, 100);
  add("wfbp", 2, 80);
  compressor = "topk";
  add("ddp", 1, 60);
  add("omgs", 2, 40);
  EXPECT_EQ(versus_cell(cases, against("wfbp"), 3), "-50.0 % (uncompressed)");
  EXPECT_EQ(versus_cell(cases, against("omgs"), 1), "+100.0 % (topk)");
  EXPECT_THAT(versus_cell(cases, against("ddp"), 3), Not(HasSubstr("(")));
  EXPECT_THAT(rivals_tables(cases, against("omgs")).at(0).title, HasSubstr("omgs with topk"));
}

TEST(MarginText, HasBothSidesOfAWideAndLopsidedInterval) {
  EXPECT_EQ(margin_text(0.1, 0.3, 9.1, 1), "0.3");
  EXPECT_EQ(margin_text(8.6, 175.6, 9.1, 1), "+175.6/-8.6");
}

}  // namespace
}  // namespace mergewise
