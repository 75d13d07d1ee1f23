// SPDX-License-Identifier: Apache-2.0
#include "bench/core/size_list.hpp"
#include "bench/verdict/decide.hpp"
#include "tests/unit/verdict/timed_cases.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <algorithm>
#include <regex>

namespace mergewise {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

class AnswerOfJobs : public TimedCasesTest {
 public:
  // The steps are in ms, beside the 100 of DDP's default.
  void add_job(const std::string& name, double tuned, double paper, double single = 130) {
    model = name;
    add("ddp", 1, 100);
    add("tuned", 2, tuned).planned.tuned.set(kBucketCapMb, 7.5);
    add("mg_wfbp", 3, paper);
    add("single", 4, single);
  }
  [[nodiscard]] std::vector<std::string> sentences() const {
    return decide_verdict(cases).answer.sentences;
  }
  // Counts the trials with four jobs in which the sentence with this index has these words.
  int count_claims(std::size_t sentence, const char* words, double tuned, double paper) {
    int claims = 0;
    for (int trial = 0; trial < kTrials; ++trial) {
      cases.clear();
      add_job("a", tuned, paper, 100);
      for (const char* name : {"b", "c", "d"}) add_job(name, 100, 100, 100);
      claims += int{sentences().at(sentence).contains(words)};
    }
    return claims;
  }

  static constexpr int kTrials = 200;
};

TEST_F(AnswerOfJobs, NamesWhereBucketsSaveAndWhetherAPaperBeatsTuning) {
  add_job("a", 85, 90);
  add_job("b", 100, 100);
  add_job("c", 100, 104);
  EXPECT_THAT(
      sentences(),
      ElementsAre(
          "Better buckets save 15 % against DDP's default on a, and nothing in the other 2 jobs.",
          "MG-WFBP is not proven faster than DDP with a tuned bucket size."));
  add_job("d", 90, 81);
  EXPECT_EQ(sentences().at(1),
            "MG-WFBP beats DDP with a tuned bucket size by 10 % on d, but is slower on a and c.");
}

TEST_F(AnswerOfJobs, OurExtensionIsNoPaper) {
  for (const char* name : {"a", "b"}) {
    add_job(name, 90, 90);
    add("mergecomp", 5, 95).choice.options.set("max_groups", std::int64_t{2});
    Options& options = add("mergecomp", 6, 70).choice.options;
    options.set("max_groups", std::int64_t{8});
    options.set("search", "model");
  }
  EXPECT_THAT(sentences().at(1), StartsWith("No paper is proven faster"));
  const StrategyVerdict verdict = decide_verdict(cases);
  EXPECT_EQ(verdict.rows[4].label, "mergecomp");
  EXPECT_EQ(verdict.rows[5].label, "mergecomp (extended)");
}

TEST_F(AnswerOfJobs, CompressionOnTheSameLinkHasItsGainsAndItsLosses) {
  for (const auto& [name, step] : {std::pair{"a", 60}, {"b", 110}}) {
    compressor = "none";
    add_job(name, 100, 100);
    compressor = "topk";
    add("ddp", 1, step);
  }
  EXPECT_EQ(sentences().at(2),
            "With DDP's default buckets, topk (lossy) saves 40 % on a, but costs up "
            "to 10 % on b.");
}

TEST_F(AnswerOfJobs, SaysWhatItCannotTell) {
  samples = 3;
  add_job("a", 80, 80);
  add_job("b", 80, 80);
  EXPECT_THAT(sentences(), ElementsAre(HasSubstr("the samples are too few to tell in both jobs")));
  samples = 10;
  add_job("c", 80, 80);
  EXPECT_THAT(
      sentences().at(0),
      HasSubstr("20 % against DDP's default on c; the samples are too few to tell on a and b."));
}

TEST_F(AnswerOfJobs, ItsFiguresFollowFromTheRankings) {
  std::uniform_real_distribution step(80.0, 115.0);
  for (int trial = 0; trial < kTrials; ++trial) {
    cases.clear();
    noise = 0.01 * (trial % 6);
    for (const char* name : {"a", "b", "c"}) add_job(name, step(random), step(random));
    const StrategyVerdict verdict = decide_verdict(cases);
    const std::string& said = verdict.answer.sentences.at(0);
    std::smatch gain;
    std::smatch room;
    const bool claims =
        std::regex_search(said, gain, std::regex(R"(^Better buckets save (\d+ to )?(\d+) %)"));
    std::regex_search(said, room, std::regex(R"(at most (\d+) %)"));
    const double greatest_claim = claims ? std::stod(gain[2]) : 0;
    const double allowed = std::max(greatest_claim, room.empty() ? 0 : std::stod(room[1]));
    bool is_a_proven_gain = false;
    for (const JobRanking& ranking : verdict.rankings) {
      for (const RankedCase& row : ranking.rows) {
        const StepChange change = row.change.value_or(StepChange{});
        const bool is_faster = change.ordering == Ordering::kFaster;
        is_a_proven_gain |= is_faster && std::round(-100 * change.value) == greatest_claim;
        // No gain that the table proves is denied.
        if (is_faster) {
          EXPECT_LE(-100 * change.interval.value().high, allowed + 0.5) << said;
        }
      }
    }
    EXPECT_TRUE(!claims || is_a_proven_gain) << said;
  }
}

// docs/validation.md has these rates.
TEST_F(AnswerOfJobs, NoiseRarelyProvesAGainAndAPlantedOneIsFound) {
  noise = 0.03;
  const int of_buckets = count_claims(0, "Better buckets", 100, 100);
  const int of_papers = count_claims(1, "beats", 100, 100);
  const int found = count_claims(0, "Better buckets", 90, 100);
  RecordProperty("rates", fmt::format("{} {} {}", of_buckets, of_papers, found));
  EXPECT_LE(of_buckets, kTrials / 20);
  EXPECT_LE(of_papers, kTrials / 20);
  EXPECT_GE(found, kTrials * 9 / 10);
}

TEST_F(AnswerOfJobs, AdvisesASizeForAProvenGainAndNoneForARatio) {
  add_job("a", 85, 90);
  add_job("b", 100, 100);
  const std::vector<JobSetting> settings = decide_verdict(cases).answer.settings;
  ASSERT_EQ(settings.size(), 2U);
  EXPECT_THAT(settings[0].bucket_cap_mb, ElementsAre(7.5));
  EXPECT_TRUE(settings[0].is_advised && !settings[1].is_advised);
  for (CaseRecord& record : cases) record.job.ratio_fit = RatioFit{1, false, 1, ""};
  EXPECT_THAT(decide_verdict(cases).answer.settings, IsEmpty());
}

TEST_F(AnswerOfJobs, NoiseDoesNotMakeTheSlowestTheFastest) {
  noise = 0.2;
  int noisy = 0;
  for (int trial = 0; trial < 20; ++trial) {
    cases.clear();
    add_job("a", 92, 94, 96);
    const JobRanking ranking = decide_verdict(cases).rankings.at(0);
    noisy += int{ranking.standing == Standing::kNoisy};
    EXPECT_NE(ranking.leader, ranking.rows.back().index);
  }
  EXPECT_GT(noisy, 0);
}

}  // namespace
}  // namespace mergewise
