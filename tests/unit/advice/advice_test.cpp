// SPDX-License-Identifier: Apache-2.0
#include "bench/core/size_list.hpp"
#include "bench/settings/bucket_caps.hpp"
#include "bench/settings/step_text.hpp"
#include "bench/stats/random.hpp"
#include "bench/tools/advice/result_advice.hpp"
#include "bench/tools/advice/training_code.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// The first candidate is the baseline.
std::size_t advised(const std::vector<Candidate>& all, const Training& training = {}) {
  return choose(all, 0, training).advised.value();
}

Candidate dense(double step, std::size_t caps = 0) {
  return {DdpSetting{std::vector(caps, kMebibyte)}, step};
}
Candidate lossy(const char* compressor, double step) {
  return {DdpSetting{.compressor = compressor}, step};
}

TEST(Choice, ACapMustSaveTwoPercentAndAListTwoMore) {
  EXPECT_EQ(advised({dense(100), dense(98.1, 1), dense(97, 2)}), 0U);
  EXPECT_EQ(advised({dense(100), dense(97.9, 1), dense(96, 2)}), 1U);
  EXPECT_EQ(advised({dense(100), dense(97.9, 1), dense(95.9, 2)}), 2U);
  EXPECT_EQ(
      advised({dense(100), lossy("int8", 50), {DdpSetting{{kMebibyte}, false, "int8"}, 49.1}}), 1U);
}

TEST(Choice, TheShortestListWithinOnePercentOfTheBestWins) {
  EXPECT_EQ(advised({dense(105), dense(100.9, 2), dense(100, 5)}), 1U);
  EXPECT_EQ(advised({dense(105), dense(101.1, 2), dense(100, 5)}), 2U);
}

TEST(Choice, OfTwoNearlyEqualCapsTheOneWithFewerBucketsWins) {
  std::vector all{dense(105), dense(100, 1), dense(100.2, 1), dense(100.5, 1)};
  for (std::size_t i = 0; i < all.size(); ++i) all[i].buckets = 10 - i;
  EXPECT_EQ(advised(all), 2U);
}

TEST(Choice, TheSafestKindWithinATenthOfTheFastestWinsWhateverTheBaseline) {
  for (const double baseline : {200, 5000}) {
    EXPECT_EQ(advised({dense(baseline), dense(109, 1), lossy("bf16", 105), lossy("int8", 100)}),
              1U);
    EXPECT_EQ(advised({dense(baseline), dense(111, 1), lossy("bf16", 109), lossy("int8", 100)}),
              2U);
    EXPECT_EQ(advised({dense(baseline), dense(190, 1), lossy("bf16", 111), lossy("int8", 100)}),
              3U);
  }
}

TEST(Choice, WithUnsureComputeALossySettingMustItselfSaveATenth) {
  const Training unsure{.has_unsure_compute = true};
  const std::vector small_gain{dense(100), lossy("bf16", 93), lossy("int8", 89)};
  EXPECT_EQ(advised(small_gain), 1U);
  EXPECT_EQ(advised(small_gain, unsure), 0U);
  EXPECT_EQ(advised({dense(100), lossy("bf16", 93), lossy("int8", 80)}, unsure), 2U);
  EXPECT_EQ(advised({dense(100), lossy("bf16", 89), lossy("int8", 85)}, unsure), 1U);
}

TEST(Choice, Fp16NeedsALossScaleAndBf16AtMost64Ranks) {
  const std::vector all{dense(200), lossy("fp16", 100), lossy("bf16", 101), lossy("int8", 99)};
  EXPECT_EQ(advised(all, {.ranks = 65, .has_loss_scale = true}), 1U);
  EXPECT_EQ(advised(all, {.ranks = 64}), 2U);
  EXPECT_EQ(advised(all, {.ranks = 65}), 3U);
}

TEST(Choice, AFrameworkGetsOnlyTheCapsThatItPassesOn) {
  const std::vector<Candidate> all{dense(100),
                                   dense(90, 1),
                                   dense(50, 2),
                                   {DdpSetting{{25 * kMebibyte}}, 60},
                                   {DdpSetting{{kMebibyte / 2}}, 60}};
  EXPECT_EQ(advised(all, {Framework::kAccelerate}), 1U);
  EXPECT_EQ(advised(all, {Framework::kLightning}), 2U);
  EXPECT_THAT(plain_pytorch_note(all, 0, 1, {Framework::kAccelerate}, {}),
              HasSubstr("44.4 % shorter"));
}

TEST(TrainingCode, GlooAndTrainerGetOurBf16InPlaceOfTheHook) {
  const DdpSetting bf16{.compressor = "bf16"};
  EXPECT_THAT(training_code(bf16, {}), HasSubstr("bf16_compress_hook"));
  for (const Training& training : {Training{.uses_nccl = false}, Training{Framework::kTrainer}})
    EXPECT_THAT(training_code(bf16, training),
                testing::EndsWith("compress_gradients(model, \"bf16\")"));
}

TEST(Advice, ALargeUnprovenGainIsNotCalledNoise) {
  const auto notes_with = [](double rival_step) {
    Question question{.title = "",
                      .candidates = {dense(200), dense(100, 1), dense(rival_step, 1)},
                      .baseline = 0};
    for (Candidate& candidate : question.candidates) candidate.predicted = false;
    question.evidence.measurably_faster = [](const Candidate& one, const Candidate& other) {
      return one.step_ns == 100 && other.step_ns == 200;
    };
    return advise(question).notes;
  };
  EXPECT_THAT(notes_with(73),
              testing::Contains(HasSubstr("27.0 % faster, but the samples are too few")));
  EXPECT_THAT(notes_with(99),
              testing::Contains(HasSubstr("1.0 % faster, which is within the noise")));
}

TEST(StepText, APredictionHasThreeDigits) {
  EXPECT_EQ(step_text(29347.4e6, true), "29.3 s");
  EXPECT_EQ(step_text(999.7e6, true), "1.00 s");
  EXPECT_EQ(step_text(99.96e6, true), "100 ms");
  EXPECT_EQ(step_text(12340, true), "0.0123 ms");
  EXPECT_EQ(step_text(1035.24e6, false), "1035.2 ms");
}

TEST(Choice, StrongerCompressorsAreOnlyMentioned) {
  const std::vector all{dense(100), lossy("int4", 20), lossy("topk density=0.01", 10)};
  EXPECT_EQ(advised(all), 0U);
  EXPECT_THAT(choose(all, 0, {}).lossy, ElementsAre(1, 2));
}

TEST(Choice, OffersOnlyWhatFits) {
  std::vector all{dense(100), lossy("int8", 50)};
  all[1].fits = false;
  EXPECT_EQ(advised(all), 0U);
  all[0].fits = false;
  EXPECT_FALSE(choose(all, 0, {}).advised);
}

Profile with_sizes(const std::vector<Bytes>& sizes) {
  Profile profile;
  for (const Bytes bytes : sizes) profile.tensors.emplace_back().bytes = bytes;
  return profile;
}

TEST(BucketCaps, AreAsFewAndAsShortAsPossible) {
  const TimeModel model(with_sizes(std::vector<Bytes>(9, 300'000)));
  const auto code = [&](const std::vector<std::size_t>& ends) {
    return training_code({shortest_caps(model, ends)}, {});
  };
  EXPECT_THAT(code({4, 8, 9}), HasSubstr("(model, bucket_cap_mb=1)"));
  EXPECT_THAT(code({9}), HasSubstr("(model, bucket_cap_mb=3)"));
  EXPECT_THAT(code({4, 6, 8, 9}), HasSubstr("(model, bucket_cap_mb_list=[1, 0.3])"));
}

TEST(BucketCaps, GiveTheSameBucketsAfterPyTorchHasTruncatedThem) {
  SplitMix64 random(5);
  for (int trial = 0; trial < 500; ++trial) {
    std::vector<Bytes> sizes(1 + random.below(30));
    std::vector<std::size_t> ends;
    for (std::size_t i = 0; i < sizes.size(); ++i) {
      sizes[i] = 4 * static_cast<Bytes>(1 + random.below(1ULL << random.below(30)));
      if (i + 1 == sizes.size() || random.below(3) == 0) ends.push_back(i + 1);
    }
    const TimeModel model(with_sizes(sizes));
    std::vector<Bytes> caps = shortest_caps(model, ends);
    for (Bytes& cap : caps) cap = static_cast<Bytes>(cap_mebibytes(cap) * 1024 * 1024);
    ASSERT_EQ(ends_of(model, {caps}), ends) << trial;
  }
}

TEST(BucketCaps, AnEmptyTensorMovesIntoTheNextBucket) {
  const TimeModel model(with_sizes({0, 400, 0, 400, 0}));
  EXPECT_THAT(ends_of(model, {shortest_caps(model, {1, 3, 5})}), ElementsAre(2, 5));
}

// A run of four tensors of 2 MiB. DDP's default ends its buckets at 1 and 4.
class MeasuredAdvice : public ::testing::Test {
 protected:
  MeasuredAdvice() { result_.profiles[""] = with_sizes(std::vector(4, 2 * kMebibyte)); }

  CaseRecord& add(const std::vector<std::size_t>& ends, double ms, double spread = 0.002,
                  const char* compressor = "none") {
    CaseRecord& record = result_.cases.emplace_back();
    record.job.ranks = 2;
    record.outcome.status = CaseStatus::kOk;
    record.set.compressor = compressor;
    record.planned.plan = plan_from_ends("", ends);
    record.predicted.step_ns = 1e6 * ms;
    for (int i = 0; i < 30; ++i) {
      const double noise = static_cast<double>(random_.below(2001)) / 1000 - 1;
      record.timed.samples_ns.push_back(1e6 * ms * (1 + spread * noise));
    }
    record.timed.block = 3;
    record.timed.summary = summarize(record.timed.samples_ns, record.timed.block, 1);
    return record;
  }
  [[nodiscard]] SettingAdvice advice() const { return advise_on(result_).at(0); }

  // Returns in how many of 100 runs with noise of up to 5 % a change is advised.
  int changes(double best_ms) {
    int count = 0;
    for (int run = 0; run < 100; ++run) {
      result_.cases.clear();
      add({1, 4}, 100, 0.05);
      add({4}, 100, 0.05);
      add({3, 4}, 100, 0.05);
      add({2, 4}, best_ms, 0.05);
      count += advice().code.empty() ? 0 : 1;
    }
    RecordProperty("changes_at_" + std::to_string(static_cast<int>(best_ms)), count);
    return count;
  }

 private:
  Result result_;
  SplitMix64 random_{3};
};

TEST_F(MeasuredAdvice, RarelyFollowsNoiseAndFindsAPlantedGain) {
  EXPECT_LE(changes(100), 5);
  EXPECT_GE(changes(94), 95);
}

TEST_F(MeasuredAdvice, ATieGoesToRobustButNoLossDoes) {
  add({1, 4}, 100, 0).choice.strategy = "ddp";
  add({4}, 90, 0).choice.strategy = "optimal";
  add({1, 2, 4}, 90.5, 0).choice.strategy = "robust";
  EXPECT_THAT(advice().headline, HasSubstr("`robust` saves 9.5 %"));
  add({2, 4}, 85, 0).choice.strategy = "mg_wfbp";
  EXPECT_THAT(advice().headline, HasSubstr("`mg_wfbp` saves 15.0 %"));
}

TEST_F(MeasuredAdvice, ANoisySimpleSettingDoesNotDisplaceAProvenOne) {
  add({1, 4}, 100, 0);
  add({4}, 95, 0.9);
  add({1, 2, 4}, 90, 0);
  EXPECT_THAT(advice().code, HasSubstr("bucket_cap_mb_list=[1, 1, 3]"));
  EXPECT_THAT(advice().headline,
              HasSubstr(" saves 10.0 % of the step (10.0 to 10.0 %) against DDP's default."));
}

TEST_F(MeasuredAdvice, OffersNoPlanThatDdpCannotRun) {
  add({1, 4}, 100);
  add({4}, 50).planned.plan.groups[0].release = NotBefore{1};
  add({2, 4}, 50).choice.sweep = "max_ctas=4";
  EXPECT_THAT(advice().action, HasSubstr("no other buckets that DDP can use were measured"));
}

TEST_F(MeasuredAdvice, DoubtsOnlyTheCasesThatItRestsOn) {
  add({1, 4}, 100);
  add({1, 4}, 40, 0.002, "topk").outcome.flags = {Flag::kMachineBound};
  CaseRecord& int8 = add({1, 4}, 60, 0.002, "int8");
  EXPECT_EQ(advice().code, "mergewise.compress_gradients(model, \"int8\")");
  EXPECT_EQ(advice().doubt, "");
  int8.outcome.flags = {Flag::kUnstable};
  EXPECT_THAT(advice().doubt, HasSubstr("did not settle"));
}

TEST_F(MeasuredAdvice, KeepsTheDefaultOnlyIfAGainIsExcluded) {
  add({1, 4}, 100);
  add({4}, 200);
  EXPECT_EQ(advice().action, "Keep the default: no other buckets are measurably faster.");
  EXPECT_EQ(advice().doubt, "");
  add({2, 4}, 97, 0.9);
  EXPECT_EQ(advice().outcome, AdviceOutcome::kUndecided);
  EXPECT_THAT(advice().headline, HasSubstr("noise could hide a gain of up to"));
}

TEST_F(MeasuredAdvice, UndecidedBucketsKeepTheLineOfTheChosenCompressor) {
  add({1, 4}, 100, 0, "int8");
  add({2, 4}, 97, 0.9, "int8");
  EXPECT_EQ(advice().outcome, AdviceOutcome::kUndecided);
  EXPECT_EQ(advice().code, "mergewise.compress_gradients(model, \"int8\")");
}

TEST_F(MeasuredAdvice, FewSamplesAreUndecided) {
  add({1, 4}, 100, 0);
  CaseRecord& rival = add({4}, 60, 0);
  rival.choice.strategy = "mg_wfbp";
  rival.timed.summary->count = 4;
  EXPECT_EQ(advice().headline,
            "Undecided: `mg_wfbp` was 40.0 % faster, but 4 samples are too few.");
  EXPECT_THAT(advice().action, HasSubstr("--samples"));
  EXPECT_FALSE(advice().choice.advised);
  rival.timed.stopped = "budget";
  EXPECT_THAT(advice().action, HasSubstr("--budget"));
  add({2, 4}, 90, 0);
  EXPECT_EQ(advice().outcome, AdviceOutcome::kBuckets);
  EXPECT_THAT(advice().doubt, HasSubstr("`mg_wfbp` was 33.3 % faster"));
}

TEST_F(MeasuredAdvice, ARivalWithoutATimeIsUndecided) {
  add({1, 4}, 100);
  CaseRecord& rival = add({1, 4}, 50, 0, "int8");
  rival.outcome.status = CaseStatus::kPartial;
  rival.timed.summary.reset();
  EXPECT_THAT(advice().headline, HasSubstr("int8 was not measured, and is predicted to be 50.0 %"));
  rival.set.compressor = "none";  // Its plan is now the baseline's.
  EXPECT_EQ(advice().outcome, AdviceOutcome::kKeep);
  rival.planned.plan = {};
  EXPECT_THAT(advice().action, HasSubstr("--budget"));
  rival.outcome.status = CaseStatus::kFailed;
  EXPECT_THAT(advice().action, HasSubstr("fix that failure"));
}

TEST_F(MeasuredAdvice, ADisturbedRivalThatShouldWinIsUndecided) {
  add({1, 4}, 100);
  CaseRecord& rival = add({4}, 110);
  rival.predicted.step_ns = 80e6;
  EXPECT_EQ(advice().outcome, AdviceOutcome::kKeep);
  rival.outcome.flags = {Flag::kMachineBound};
  EXPECT_EQ(advice().outcome, AdviceOutcome::kUndecided);
}

TEST_F(MeasuredAdvice, NamesTheStrategiesAndALargerGainThatItDoesNotAdvise) {
  add({1, 4}, 100, 0);
  for (const char* strategy : {"optimal", "omgs", "mg_wfbp"})
    add({4}, 97, 0).choice.strategy = strategy;
  add({1, 4}, 40, 0, "topk");
  EXPECT_EQ(advice().notes.at(0), "The buckets are those of `mg_wfbp`, `omgs` and `optimal`.");
  EXPECT_THAT(advice_json(std::vector(2, advice())).at("headline").get<std::string>(),
              HasSubstr("3.0 % without loss. With topk, a step is up to 60.0 % shorter, but"));
}

TEST_F(MeasuredAdvice, ClaimsNoGainWithoutTheDefault) {
  add({4}, 100);
  add({2, 4}, 50);
  EXPECT_EQ(advice().outcome, AdviceOutcome::kUnknown);
  EXPECT_EQ(advice().code, "");
}

}  // namespace
}  // namespace mergewise
