// SPDX-License-Identifier: Apache-2.0
// Holds the list of a plan's messages against the collectives that its replay really calls.
#include "bench/plan/messages.hpp"

#include "bench/runtime/replay/replayer.hpp"
#include "bench/strategies/registry.hpp"
#include "tests/contract/strategies/profiles.hpp"
#include "tests/unit/runtime/replay/fakes.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <vector>

namespace mergewise {
namespace {

constexpr int kCountedRanks = 4;
using SizesByCollective = std::map<Collective, std::multiset<Bytes>>;

class CountingRanks : public EmulatedRanks {
 public:
  CountingRanks() : EmulatedRanks(kCountedRanks, nullptr, {}) {}

  void all_reduce(std::byte*, std::size_t count, DType dtype, Stream&) override {
    note(Collective::kAllReduce, count, dtype);
  }
  void reduce_scatter(std::byte*, std::size_t count, DType dtype, Stream&) override {
    note(Collective::kReduceScatter, count, dtype);
  }
  using EmulatedRanks::all_gather;
  void all_gather(std::byte*, std::size_t count, DType dtype, Stream&) override {
    note(Collective::kAllGather, count, dtype);
  }

  SizesByCollective sizes;

 private:
  void note(Collective collective, std::size_t count, DType dtype) {
    if (count > 0) sizes[collective].insert(static_cast<Bytes>(count) * size_of(dtype));
  }
};

// Its buckets are multiples of Megatron's alignment, so no plan has padding.
Profile unpadded_profile(int micro_batches) {
  std::vector<ProfileTensor> tensors;
  for (const Bytes blocks : {3, 1, 8, 2, 5, 13}) tensors.push_back(test::tensor(512 * blocks, 1e4));
  Profile profile = test::profile_of(std::move(tensors));
  profile.forward_ns = 3e4;
  profile.accumulation = micro_batches;
  return profile;
}

SizesByCollective replayed(const Profile& profile, const MergePlan& plan, int steps) {
  std::vector<Bytes> bytes;
  for (const ProfileTensor& tensor : profile.tensors) bytes.push_back(tensor.bytes);
  const auto device = make_host_device();
  LoggingCompute compute(nullptr, 1);
  CountingRanks ranks;
  Replayer replayer(*device, ranks, compute, bytes, Buffers::kSlice, Replayer::BucketHook(),
                    {.accumulation = profile.accumulation, .forward_step = {}});
  PreparedPlan prepared = replayer.prepare(plan);
  std::vector<Stamp> stamps;
  replayer.run(prepared, steps, stamps);
  return ranks.sizes;
}

TEST(Messages, AreTheCollectivesOfTheReplayForEachKindOfPlan) {
  const auto planned = [](const TimeModel& model, const char* id,
                          const std::map<std::string, OptionValue>& options) {
    return make_strategy(id)->plan(model, Options(options));
  };
  std::set<PlanKind> kinds;
  for (const int micro_batches : {1, 3}) {
    const Profile profile = unpadded_profile(micro_batches);
    const TimeModel model(profile);
    std::vector<MergePlan> plans{
        plan_from_ends("plain", {2, 3, 6}), plan_in_order("ordered", {2, 3, 6}, {1, 2, 0}),
        plan_with_deferred_gathers("deferred", {2, 3, 6}, {0, 1}),
        plan_with_zero_waits("zero", {2, 3, 6}, 0), planned(model, "dear", {{"cap_bytes", 5000}})};
    for (const char* type : {"fp32", "bf16"}) {
      plans.push_back(planned(
          model, "megatron",
          {{"distributed_optimizer", "true"}, {"bucket_size", 1000}, {"param_dtype", type}}));
      if (micro_batches > 1) continue;
      plans.push_back(planned(model, "fsdp",
                              {{"unit_bytes", 5000},
                               {"reshard_after_forward", "false"},
                               {"prefetch", "all"},
                               {"reduce_scatter_buffers", "all"},
                               {"param_dtype", type}}));
    }
    for (const MergePlan& plan : plans) {
      // A block of steps may also align its ranks once, so the list is that of one more step.
      SizesByCollective listed = replayed(profile, plan, 1);
      for (const Message& message : messages_of(model, plan)) {
        for (std::int64_t call = 0; call < message.calls; ++call)
          listed[message.collective].insert(message.bytes);
      }
      EXPECT_EQ(listed, replayed(profile, plan, 2)) << plan.strategy << ", " << micro_batches;
      kinds.insert(plan.kind());
    }
  }
  EXPECT_EQ(kinds, (std::set{PlanKind::kInBackward, PlanKind::kFixedOrder, PlanKind::kLateGradients,
                             PlanKind::kGatheredWeights, PlanKind::kDeferredGathers,
                             PlanKind::kZero, PlanKind::kFsdp2}));
}

}  // namespace
}  // namespace mergewise
