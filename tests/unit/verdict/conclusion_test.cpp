// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/conclusion.hpp"

#include "bench/verdict/conclusion_text.hpp"
#include "bench/result/untimed.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

namespace mergewise {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

class RunConclusion : public ::testing::Test {
 public:
  // The times are in ms. A step is its compute and its exposed communication.
  CaseRecord& add(const char* strategy, std::size_t first_bucket, double compute, double busy,
                  double exposed) {
    CaseRecord& record = cases.emplace_back();
    record.workload = model;
    record.compressor = compressor;
    record.strategy = strategy;
    record.status = CaseStatus::kOk;
    record.plan = plan_from_ends(strategy, {first_bucket, 9});
    record.block = 2;
    for (int i = 0; i < samples; ++i)
      record.samples_ns.push_back(1e6 * (compute + exposed) *
                                  (1 + noise * std::normal_distribution()(random)));
    record.summary = summarize(record.samples_ns, record.block, 1);
    Breakdown& breakdown = record.breakdown.emplace();
    breakdown.iteration_ns = 1e6 * (compute + exposed);
    breakdown.labels_ns = {
        {"compute", 1e6 * compute}, {"transfer", 0.75e6 * exposed}, {"wait", 0.25e6 * exposed}};
    breakdown.busy_ns = 1e6 * busy;
    breakdown.hidden_ns = 1e6 * (busy - exposed);
    return record;
  }

  std::vector<CaseRecord> cases;
  std::string model = "net";
  std::string compressor = "none";
  int samples = 10;
  double noise = 0;
  std::mt19937_64 random{1};
};

TEST_F(RunConclusion, NamesTheWinnerAndSplitsItsGain) {
  add("ddp", 1, 100, 80, 50);
  add("mg_wfbp", 2, 103, 70, 17);
  add("wfbp", 3, 100, 130, 30);
  EXPECT_EQ(conclusion_text(cases),
            "Without compression, MG-WFBP wins: over DDP's buckets, it saves 30.0 ms (20.0 %), "
            "with 10.0 ms less "
            "communication, 23.0 ms more overlap and 3.0 ms more cost to compute.\n\n");
}

TEST_F(RunConclusion, SaysWhenATimelineDoesNotExplainTheMedians) {
  add("ddp", 1, 100, 80, 70).summary = summarize(std::vector(10, 150e6), 2, 1);
  add("omgs", 2, 100, 70, 20);
  EXPECT_THAT(conclusion_text(cases),
              HasSubstr("the same cost to compute (these parts may be off by 20.0 ms)"));
}

TEST_F(RunConclusion, StrategiesWithOnePlanTie) {
  add("mg_wfbp", 2, 100, 70, 20);
  add("omgs", 2, 100, 70, 25);
  add("ddp", 1, 100, 80, 50);
  EXPECT_THAT(
      conclusion_text(cases),
      HasSubstr("a tie between MG-WFBP and OMGS-SGD: over DDP's buckets, MG-WFBP saves 30.0"));
}

TEST_F(RunConclusion, FewSamplesOrAMissingCaseDecideNothing) {
  add("ddp", 1, 100, 80, 50);
  samples = 4;
  add("omgs", 2, 100, 70, 20);
  EXPECT_THAT(conclusion_text(cases),
              HasSubstr("undecided: OMGS-SGD has the lowest median, 20.0 % below"));
  cases[1].summary.reset();
  cases[1].status = CaseStatus::kPartial;
  EXPECT_THAT(conclusion_text(cases), HasSubstr("undecided"));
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
  const std::string text = conclusion_text(cases);
  EXPECT_THAT(text, ContainsRegex("strategy +resnet +bert\nddp +\\*120.0 +\\(50 %\\) +\\*400.0"));
  EXPECT_THAT(text, HasSubstr("a tie between `ddp` and MergeComp (each unbeaten in 2 of 2 jobs), "
                              "with no measurable gain"));
  EXPECT_THAT(
      text,
      ContainsRegex(
          "With topk, MergeComp wins .* most on bert, 30.0 ms .* 30.0 ms less cost to compute"));
  EXPECT_THAT(text, HasSubstr("by -62.5 % on bert (400.0 to 150.0 ms) and +25.0 % on resnet."));
}

TEST_F(RunConclusion, LeavesOutTimesThatRankNothing) {
  for (const char* flag : {kEmulatedGpuFlag, "one_rank"}) add("ddp", 1, 100, 80, 50).flags = {flag};
  EXPECT_EQ(conclusion_text(cases), "");
  add("ddp", 1, 100, 80, 50);
  EXPECT_THAT(conclusion_text(cases), Not(HasSubstr("wins")));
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
        const CompressorConclusion found = conclude_run(cases).at(0);
        winners +=
            found.standing == Standing::kWinner && (planted == 0 || found.winners[0] % 3 == 2) ? 1
                                                                                               : 0;
        const StepGain gain = found.jobs[0].over_ddp.value();
        EXPECT_NEAR(gain.parts->communication_ns + gain.parts->overlap_ns + gain.parts->compute_ns,
                    cases[0].summary->median - cases[gain.of].summary->median, 1e-3);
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
