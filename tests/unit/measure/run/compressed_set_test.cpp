// SPDX-License-Identifier: Apache-2.0
// Tests how case sets with a compressor are planned, hashed and recorded.
#include "bench/core/error.hpp"
#include "bench/measure/run/needed_collectives.hpp"
#include "bench/measure/run/records.hpp"
#include "tests/support/one_set.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace mergewise {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::UnorderedElementsAre;

Workload pair() {
  Workload workload;
  workload.name = "pair";
  workload.forward_ns = 1e6;
  workload.tensors = {{"a", "", {}, 4000, 0, 1e6}, {"b", "", {}, 400, 0, 1e6}};
  return workload;
}

CollectiveCosts costs() {
  CollectiveCost cost;
  cost.back_to_back = CostModel(LinearCost{1e5, 1});
  return {cost, cost, cost};
}

OneSet compressed_set(const ChoiceConfig& compressor,
                      const std::vector<ChoiceConfig>& strategies = {}, std::uint64_t seed = 1,
                      const CollectiveCosts& known = costs()) {
  RunConfig config = config_with(strategies, 4);
  config.compressors = {compressor};
  config.seed = seed;
  LoadedWorkload job{pair(), known};
  job.profile.compressors[compressor.id] = {LinearCost{1000, 0}, LinearCost{100, 0}};
  return {config, job};
}

std::vector<Collective> collectives_of(const std::vector<ChoiceConfig>& strategies,
                                       const std::vector<ChoiceConfig>& compressors,
                                       const Workload& workload) {
  RunConfig config = config_with(strategies, 4);
  config.compressors = compressors;
  RankGroup group;
  group.ranks = 4;
  std::vector<Collective> all;
  const auto needed = needed_collectives({config, {{workload, {}}}}, group, 4400);
  for (const auto& one : needed) all.push_back(one.collective);
  return all;
}

const ChoiceConfig kTopk{"topk", Options({{"density", 0.1}})};

BenchmarkResult unmeasured(const OneSet& set) {
  BenchmarkResult benchmark;
  benchmark.cases.resize(set.planned.strategies.size());
  return benchmark;
}

TEST(CompressedSet, StrategiesPlanWithTheCompressor) {
  const OneSet set = compressed_set(kTopk, {{"wfbp", {}}, {"single", {}}});
  ASSERT_EQ(set.planned.strategies.size(), 2U);
  EXPECT_EQ(set.planned.strategies[1].planned.plan.groups[0].collective, Collective::kAllGather);
  // 3 ms of compute, compressed in 1 us, 8 * 110 bytes at 1 ns behind 100 us, decompressed.
  EXPECT_DOUBLE_EQ(set.planned.strategies[1].planned.timeline.iteration_ns,
                   3e6 + 1000 + 1e5 + 880 + 100);
}

TEST(CompressedSet, AStrategyThatSendsDenseGradientsOnlyIsLeftOutWithTheReason) {
  const OneSet set = compressed_set(kTopk, {{"dear", {}}, {"single", {}}});
  ASSERT_EQ(set.planned.strategies.size(), 1U);
  ASSERT_EQ(set.planned.left_out.size(), 1U);
  EXPECT_THAT(set.planned.left_out[0].reason, HasSubstr("sends uncompressed gradients only"));
  const auto records = set.records().cases(unmeasured(set));
  ASSERT_EQ(records.size(), 2U);
  EXPECT_EQ(records[1].choice.strategy, "dear");
  EXPECT_EQ(records[1].outcome.status, CaseStatus::kSkipped);
  EXPECT_FALSE(records[1].predicted.step_ns.has_value());
  EXPECT_FALSE(records[1].timed.compression.has_value());
}

TEST(CompressedSet, ACostThatIsMissingIsAnErrorStill) {
  CollectiveCosts known = costs();
  known.all_gather.reset();
  EXPECT_THAT([&] { compressed_set(kTopk, {{"single", {}}}, 1, known); },
              ::testing::ThrowsMessage<UnsupportedError>(HasSubstr("all_gather")));
}

TEST(CompressedSet, RanksCompareOptionsAndSeeds) {
  const MergePlan plan = plan_from_ends("single", {2}, Collective::kAllGather);
  const auto hash = [&](const ChoiceConfig& compressor, std::uint64_t seed) {
    return hash_of(compressed_set(compressor, {}, seed).planned.asked, plan);
  };
  EXPECT_EQ(hash(kTopk, 1), hash(kTopk, 1));
  EXPECT_NE(hash(kTopk, 1), hash({"topk", {}}, 1));
  EXPECT_NE(hash(kTopk, 1), hash(kTopk, 2));
  EXPECT_EQ(hash({"none", {}}, 1), hash({"none", {}}, 2)) << "nothing is drawn";
}

TEST(CompressedSet, TheRecordSaysWhatGoesOverTheWire) {
  OneSet set = compressed_set(kTopk, {{"single", {}}});
  set.planned.strategies[0].error = CompressionError{0.5, 0.75};
  const auto records = set.records().cases(unmeasured(set));
  EXPECT_EQ(records[0].set.compressor, "topk density=0.1");
  ASSERT_TRUE(records[0].timed.compression.has_value());
  const CompressionRecord& record = *records[0].timed.compression;
  EXPECT_EQ(record.id, "topk");
  EXPECT_EQ(record.options.word("memory"), "residual");
  EXPECT_EQ(record.dense_bytes, 4400);
  EXPECT_EQ(record.memory_bytes, 4400);
  EXPECT_EQ(record.planned_bytes, 8 * 110);
  EXPECT_EQ(record.planned_sent_bytes, 3 * 8 * 110) << "three other ranks' messages";
  EXPECT_EQ(record.dense_sent_bytes, 1.5 * 4400);
  EXPECT_EQ(record.planned_compress_ns, 1000);
  EXPECT_EQ(record.planned_decompress_ns, 100);
  EXPECT_EQ(record.error->worst_tensor, 0.75);
  EXPECT_FALSE(record.message_bytes.has_value()) << "not measured";
}

TEST(CompressedSet, TheRecordHasTheMeanMessageOfRanksAndIterations) {
  const OneSet set = compressed_set({"dgc", {}}, {{"single", {}}});
  BenchmarkResult benchmark = unmeasured(set);
  benchmark.cases[0].messages = MessageTotals{4 * 10, 4 * 10 * 32, 5, 6};
  const CompressionRecord record = *set.records().cases(benchmark)[0].timed.compression;
  EXPECT_EQ(record.message_bytes, 32);
  EXPECT_EQ(record.nans, 5U);
  EXPECT_EQ(record.infinities, 6U);
  benchmark.cases[0].messages = MessageTotals{};
  EXPECT_FALSE(set.records().cases(benchmark)[0].timed.compression->message_bytes.has_value());
}

TEST(CompressedSet, DenseGradientsAreNotCompressed) {
  const OneSet set = compressed_set({"none", {}}, {{"single", {}}});
  const auto records = set.records().cases(unmeasured(set));
  EXPECT_EQ(records[0].set.compressor, "none");
  EXPECT_FALSE(records[0].timed.compression.has_value());
}

TEST(CompressedSet, TheAllGatherIsWantedWhereACompressorGathers) {
  const std::vector<ChoiceConfig> single{{"single", {}}};
  const Workload workload = pair();
  EXPECT_THAT(collectives_of(single, {{"none", {}}}, workload),
              ElementsAre(Collective::kAllReduce));
  EXPECT_THAT(
      collectives_of({{"dear", {}}}, {{"none", {}}}, workload),
      ElementsAre(Collective::kAllReduce, Collective::kReduceScatter, Collective::kAllGather));
  EXPECT_THAT(collectives_of(single, {{"fp16", {}}}, workload),
              ElementsAre(Collective::kAllReduce));
  EXPECT_THAT(collectives_of(single, {{"none", {}}, kTopk}, workload),
              UnorderedElementsAre(Collective::kAllReduce, Collective::kAllGather));
  EXPECT_THAT(collectives_of(single, {{"int8", {}}}, workload),
              ElementsAre(Collective::kAllReduce, Collective::kAllToAll, Collective::kAllGather));
  EXPECT_THAT(collectives_of({{"dear", {}}}, {kTopk}, workload),
              UnorderedElementsAre(Collective::kAllReduce, Collective::kAllGather))
      << "dear reduce-scatters dense gradients only";
}

}  // namespace
}  // namespace mergewise
