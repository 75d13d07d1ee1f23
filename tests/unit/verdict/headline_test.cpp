// SPDX-License-Identifier: Apache-2.0
#include "bench/result/memory_flags.hpp"
#include "bench/result/untimed.hpp"
#include "bench/verdict/headline_text.hpp"
#include "tests/support/ranking_text.hpp"
#include "tests/unit/verdict/timed_cases.hpp"

#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

using RunConclusion = TimedCasesTest;

std::string sentences_of(const std::vector<CaseRecord>& cases) {
  return headlines_text(cases, decide_verdict(cases));
}

TEST_F(RunConclusion, NamesTheWinnerAndSplitsItsGain) {
  add("ddp", 1, 100, 80, 50);
  add("mg_wfbp", 2, 104, 70, 16);
  add("wfbp", 3, 100, 130, 30);
  EXPECT_EQ(sentences_of(cases),
            "Without compression, `mg_wfbp` is the fastest: -20.0 % against DDP's default (-20.0 "
            "to -20.0 %). The gain comes from 24.0 ms more overlap and 10.0 ms less communication, "
            "despite 4.0 ms more cost to compute.\n");
}

TEST_F(RunConclusion, TheCausesOfAGainAddUpToIt) {
  add("ddp", 1, 100, 80, 50);
  add("mg_wfbp", 2, 104, 70, 16);
  const StepEvidence evidence(cases, false);
  const GainParts parts = evidence.gain_parts(1, 0).value();
  EXPECT_NEAR(parts.communication_ns + parts.overlap_ns + parts.compute_ns,
              evidence.step(0) - evidence.step(1), 1);
}

TEST_F(RunConclusion, NamesNoCauseBelowATenthOfTheGain) {
  add("ddp", 1, 100, 80, 50);
  add("mg_wfbp", 2, 100.5, 82, 19.5);
  EXPECT_THAT(sentences_of(cases), HasSubstr("The gain comes from 32.5 ms more overlap.\n"));
}

TEST_F(RunConclusion, NamesNoCauseThatTheTimelinesDoNotEstablish) {
  add("ddp", 1, 100, 80, 70).timed.summary = summarize(std::vector(10, 150e6), 2, 1);
  add("omgs", 2, 100, 70, 20);
  EXPECT_THAT(sentences_of(cases), AllOf(HasSubstr("-20.0 %"), Not(HasSubstr("comes from"))));
  EXPECT_EQ(StepEvidence(cases, false).gain_parts(1, 0).value().uncertainty_ns, 20e6);
}

TEST_F(RunConclusion, StrategiesWithOnePlanTie) {
  add("mg_wfbp", 2, 100, 70, 20);
  add("omgs", 2, 100, 70, 25);
  add("ddp", 1, 100, 80, 50);
  EXPECT_THAT(sentences_of(cases),
              HasSubstr("a tie between `mg_wfbp` and `omgs`. `mg_wfbp` is at -20.0 % against"));
  const std::vector<RankedCase> rows = decide_verdict(cases).rankings.at(0).rows;
  EXPECT_THAT((std::vector{rows[0].place, rows[1].place, rows[2].place}), ElementsAre(1, 1, 3));
  EXPECT_EQ(rows[1].same_plan_as, 0U);
}

TEST_F(RunConclusion, NamesTheFastestThatDdpCanFollowToo) {
  add("ddp", 1, 200);
  add("priority", 2, 150).planned.needs = PlanNeeds::kOtherRuntime;
  EXPECT_THAT(sentences_of(cases), HasSubstr("No other buckets for DDP were compared"));
  add("single", 4, 260);
  EXPECT_THAT(sentences_of(cases), HasSubstr("None of the compared buckets measurably beats"));
  add("robust", 3, 180);
  EXPECT_THAT(sentences_of(cases), HasSubstr("DDP cannot follow `priority`. The fastest that DDP "
                                             "can follow is `robust`, at -10.0 %."));
}

TEST_F(RunConclusion, NamesTheFastestThatCanClipAfterAWinnerThatCannot) {
  add("ddp", 1, 200);
  add("priority", 2, 150).planned.needs = PlanNeeds::kNoClipping;
  add("robust", 3, 180);
  EXPECT_THAT(sentences_of(cases),
              HasSubstr("DDP cannot follow `priority`, which also rules out clipping. The fastest "
                        "that DDP can follow is `robust`"));
  add("megatron", 4, 160).planned.needs = PlanNeeds::kOtherRuntime;
  EXPECT_THAT(sentences_of(cases),
              HasSubstr("rules out clipping. The fastest that can clip is `megatron`, at -20.0 %. "
                        "The fastest that DDP can follow is `robust`, at -10.0 %."));
}

TEST_F(RunConclusion, FewSamplesOrAMissingCaseDecideNothing) {
  add("ddp", 1, 100, 80, 50);
  samples = 4;
  add("omgs", 2, 100, 70, 20);
  EXPECT_THAT(sentences_of(cases),
              HasSubstr("undecided: `omgs` has the lowest median, at -20.0 % against"));
  cases[1].timed.summary.reset();
  cases[1].outcome.status = CaseStatus::kPartial;
  EXPECT_THAT(sentences_of(cases), HasSubstr("undecided"));
}

TEST_F(RunConclusion, OneJobHasOneBaselineForAllCompressors) {
  add("ddp", 1, 200);
  compressor = "topk";
  add("ddp", 1, 160);
  add("omgs", 2, 120);
  compressor = "int8";
  add("ddp", 1, 100);
  EXPECT_THAT(ranking(cases), ContainsRegex("omgs +topk[^\n]* -40.0 %"));
  EXPECT_THAT(sentences_of(cases),
              AllOf(HasSubstr("`omgs` is the fastest: -40.0 % against DDP's default without"),
                    HasSubstr("from 200.0 to 100.0 ms (-50.0 %)"), Not(HasSubstr("-25.0")),
                    Not(HasSubstr("With int8")), Not(HasSubstr("Without compression"))));
}

TEST_F(RunConclusion, HasATableForEachCompressorAndStatesItsGainApart) {
  for (const double exposed : {20, 300}) {
    model = exposed > 100 ? "bert" : "resnet";
    compressor = "none";
    add("ddp", 1, 100, 2 * exposed, exposed);
    add("mergecomp", 2, 100, 2 * exposed, exposed);
    compressor = "topk";
    add("ddp", 1, 150, 10, 0);
    add("mergecomp", 2, 150 - exposed / 10, 10, 0);
  }
  const std::string text = sentences_of(cases);
  EXPECT_THAT(summary_of_run(cases),
              ContainsRegex(" +resnet +bert\nddp +\\*120 +\\*400\nmergecomp +\\*\\+0.0"));
  EXPECT_THAT(text, HasSubstr("a tie between DDP's default and `mergecomp` over 2 jobs.\n"));
  EXPECT_THAT(text, HasSubstr("With topk, `mergecomp` is the fastest over 2 jobs: -11.2 %"));
  EXPECT_THAT(text, HasSubstr("from 400.0 to 150.0 ms on bert and from 120.0 to 150.0 ms on res"));
  EXPECT_THAT(ranking(cases), ContainsRegex("mergecomp +topk[^\n]* -20.0 %"));
}

TEST_F(RunConclusion, ATieIsNotCountedAsAJobWon) {
  for (const char* name : {"a", "b", "c"}) {
    model = name;
    add("optimal", 2, 80);
    add("robust", 3, model == "a" ? 100 : 80);
  }
  EXPECT_THAT(summary_of_run(cases),
              HasSubstr("`optimal` is the fastest in 1 of 3 jobs, and shares first place in 2."));
}

TEST_F(RunConclusion, LeavesOutTimesThatRankNothing) {
  for (const Flag flag : {Flag::kEmulatedGpu, Flag::kOneRank})
    add("ddp", 1, 100, 80, 50).outcome.flags = {flag};
  EXPECT_THAT(decide_verdict(cases).headlines, IsEmpty());
  add("ddp", 1, 100, 80, 50);
  EXPECT_EQ(decide_verdict(cases).headlines.at(0).standing, Standing::kAlone);
  EXPECT_EQ(sentences_of(cases), "");
}

TEST_F(RunConclusion, TheBaselineIsTheCaseWithItsPlanIfItWasSkipped) {
  add("tuned", 98, 100);
  add("wfbp", 2, 150);
  skip("ddp");
  EXPECT_EQ(decide_verdict(cases).rankings.at(0).baseline, 0U);
}

TEST_F(RunConclusion, APredictionThatExceedsTheMemoryLosesToOneThatFits) {
  add("ddp", 1, 100).outcome.flags = {Flag::kExceedsMemory};
  add("fsdp", 2, 130);
  add("deepspeed", 3, 90).outcome.flags = {Flag::kGatherNotCounted};
  const JobRanking job = decide_verdict(StepEvidence(cases, true)).rankings.at(0);
  ASSERT_EQ(job.rows.size(), 2U);
  EXPECT_EQ(job.rows[0].label, "fsdp");
  EXPECT_FALSE(job.rows[1].leads);
  EXPECT_FALSE(job.rows[0].change.value().interval);
}

TEST_F(RunConclusion, NoiseSeldomMakesAWinnerAndAPlantedOneIsFound) {
  constexpr int kRuns = 200;
  noise = 0.02;
  for (const int jobs : {1, 4}) {
    for (const double planted : {0.0, 8.0}) {
      int winners = 0;
      for (int run = 0; run < kRuns; ++run) {
        cases.clear();
        for (int job = 0; job < jobs; ++job) {
          model = std::to_string(job);
          add("ddp", 1, 70, 60, 30);
          add("single", 2, 70, 60, 30);
          add("omgs", 3, 70, 60, 30 - planted);
        }
        const Headline found = decide_verdict(cases).headlines.at(0);
        const bool is_planted = found.leaders[0] % 3 == 2;
        if (found.standing == Standing::kWinner && (planted == 0 || is_planted)) ++winners;
        const GainParts parts = StepEvidence(cases, false).gain_parts(2, 0).value();
        EXPECT_NEAR(parts.communication_ns + parts.overlap_ns + parts.compute_ns,
                    cases[0].timed.summary->median - cases[2].timed.summary->median, 1e-3);
      }
      RecordProperty("winners_" + std::to_string(jobs) + (planted > 0 ? "_planted" : "_noise"),
                     winners);
      EXPECT_TRUE(planted > 0 ? winners >= 0.9 * kRuns : winners <= 0.05 * kRuns)
          << winners << " with " << jobs;
    }
  }
}

}  // namespace
}  // namespace mergewise
