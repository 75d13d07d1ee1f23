// SPDX-License-Identifier: Apache-2.0
// The frameworks' size rules: on real models against tests/golden/networks, and at their edges.
#include "bench/core/error.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/strategies/registry.hpp"
#include "tests/support/paths.hpp"
#include "tests/unit/strategies/profiles.hpp"

#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

#include <fstream>
#include <string>
#include <vector>

namespace mergewise {
namespace {

using ::testing::ElementsAre;

nlohmann::json recorded_model(const std::string& name) {
  return nlohmann::json::parse(
      std::ifstream(test::source_path("tests/golden/networks/" + name + ".json")));
}

/// With a line whose 9 a / b is 93,960,000 bytes.
Profile profile_of_sizes(const std::vector<Bytes>& sizes, int ranks = 8) {
  std::vector<test::Tensor> tensors;
  for (const Bytes bytes : sizes) tensors.push_back({bytes, 10});
  Profile profile = test::profile_of(tensors, LinearCost{104400, 0.01});
  profile.reduce_scatter = profile.all_gather = profile.all_reduce;
  profile.ranks = ranks;
  return profile;
}

std::vector<std::size_t> ends_by(const std::string& id, const Profile& profile,
                                 const Options& options = {}) {
  return make_strategy(id)->plan(TimeModel(profile), options).ends();
}

Options distributed(const char* wide = "false") {
  return Options({{"distributed_optimizer", std::string("true")},
                  {"pad_for_high_bandwidth", std::string(wide)}});
}

class FrameworkRules : public ::testing::TestWithParam<std::string> {
 protected:
  /// The sizes of the rule's buckets, in units of so many bytes.
  static std::vector<Bytes> planned(const std::string& id, Bytes unit, int ranks = 8,
                                    const Options& options = {}) {
    const nlohmann::json network = recorded_model(GetParam());
    std::vector<Bytes> bytes;
    for (const auto& tensor : network.at("tensors")) {
      bytes.push_back(4 * tensor.at("elements").get<Bytes>());
    }
    const TimeModel model(profile_of_sizes(bytes, ranks));
    std::vector<Bytes> sizes;
    for (const Group& group : make_strategy(id)->plan(model, options).groups) {
      if (is_before_forward(group)) break;
      sizes.push_back((model.bytes(group.begin, group.end) + group.padding) / unit);
    }
    return sizes;
  }

  static std::vector<Bytes> expected(const std::string& rule) {
    const nlohmann::json all = recorded_model("expected_groups");
    std::vector<Bytes> sizes;
    for (const auto& run : all.at(GetParam()).at(rule)) {
      sizes.insert(sizes.end(), run[1].get<std::size_t>(), run[0].get<Bytes>());
    }
    return sizes;
  }
};

TEST_P(FrameworkRules, MakeTheFrameworksBuckets) {
  EXPECT_EQ(planned("ddp", 1), expected("ddp, defaults (bytes)"));
  EXPECT_EQ(planned("megatron", 4), expected("megatron, 8 ranks (elements)"));
  EXPECT_EQ(planned("megatron", 4, 8, distributed()),
            expected("megatron, 8 ranks, distributed optimizer (padded elements)"));
  EXPECT_EQ(planned("megatron", 4, 64, distributed("true")),
            expected("megatron, 64 ranks, distributed optimizer, high busbw (padded elements)"));
  EXPECT_EQ(planned("deepspeed", 1), expected("deepspeed, 5e8 elements (bytes)"));
  EXPECT_EQ(planned("saturation", 1), expected("saturation, cap 93960000 bytes (bytes)"));
}

// In Llama XLA combines tensors across those that go alone, which consecutive groups cannot do.
TEST_P(FrameworkRules, XlaSendsLargeTensorsAlone) {
  std::vector<Bytes> combined;
  std::vector<Bytes> alone;
  for (const Bytes size : planned("xla", 1)) {
    (size > 30 * kMebibyte + 7 ? alone : combined).push_back(size);
  }
  EXPECT_EQ(alone, expected("xla, alone (bytes)"));
  EXPECT_EQ(combined == expected("xla, combined (bytes)"), !GetParam().starts_with("llama"));
}

INSTANTIATE_TEST_SUITE_P(Networks, FrameworkRules,
                         ::testing::Values("gpt2", "llama_3_2_1b", "llama_3_8b", "vit_b16"));

TEST(SizeRules, CountElementsOfTheGradientsTypeAndMayBeFullExactly) {
  Profile profile = profile_of_sizes({8, 8, 4, 40, 4});
  const Options soft({{"bucket_size", std::int64_t{4}}});
  const Options hard({{"reduce_bucket_size", std::int64_t{4}}});
  EXPECT_THAT(ends_by("megatron", profile, soft), ElementsAre(2, 4, 5));
  EXPECT_THAT(ends_by("deepspeed", profile, hard), ElementsAre(2, 3, 4, 5));
  profile.grad_dtype = DType::kBfloat16;
  EXPECT_THAT(ends_by("megatron", profile, soft), ElementsAre(1, 2, 4, 5));
  EXPECT_THAT(ends_by("deepspeed", profile, hard), ElementsAre(1, 2, 3, 4, 5));
}

TEST(Xla, CombinesAtMost256Tensors) {
  EXPECT_THAT(ends_by("xla", profile_of_sizes(std::vector<Bytes>(600, 4))),
              ElementsAre(256, 512, 600));
}

// Tensors of 10 and 1 elements end at element 65. With 6 ranks a bucket ends at a multiple of 384.
TEST(Megatron, TheDistributedOptimizerAlignsTensorsAndSendsThePadding) {
  Profile profile = profile_of_sizes({40, 4, 4}, 6);
  profile.reduce_scatter->isolated = profile.all_gather->isolated = LinearCost{0, 1};
  Options options = distributed();
  options.set("bucket_size", std::int64_t{65});
  const TimeModel model(profile);
  const auto megatron = make_strategy("megatron");
  const MergePlan plan = megatron->plan(model, options);
  EXPECT_THAT(plan.ends(), ElementsAre(2, 3));
  EXPECT_EQ(predict(model, plan).comm_busy_ns, 2 * (1536 + 256));
  EXPECT_EQ(plan.groups[3].release, Release{BeforeForward{2}});
  EXPECT_TRUE(megatron->within_optimal());
  const Options typed({{"distributed_optimizer", std::string("True")}});
  EXPECT_FALSE(megatron->within_optimal(typed));
  EXPECT_THAT(megatron->collectives(model, typed),
              ElementsAre(Collective::kReduceScatter, Collective::kAllGather));
  profile.all_gather.reset();
  EXPECT_THROW(static_cast<void>(ends_by("megatron", profile, options)), UnsupportedError);
}

TEST(Saturation, TakesTheSizeAtWhichLatencyIsATenthWithinItsLimits) {
  const auto cap_of = [](CostModel cost) {
    const TimeModel model(test::profile_of({{4, 1}, {4, 1}}, std::move(cost)));
    return static_cast<Bytes>(
        make_strategy("saturation")->explain(model, {}).second[0].right_value);
  };
  EXPECT_EQ(cap_of(LinearCost{104400, 0.01}), 93'960'000);
  EXPECT_EQ(cap_of(LinearCost{0, 0}), 10 * kMebibyte);
  EXPECT_EQ(cap_of(LinearCost{1, 1}), 10 * kMebibyte);
  EXPECT_EQ(cap_of(LinearCost{1, 0}), 500 * kMebibyte);
  EXPECT_EQ(cap_of(MeasuredCost{{{1024, 100}, {20'000'000, 500}, {40'000'000, 1500}}}), 30'000'000);
  EXPECT_EQ(cap_of(BestOfCost{{{1e6, 1}, {4e6, 0.1}}}), 60'000'000);
}

}  // namespace
}  // namespace mergewise
