// SPDX-License-Identifier: Apache-2.0
#include "bench/result/trust.hpp"
#include "tests/support/ranking_text.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace mergewise {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

CaseRecord ranked_case(std::size_t samples, std::int64_t cap = 1) {
  CaseRecord record;
  record.choice.strategy = "ddp";
  record.choice.options = Options({{"cap_bytes", cap}, {"unit", "tensor"}});
  record.outcome.status = CaseStatus::kOk;
  record.planned.plan = plan_from_ends("ddp", {3});
  record.timed.samples_ns.assign(samples, 7e6);
  record.timed.summary = summarize(record.timed.samples_ns, 1, 1);
  return record;
}

TEST(Ranking, TellsRowsApartByTheOptionsThatDiffer) {
  EXPECT_THAT(ranking({ranked_case(5, 1), ranked_case(5, 2)}),
              ContainsRegex("ddp cap_bytes=1  .*ddp cap_bytes=2  "));
  EXPECT_THAT(ranking({ranked_case(5)}), HasSubstr("ddp cap_bytes=1  "))
      << "a bare `ddp` is the default";
  CaseRecord listed = ranked_case(5);
  listed.choice.options.set("caps", std::string("1,2"));
  EXPECT_THAT(ranking({ranked_case(5), listed}), HasSubstr("ddp caps=1,2  "));
}

TEST(Ranking, ShowsAnIntervalFromFiveSamplesOn) {
  EXPECT_THAT(ranking({ranked_case(4)}), HasSubstr("7.0 (4 samples)"));
  EXPECT_THAT(ranking({ranked_case(5)}), HasSubstr("7.0 [7.0, 7.0]"));
}

TEST(Ranking, CountsAGroupOfTwoPhasesOnce) {
  CaseRecord record = ranked_case(5);
  record.planned.plan.groups = {{0, 3, Collective::kReduceScatter, {}},
                                {0, 3, Collective::kAllGather, BeforeForward{}}};
  EXPECT_THAT(ranking({record}), ContainsRegex("ddp cap_bytes=1 +1 "));
}

TEST(Ranking, SaysWhenCompressingSendsMore) {
  CaseRecord record = ranked_case(5);
  CompressionRecord& sent = record.timed.compression.emplace();
  sent.dense_sent_bytes = 150;
  sent.planned_sent_bytes = 90;
  EXPECT_THAT(ranking({record}), Not(HasSubstr("more than")));
  sent.planned_sent_bytes = 180;
  EXPECT_THAT(ranking({record}), HasSubstr("sends more than none: 1.20 times the bytes"));
}

TEST(Ranking, MakesARemarkOnAllRowsOnce) {
  std::vector cases{ranked_case(5, 1), ranked_case(5, 2), ranked_case(5, 1)};
  cases[0].outcome.flags = cases[1].outcome.flags = {Flag::kLinkEmulated, Flag::kOversubscribed};
  cases[2].outcome.flags = {Flag::kLinkEmulated};
  cases[2].job.ranks = 2;
  const std::string text = ranking(cases);
  EXPECT_THAT(text,
              ContainsRegex("All of these cases: oversubscribed\n.*All cases: link_emulated\n"));
  for (const std::string& flag : cases[0].outcome.flags.names())
    EXPECT_EQ(text.find(flag), text.rfind(flag));
}

CaseRecord flagged_case(std::size_t samples, const char* stopped, Flags flags) {
  CaseRecord record = ranked_case(samples);
  record.job.model = "tiny";
  record.timed.stopped = stopped;
  record.outcome.flags = std::move(flags);
  return record;
}

std::string distrust_of(const std::vector<CaseRecord>& cases) {
  return warning_on(cases, Warning::kDistrusted);
}

TEST(Ranking, SaysAtTheEndWhatDisturbedARunAndWhatToDo) {
  EXPECT_THAT(
      distrust_of(
          {flagged_case(2, "budget", {Flag::kFewSamples, Flag::kMachineBound, Flag::kUnstable}),
           flagged_case(4, "budget", {Flag::kFewSamples}), flagged_case(10, "target", {})}),
      testing::EndsWith(
          "Do not trust the times marked \"!\": 2 of 3 cases "
          "got only 2 to 4 samples, "
          "1 measured this "
          "machine instead of the emulated link and 1 did not settle during warm-up, so run "
          "again on an idle machine with a larger --budget, or emulate a slower link."));
}

TEST(Ranking, AdvisesOnlyWhatHelpsAgainstTheDisturbance) {
  EXPECT_THAT(distrust_of({flagged_case(1, "max", {Flag::kFewSamples})}),
              HasSubstr("got only 1 sample, so run again on an idle machine with --samples "
                        "10 or more."));
  EXPECT_THAT(distrust_of({flagged_case(50, "max", {Flag::kUnstable})}),
              HasSubstr("during warm-up, so run again on an idle machine."));
  EXPECT_THAT(distrust_of({flagged_case(20, "budget", {Flag::kMachineBound})}),
              HasSubstr("so run again on an idle machine, or emulate a slower link."));
}

TEST(Ranking, HasNoSuchSentenceAfterAHealthyTable) {
  const CaseRecord healthy =
      flagged_case(10, "target", {Flag::kLinkEmulated, Flag::kOversubscribed});
  EXPECT_THAT(distrust_of({healthy}), Not(HasSubstr("Do not trust")));
  CaseRecord other = flagged_case(2, "budget", {Flag::kFewSamples});
  other.job.model = "other";
  EXPECT_THAT(ranking({healthy, other}), Not(HasSubstr("Do not trust")));
  EXPECT_THAT(distrust_of({healthy, other}), HasSubstr("1 of 2 cases"));
  const std::vector both{healthy, other};
  EXPECT_THAT(distrust_text(both, decide_verdict(both)),
              HasSubstr("Do not trust the time of `ddp cap_bytes=1` on other: 1 of 2"));
}

TEST(Ranking, DoubtsNoTimesThatItDoesNotShow) {
  EXPECT_THAT(distrust_of({flagged_case(2, "max", {Flag::kEmulatedGpu, Flag::kFewSamples})}),
              Not(HasSubstr("Do not trust")));
  CaseRecord unmeasured = flagged_case(2, "", {Flag::kUnstable});
  unmeasured.timed.summary.reset();
  EXPECT_THAT(distrust_of({unmeasured}), Not(HasSubstr("Do not trust")));
}

}  // namespace

}  // namespace mergewise
