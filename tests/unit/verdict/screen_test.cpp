// SPDX-License-Identifier: Apache-2.0
#include "bench/core/terminal.hpp"
#include "bench/verdict/headline_text.hpp"
#include "tests/support/ranking_text.hpp"
#include "tests/unit/verdict/timed_cases.hpp"

#include <gmock/gmock.h>

#include <sstream>

namespace mergewise {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ContainsRegex;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class OneScreen : public TimedCasesTest {
 protected:
  void TearDown() override { set_terminal_columns(std::nullopt); }

  [[nodiscard]] std::string printed() const { return screen_text(screen_of(cases)); }
  [[nodiscard]] std::string finding(std::size_t entry = 0) const {
    return screen_of(cases).verdict.entries.at(entry).finding;
  }
  void set_compute_and_ratio(double compute_ms, double comm_ratio) {
    for (CaseRecord& record : cases) {
      record.compute_alone_ns = 1e6 * compute_ms;
      record.set.comm_ratio = comm_ratio;
    }
  }
};

TEST_F(OneScreen, HasOneVerdictForEachCompressor) {
  add("ddp", 1, 100, 120, 100);
  add("priority", 2, 100, 120, 50).planned.needs = PlanNeeds::kNoClipping;
  add("optimal", 4, 180);
  compressor = "topk";
  add("ddp", 1, 120);
  add("omgs", 2, 120);
  compressor = "int8";
  add("ddp", 1, 200);
  EXPECT_EQ(finding(0),
            "priority [1] is the fastest, at -25.0 %. In plain DDP, optimal is the fastest, at "
            "-10.0 %.");
  EXPECT_EQ(finding(1), "ddp and omgs tie at -40.0 %.");
  EXPECT_EQ(finding(2), "Only ddp was measured, at +0.0 %.");
}

TEST_F(OneScreen, SaysWhatEachRowNeedsThatBeatsPlainDdp) {
  add("ddp", 1, 100, 120, 100);
  add("priority", 2, 100, 120, 50).planned.needs = PlanNeeds::kNoClipping;
  add("deferred_gather", 3, 160).planned.needs = PlanNeeds::kOtherRuntime;
  add("optimal", 4, 180);
  EXPECT_THAT(printed(), AllOf(ContainsRegex("\npriority [^\n]* -25.0 % [^\n]*\\[1]\n"),
                               ContainsRegex("\ndeferred_gather [^\n]* -20.0 % [^\n]*\\[2]\n"),
                               ContainsRegex("\\[1] needs [^;\n]*clipping"),
                               HasSubstr("[2] needs the experimental defer_updates")));
}

TEST_F(OneScreen, NoTableDeniesDdpWhatDeferUpdatesRuns) {
  for (const char* name : {"a", "b"}) {
    model = name;
    add("ddp", 1, 200);
    add("deferred_gather", 2, 150).planned.needs = PlanNeeds::kOtherRuntime;
    EXPECT_THAT(printed(), AllOf(HasSubstr("[1] needs the experimental defer_updates"),
                                 Not(HasSubstr("another runtime")), Not(HasSubstr("for DDP"))));
  }
}

TEST_F(OneScreen, ClaimsOnlyWhatWasCompared) {
  add("ddp", 1, 200);
  EXPECT_EQ(finding(), "DDP's default had no rival.");
  add("megatron", 2, 150).planned.needs = PlanNeeds::kOtherRuntime;
  add("fsdp", 3, 150).planned.needs = PlanNeeds::kOtherRuntime;
  EXPECT_THAT(finding(), AllOf(HasSubstr("megatron [1] and fsdp [1] tie"),
                               HasSubstr("had no rival"), Not(HasSubstr("fastest"))));
  samples = 4;
  add("omgs", 4, 100);
  EXPECT_THAT(finding(), AllOf(HasSubstr("too few"), Not(HasSubstr("fastest"))));
}

TEST_F(OneScreen, NamesACompressedBaseline) {
  compressor = "topk";
  add("ddp", 1, 200);
  add("omgs", 2, 150);
  EXPECT_EQ(screen_of(cases).verdict.baseline, "DDP's default with topk");
}

TEST_F(OneScreen, IsUnsureOnlyIfTheLeaderOrTheBaselineIsDistrusted) {
  add("ddp", 1, 200);
  add("optimal", 2, 150);
  add("wfbp", 3, 300);
  for (CaseRecord& record : cases) {
    record.outcome.flags = {Flag::kDrift};
    EXPECT_EQ(finding().starts_with("Unsure"), record.choice.strategy != "wfbp")
        << record.choice.strategy;
    EXPECT_THAT(printed(), ContainsRegex("\n" + record.choice.strategy + " [^\n]*!\n"));
    record.outcome.flags = {};
  }
}

TEST_F(OneScreen, BlamesTheNetworkOnlyIfItLeavesNothingToGain) {
  add("ddp", 1, 100, 2, 0.2);
  add("optimal", 2, 100, 2, 0.1);
  set_compute_and_ratio(100, 0.03);
  EXPECT_THAT(finding(), AllOf(StartsWith("Nothing is measurably faster"), HasSubstr("too fast"),
                               HasSubstr("`mergewise run papers_real`")));
  set_compute_and_ratio(60, 2);
  EXPECT_EQ(finding(), "Nothing is measurably faster than DDP's default.");
  add("wfbp", 3, 90);
  set_compute_and_ratio(90, 0.03);
  EXPECT_THAT(finding(), Not(HasSubstr("too fast")));
}

TEST_F(OneScreen, AScoreNeedsTheMostThatAnyOfItsPlansNeeds) {
  for (const char* name : {"a", "b"}) {
    model = name;
    add("ddp", 1, 200);
    add("priority", 2, 150).planned.needs = model == "a" ? PlanNeeds::kDdp : PlanNeeds::kNoClipping;
    add("deferred_gather", 3, 170).planned.needs = PlanNeeds::kOtherRuntime;
  }
  const Screen screen = screen_of(cases);
  EXPECT_THAT(screen.verdict.answer,
              Contains("Beyond plain DDP, priority saves 25 % in both jobs."));
  EXPECT_THAT(print_table(screen.tables.at(0), 100).footnotes.in_order(),
              ElementsAre(Footnote::kNoClipping, Footnote::kDeferUpdates));
}

TEST_F(OneScreen, TheLegendExplainsOnlyWhatIsShown) {
  add("ddp", 1, 100, 120, 100);
  add("a_strategy_with_a_long_name", 2, 100, 120, 50);
  set_compute_and_ratio(100, 2);
  const ScreenTable table = screen_of(cases).tables.at(0);
  const PrintedTable wide = print_table(table, 120);
  EXPECT_THAT(wide.terms, ElementsAre(Term::kStep, Term::kHidden, Term::kAdded, Term::kBar));
  EXPECT_THAT(wide.text,
              HasSubstr("  " + std::string(10, '-') + "==" + std::string(12, '#') + "\n"));
  EXPECT_THAT(print_table(table, 80).terms, ElementsAre(Term::kStep, Term::kHidden, Term::kAdded));
}

TEST_F(OneScreen, AnUncertainShareKeepsItsMarkForSlowerCompute) {
  const auto add_share = [&](const char* strategy, double slowdown_ms, double spread) {
    CaseRecord& record = add(strategy, cases.size() + 1, 100, 100, 50);
    record.compute_alone_ns = 1e6 * (100 - slowdown_ms);
    record.recorded.compute_slowdown_ns = 1e6 * slowdown_ms;
    record.recorded.breakdown->hidden_shares = {0.5 - spread, 0.5, 0.5, 0.5, 0.5 + spread};
  };
  for (const char* name : {"a", "b"}) {
    model = name;
    add_share("ddp", 0, 0);
    add_share("optimal", 10, 0);
    add_share("robust", 0, 0.2);
    add_share("tuned", 10, 0.2);
    EXPECT_THAT(
        printed(),
        AllOf(ContainsRegex("\nddp [^\n]* 50 % "), ContainsRegex("\noptimal [^\n]* 50 %\\* "),
              ContainsRegex("\nrobust [^\n]* 50 %\\? "),
              ContainsRegex("\ntuned [^\n]* 50 %\\*\\? "), HasSubstr("\n*: "), HasSubstr("\n?: ")));
  }
  cases.clear();
  add_share("ddp", 10, 0.2);
  EXPECT_THAT(printed(), AllOf(HasSubstr("\n*: "), HasSubstr("\n?: ")));
}

TEST_F(OneScreen, AFailedCaseKeepsItsRowOrGetsAWarning) {
  add("ddp", 1, 100, 50, 25);
  skip("wfbp");
  cases.back().outcome.status = CaseStatus::kFailed;
  cases.back().outcome.reason = "element 3 is wrong";
  EXPECT_THAT(printed(), ContainsRegex("\nwfbp +failed: element 3 is wrong\n"));
  model = "other";
  add("ddp", 1, 100, 50, 25);
  add("wfbp", 2, 100, 50, 25);
  EXPECT_THAT(warning_on(cases, Warning::kUnmeasured),
              AllOf(HasSubstr("wfbp on net"), HasSubstr("element 3 is wrong")));
}

TEST_F(OneScreen, OneJobBesideASkippedOneGetsTheTableOfOneJob) {
  ratio = 1.5;
  skip("ddp");
  cases.back().job.ratio_fit->skipped = cases.back().outcome.reason = "the network is too fast";
  ratio = 0;
  add("ddp", 1, 100, 50, 25);
  add("wfbp", 2, 100, 50, 10);
  EXPECT_THAT(printed(), ContainsRegex("\nwfbp +2 +110.0 .* 80 %"));
  EXPECT_EQ(warning_on(cases, Warning::kSkippedJobs),
            "net at ratio 1.5 was skipped: the network is too fast.");
}

TEST_F(OneScreen, NoTableSplitsOrOverflowsWhateverItsNames) {
  const auto any_name = [&](std::size_t number) {
    std::string name = "n" + std::to_string(number);
    for (auto words = random() % 4; words > 0; --words)
      name += " " + std::string(1 + random() % 45, 'x');
    return name;
  };
  for (int round = 0; round < 200; ++round) {
    cases.clear();
    const std::size_t jobs = 1 + random() % 6;
    const std::string rival = any_name(0);
    for (std::size_t job = 0; job < jobs; ++job) {
      model = any_name(job);
      add("ddp", 1, 1000, 500, 250).outcome.flags = {Flag::kDrift};
      add(rival.c_str(), 2, 1000, 500, 125).planned.needs = PlanNeeds::kOtherRuntime;
    }
    set_compute_and_ratio(1000, 1);
    const std::size_t width = 80 + random() % 60;
    set_terminal_columns(width);
    std::string text;
    for (const ScreenTable& table : screen_of(cases).tables) text += print_table(table, width).text;
    EXPECT_THAT(text, ContainsRegex("1125.0[^\n]* 75 %")) << width;
    std::istringstream lines(text);
    for (std::string line; std::getline(lines, line);) ASSERT_LE(line.size(), width) << text;
  }
}

TEST_F(OneScreen, WarnsOfStepsThatStallButNotOfOne) {
  samples = 20;
  add("ddp", 1, 100).timed.samples_ns[3] *= 20;
  add("wfbp", 2, 100);
  EXPECT_EQ(warning_on(cases, Warning::kStalledSteps), "");
  for (const std::size_t step : {2U, 7U, 12U, 17U}) cases[1].timed.samples_ns[step] *= 4.5;
  EXPECT_THAT(warning_on(cases, Warning::kStalledSteps),
              StartsWith("In wfbp, some steps stalled, so the mean step is up to 70"));
  EXPECT_THAT(printed(), HasSubstr("some steps stalled"));
}

TEST_F(OneScreen, TakesNoNoiseForStalls) {
  noise = 0.1;
  for (int trial = 0; trial < 200; ++trial) {
    cases.clear();
    add("ddp", 1, 100);
    ASSERT_EQ(warning_on(cases, Warning::kStalledSteps), "") << trial;
  }
}

TEST_F(OneScreen, TooFewSamplesNameTheLimitThatStoppedThem) {
  samples = 3;
  add("ddp", 1, 200);
  add("wfbp", 2, 150);
  for (const auto& [stopped, remedy] : {std::pair("budget", "--budget"),
                                        {"max", "--samples"},
                                        {"target", "--samples"},
                                        {"signal", "let the run finish"}}) {
    for (CaseRecord& record : cases) record.timed.stopped = stopped;
    EXPECT_THAT(headlines_text(cases, decide_verdict(cases)), HasSubstr(remedy)) << stopped;
  }
}

TEST_F(OneScreen, TooFewSamplesNameTheRowWithTheLowestMedian) {
  samples = 3;
  for (const char* name : {"a", "b"}) {
    model = name;
    add("ddp", 1, 200);
    add("optimal", 2, 150);
    add("mg_wfbp", 2, 160);
    add("omgs", 2, 170);
    add("priority", 3, 180);
    EXPECT_THAT(printed(), HasSubstr(model == "a" ? "optimal has the lowest median, at -25.0 %"
                                                  : "the samples are too few to tell"));
    EXPECT_THAT(headlines_text(cases, decide_verdict(cases)),
                HasSubstr("`optimal` has the lowest median"));
  }
}

TEST_F(OneScreen, AMeasurableGainIsNotCalledTheLowestMedian) {
  add("ddp", 1, 200);
  add("priority", 2, 180);
  samples = 3;
  add("optimal", 3, 150);
  EXPECT_THAT(finding(), HasSubstr("optimal has the lowest median, at -25.0 %"));
}

TEST_F(OneScreen, AModelKeepsItsColumnIfARatioGivesEachCompressorAnotherBatch) {
  for (const auto& [label, batch] : {std::pair("none", 4), {"topk", 32}}) {
    compressor = label;
    for (const char* name : {"a", "b"}) {
      model = name;
      for (const auto& [strategy, bucket] : {std::pair("ddp", 1U), {"wfbp", 2U}}) {
        JobRecord& job = add(strategy, bucket, 100, 50, 25).job;
        job.batch = model == "a" ? 8 : batch;
        job.ratio_fit = RatioFit{.requested = 1, .by_batch = true, .compressor = label};
      }
    }
  }
  EXPECT_THAT(printed(), AllOf(ContainsRegex("a at ratio 1 +b at ratio 1\n"),
                               ContainsRegex("\nbatch +8 +4\n.*With topk:.*\nbatch +8 +32\n")));
}

TEST_F(OneScreen, NumbersItsFootnotesFromOneInTheOrderOfTheRows) {
  add("ddp", 1, 200);
  add("priority", 2, 170).planned.needs = PlanNeeds::kNoClipping;
  add("megatron", 3, 150).planned.needs = PlanNeeds::kOtherRuntime;
  EXPECT_THAT(printed(), AllOf(ContainsRegex("\nmegatron [^\n]*\\[1]\npriority [^\n]*\\[2]\n"),
                               HasSubstr("[1] needs another runtime than DDP; [2] needs a loop"),
                               HasSubstr("megatron [1] is the fastest")));
}

TEST_F(OneScreen, WarnsOfTheMissedRatiosOfAllCompressorsInOneSentence) {
  for (const char* label : {"none", "topk"}) {
    compressor = label;
    for (const char* name : {"a", "b"}) {
      model = name;
      for (const auto& [strategy, bucket] : {std::pair("ddp", 1U), {"wfbp", 2U}}) {
        CaseRecord& record = add(strategy, bucket, 100);
        record.job.ratio_fit = RatioFit{.requested = 1, .compressor = label};
        record.set.comm_ratio = model == "a" ? 1 : 2;
      }
    }
  }
  EXPECT_EQ(warning_on(cases, Warning::kMissedRatio),
            "The score of a ratio leaves out the jobs that miss it by over a tenth: b at ratio 1 "
            "(it has 2.00) and b at ratio 1 of topk (it has 2.00).");
}

}  // namespace
}  // namespace mergewise
