// SPDX-License-Identifier: Apache-2.0
// Tests `fsdp` on a worked example and on variations of it.
#include "bench/strategies/fsdp.hpp"

#include "bench/core/error.hpp"
#include "bench/plan/blocks.hpp"
#include "bench/plan/fsdp_schedule.hpp"
#include "bench/plan/timeline.hpp"
#include "tests/support/paths.hpp"

#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

#include <string>
#include <tuple>
#include <vector>

namespace mergewise {
namespace {

using ::testing::ElementsAre;
using FsdpSpan = std::tuple<std::size_t, double, double>;  // group, begin, end

Profile fsdp_example() {
  return load_profile(test::source_path("tests/golden/planner/edge_fsdp.json"));
}

Timeline fsdp_timeline(const Profile& profile, const Options& options = {}) {
  const TimeModel model(profile);
  return predict(model, Fsdp().plan(model, options));
}

std::vector<FsdpSpan> fsdp_spans(const Timeline& timeline, Activity activity) {
  std::vector<FsdpSpan> spans;
  for (const Span& span : timeline.spans) {
    if (span.activity == activity) spans.emplace_back(span.index, span.begin, span.end);
  }
  return spans;
}

std::vector<std::size_t> blocks_of_names(const std::vector<std::string>& names) {
  std::vector<ProfileTensor> tensors(names.size());
  for (std::size_t i = 0; i < names.size(); ++i) tensors[i].name = names[i];
  return find_block_ends(tensors);
}

// Groups 0 to 3 are the reduce-scatters (rs) of the head H, blocks 1 and 0, and the embedding E.
// Groups 4 to 7 are their all-gathers (ag) in forward order. H and E form the root R, which has E's
// groups. Each collective takes 14 for a block, and 34 for the root, which is padded:
//   compute        forward E 34-39, 0 48-58, 1 62-72, H 72-77
//                  backward H 77-87, 1 87-107, 0 107-127, E 127-132
//   communication  ag R 0-34, ag 0 34-48, ag 1 48-62, ag 1 62-76, ag 0 87-101,
//                  rs 1 107-121, rs 0 127-141, rs R 141-175
TEST(Fsdp, HasTheTimelineThatWasWorkedOutByHand) {
  const Timeline timeline = fsdp_timeline(fsdp_example());
  const std::vector<FsdpSpan> transfers{{4, 0, 34},   {5, 34, 48},   {6, 48, 62},   {6, 62, 76},
                                        {5, 87, 101}, {1, 107, 121}, {2, 127, 141}, {3, 141, 175}};
  const std::vector<FsdpSpan> forward{{4, 34, 39}, {5, 48, 58}, {6, 62, 72}, {7, 72, 77}};
  const std::vector<FsdpSpan> backward{{0, 77, 87}, {1, 87, 107}, {2, 107, 127}, {3, 127, 132}};
  EXPECT_EQ(fsdp_spans(timeline, Activity::kTransfer), transfers);
  EXPECT_EQ(fsdp_spans(timeline, Activity::kForward), forward);
  EXPECT_EQ(fsdp_spans(timeline, Activity::kBackward), backward);
  EXPECT_EQ(timeline.iteration_ns, 175);
  EXPECT_EQ(timeline.compute_ns, 85);
  EXPECT_EQ(timeline.exposed_ns, 90);
}

// The two all-gathers that are saved were hidden.
TEST(Fsdp, GathersOnceWithoutResharding) {
  const Options kept({{"reshard_after_forward", std::string("false")}});
  const Timeline timeline = fsdp_timeline(fsdp_example(), kept);
  EXPECT_EQ(timeline.comm_busy_ns, 152 - 2 * 14);
  EXPECT_EQ(timeline.iteration_ns, 175);
}

// A head that uses the embedding's matrix has only a bias. The root's collectives then take 22.
TEST(Fsdp, SendsATiedEmbeddingOnceWithTheRoot) {
  Profile tied = fsdp_example();
  tied.tensors[0].shape = {4};
  tied.tensors[0].bytes = 16;
  EXPECT_EQ(fsdp_timeline(tied).iteration_ns, 175 - 2 * (34 - 22));
}

TEST(Fsdp, PlansTheSameWithADefaultWrittenOut) {
  const TimeModel model(fsdp_example());
  const Options written_out({{"reduce_dtype", std::string("fp32")}});
  EXPECT_EQ(Fsdp().plan(model, written_out), Fsdp().plan(model, {}));
}

TEST(Fsdp, DoesNotPredictAStoredPlanThatLacksItsSettings) {
  const TimeModel model(fsdp_example());
  MergePlan plan = Fsdp().plan(model, {});
  plan.sharding.reset();
  EXPECT_THROW(static_cast<void>(predict(model, plan)), UnsupportedError);
  EXPECT_THROW(static_cast<void>(predict_iteration(model, plan)), UnsupportedError);
}

TEST(Fsdp, CommunicatesInEveryMicroBatchAndUpdatesOnce) {
  Profile profile = fsdp_example();
  profile.update = LinearCost{100, 0};
  const Nanoseconds with_update = fsdp_timeline(profile).iteration_ns;
  profile.accumulation = 3;
  const Timeline timeline = fsdp_timeline(profile);
  EXPECT_EQ(timeline.iteration_ns, 2 * 175 + with_update);
  EXPECT_EQ(timeline.comm_busy_ns, 3 * 152);
  EXPECT_EQ(timeline.compute_ns, 3 * 85 + 400);
  EXPECT_EQ(fsdp_spans(timeline, Activity::kBackward).size(), 12U);
}

TEST(Fsdp, IsSimulatedOnlyAndNeedsTheRanks) {
  EXPECT_FALSE(Fsdp().replayable());
  Profile profile = fsdp_example();
  profile.ranks.reset();
  EXPECT_THROW(static_cast<void>(fsdp_timeline(profile)), UnsupportedError);
}

TEST(Fsdp, AShardedPlanMustGatherWhatItScatters) {
  MergePlan plan = plan_from_ends("mine", {1, 2});
  plan.sharded = true;
  EXPECT_THROW(check(plan, 2), InputError);
}

TEST(Blocks, EndWhereTheFirstNumberInTheNameChanges) {
  EXPECT_THAT(blocks_of_names({"lm_head.weight", "gpt2.norm.weight", "gpt2.h.10.mlp.0.weight",
                               "gpt2.h.10.ln_1.bias", "gpt2.h.1.ln_1.bias", "wpe.weight", "wte"}),
              ElementsAre(2, 4, 5, 7));
  EXPECT_THAT(blocks_of_names({"fc.bias", "Mixed_5c.b.conv", "Mixed_5c.a1.conv", "Mixed_5b.a"}),
              ElementsAre(1, 3, 4));
  EXPECT_THAT(blocks_of_names({"", "a..b", "."}), ElementsAre(3));
}

// In forward order, the example has an embedding, two blocks and a head, with a layer each.
TEST(Fsdp, JoinsLayersInForwardOrderAndGivesTheRootTheFirstUnit) {
  const TimeModel model(fsdp_example());
  const std::size_t count = model.tensor_count();
  const std::size_t middle = model.block_ends()[1];
  const MergePlan plan = Fsdp().plan(model, Options({{"unit_bytes", model.bytes(middle, count)}}));
  EXPECT_EQ(plan.ends().end()[-2], middle);
  for (const Group& group : plan.groups) EXPECT_EQ(group.in_root, group.end == count);
  EXPECT_EQ(Fsdp().plan(model, Options({{"unit_bytes", std::int64_t{1}}})).ends(),
            model.layer_ends());
  EXPECT_EQ(plan_from_json(to_json(plan), "fsdp"), plan);
}

TEST(Fsdp, TunedUnitsAreTheFastestOfAllSizes) {
  const TimeModel model(fsdp_example());
  Options options(
      {{"prefetch", "all"}, {"reduce_scatter_buffers", "all"}, {"unit_bytes", "tuned"}});
  const MergePlan tuned = Fsdp().plan(model, options);
  EXPECT_EQ(plan_from_json(to_json(tuned), "fsdp").sharding, tuned.sharding);
  for (Bytes size = 1; size <= model.bytes(0, model.tensor_count()); ++size) {
    options.set("unit_bytes", size);
    EXPECT_LE(predict_iteration(model, tuned),
              predict_iteration(model, Fsdp().plan(model, options)));
  }
}

TEST(Fsdp, ListsTheRootAsOneCollective) {
  const TimeModel model(fsdp_example());
  const MergePlan plan = Fsdp().plan(model, Options({{"param_dtype", std::string("fp32")}}));
  std::vector<std::tuple<Collective, std::vector<std::size_t>>> sent;
  Nanoseconds time = 0;
  for (const UnitCollective& one : fsdp_collectives(model, plan)) {
    sent.emplace_back(one.message.collective, one.message.groups);
    time += static_cast<double>(one.message.calls) * one.duration;
  }
  const auto gather = Collective::kAllGather;
  const auto scatter = Collective::kReduceScatter;
  EXPECT_EQ(sent, (decltype(sent){{gather, {0, 3}},
                                  {gather, {2}},
                                  {gather, {1}},
                                  {gather, {1}},
                                  {gather, {2}},
                                  {scatter, {1}},
                                  {scatter, {2}},
                                  {scatter, {0, 3}}}));
  EXPECT_EQ(time, predict(model, plan).comm_busy_ns);
}

TEST(Fsdp, SaysWhatAReplayNeeds) {
  Options options(
      {{"reshard_after_forward", "false"}, {"reduce_scatter_buffers", std::int64_t{4}}});
  EXPECT_EQ(Fsdp().replay_obstacle(options), "needs prefetch=all and reduce_scatter_buffers=all");
  options.set("prefetch", "all");
  options.set("reduce_scatter_buffers", "all");
  Profile profile = fsdp_example();
  const TimeModel plain(profile);
  EXPECT_EQ(Fsdp().replay_obstacle(options, &plain), "");
  profile.accumulation = 2;
  const TimeModel accumulating(profile);
  EXPECT_EQ(Fsdp().replay_obstacle(options, &accumulating), "needs a step of one micro-batch");
  options.set("param_dtype", "bf16");
  EXPECT_EQ(Fsdp().replay_obstacle(options), "");
  options.set("reduce_dtype", "bf16");
  EXPECT_EQ(Fsdp().replay_obstacle(options), "needs reduce_dtype=auto");
}

}  // namespace
}  // namespace mergewise
