// SPDX-License-Identifier: Apache-2.0
// Tests that every schedule pays for the overlap of compute and communication.
#include "bench/strategies/registry.hpp"
#include "tests/unit/strategies/profiles.hpp"

#include <gmock/gmock.h>

#include <algorithm>
#include <string>

namespace mergewise {
namespace {

Profile slowed_profile(test::Random& random) {
  std::vector<test::Tensor> tensors;
  for (int i = 0; i < 12; ++i) {
    tensors.push_back(
        {16 * random.integer(1, 800'000), static_cast<double>(random.integer(1, 9'000'000))});
  }
  Profile profile =
      test::profile_of(tensors, LinearCost{1e5, static_cast<double>(random.integer(1, 30)) / 10});
  for (std::size_t i = 0; i < tensors.size(); ++i)
    profile.tensors[i].name = "layers." + std::to_string(i) + ".weight";
  profile.forward_ns = 2e7;
  profile.ranks = 4;
  profile.all_gather = profile.reduce_scatter = profile.all_reduce;
  profile.slowdown = static_cast<double>(random.integer(5, 95)) / 100;
  profile.bucket_overhead_ns = 5e4;
  profile.bucket_copy_ns_per_byte = 0.05;
  profile.accumulation = static_cast<int>(random.integer(1, 3));
  if (random.one_in(2)) profile.param_dtype = DType::kFloat32;
  return profile;
}

// Checks the definition on the spans alone: compute advances at 1 - s while a collective runs.
void expect_slowed_by_overlap(const Timeline& timeline, double slowdown) {
  Nanoseconds busy = 0;
  Nanoseconds overlap = 0;
  Nanoseconds end = 0;
  for (const Span& work : timeline.spans) {
    end = std::max(end, work.end);
    if (work.lane != Lane::kCompute) continue;
    busy += work.end - work.begin;
    for (const Span& other : timeline.spans) {
      if (other.lane != Lane::kCompute)
        overlap += std::max(0.0, std::min(work.end, other.end) - std::max(work.begin, other.begin));
    }
  }
  EXPECT_NEAR(busy - slowdown * overlap, timeline.compute_ns, 0.01);
  EXPECT_NEAR(timeline.slowdown_ns, slowdown * overlap, 0.01);
  EXPECT_NEAR(timeline.exposed_ns, timeline.comm_busy_ns - overlap, 0.01);
  EXPECT_NEAR(timeline.iteration_ns, end, 0.01);
}

TEST(Slowdown, DelaysTheNextBucketByItsShareOfTheCollective) {
  Profile profile = test::profile_of({{40, 10}, {20, 100}}, LinearCost{0, 1});
  profile.forward_ns = 0;
  profile.slowdown = 0.5;
  const std::vector<std::size_t> both{1, 2};
  EXPECT_EQ(predict_iteration(TimeModel(profile), both), 10 + 100 + 0.5 * 40 + 20);
  profile.bucket_overhead_ns = 3;
  EXPECT_EQ(predict_iteration(TimeModel(profile), both), 156);
}

TEST(Slowdown, EveryScheduleLosesItsShareOfTheOverlap) {
  test::Random random(31);
  for (int round = 0; round < 40; ++round) {
    const TimeModel model(slowed_profile(random));
    for (const char* id : {"wfbp", "single", "ddp", "optimal", "horovod", "dear", "bytescheduler",
                           "fsdp", "megatron"}) {
      SCOPED_TRACE(id);
      const MergePlan plan = make_strategy(id)->plan(model, {});
      const Timeline timeline = predict(model, plan);
      expect_slowed_by_overlap(timeline, model.slowdown());
      EXPECT_EQ(timeline.iteration_ns, predict_iteration(model, plan));
    }
  }
}

TEST(Slowdown, ThePapersKeepTheirRules) {
  test::Random random(32);
  for (int round = 0; round < 20; ++round) {
    Profile profile = slowed_profile(random);
    const TimeModel slowed(profile);
    profile.slowdown = 0;
    for (const char* id : {"mg_wfbp", "omgs"}) {
      EXPECT_EQ(make_strategy(id)->plan(slowed, {}).ends(),
                make_strategy(id)->plan(TimeModel(profile), {}).ends());
    }
  }
}

}  // namespace
}  // namespace mergewise
