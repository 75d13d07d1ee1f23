// SPDX-License-Identifier: Apache-2.0
// Tests `optimal` with costs of packing, compression, decompression or updates. It is compared with
// brute force, with unpruned Pareto fronts and with its other algorithms.
#include "bench/core/compressor_table.hpp"
#include "bench/core/error.hpp"
#include "bench/strategies/optimal.hpp"
#include "tests/unit/strategies/profiles.hpp"

#include <gmock/gmock.h>

#include <array>
#include <numeric>

namespace mergewise {
namespace {

using test::expect_same_time;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

Nanoseconds general_optimum(const TimeModel& model) {
  return predict_iteration(model, Optimal().plan(model, {}));
}

CostModel random_cost(test::Random& random, const test::Shape& shape, Bytes total) {
  switch (random.integer(0, 4)) {
    case 0:
      return {};
    case 1:
      return random.table(total);
    case 2:
      return BestOfCost{{random.line(shape), random.line(shape), random.line(shape)}};
    default:
      return random.line(shape);
  }
}

/// Costs of everything that can cost, of any form.
Profile random_profile(test::Random& random, const std::vector<test::Tensor>& tensors,
                       const test::Shape& shape) {
  const Bytes total = test::total_bytes(tensors);
  const auto cost = [&] { return random_cost(random, shape, total); };
  Profile profile = test::profile_of(tensors, cost());
  profile.all_gather.emplace();
  profile.all_gather->isolated = cost();
  const std::array<const char*, 4> compressors{"none", "topk", "ef_signsgd", "qsgd"};
  profile.compressor = compressors[static_cast<std::size_t>(random.integer(0, 3))];
  profile.density = random.one_in(2) ? 0.01 : 0.3;
  if (profile.compressor != "none") profile.compressors[profile.compressor] = {cost(), cost()};
  if (profile.compressor == "none" || random.one_in(4)) {
    profile.pack = cost();
    profile.unpack = cost();
    profile.update = cost();
  }
  return profile;
}

/// A table along a + b M with uneven steps.
MeasuredCost uneven(test::Random& random, Nanoseconds a, Nanoseconds b) {
  const auto factor = [&] { return static_cast<double>(random.integer(600, 1600)) / 1000; };
  MeasuredCost cost;
  for (Bytes bytes = 8; bytes < Bytes{1} << 32; bytes *= 2) {
    const Nanoseconds line = a * factor() + b * static_cast<double>(bytes) * factor();
    cost.points.emplace_back(bytes, line);
  }
  return cost;
}

/// Waiting, start-ups and unpacking weigh about the same everywhere: what is hardest to prune.
Profile contended_profile(test::Random& random, std::size_t count) {
  std::vector<test::Tensor> tensors;
  Nanoseconds backward = 0;
  for (std::size_t i = 0; i < count; ++i) {
    const Bytes elements = (Bytes{1} << random.integer(8, 19)) + random.integer(0, 250);
    const auto time = static_cast<Nanoseconds>(random.one_in(2) ? 0 : 2 * elements);
    tensors.push_back({4 * elements, time});
    backward += time;
  }
  const Nanoseconds per_tensor = backward / static_cast<double>(count);
  const Nanoseconds per_byte = backward / static_cast<double>(test::total_bytes(tensors));
  const auto share = [&](int low, int high) {
    return static_cast<double>(random.integer(low, high)) / 1000;
  };
  Profile profile = test::profile_of(
      tensors, uneven(random, share(80, 300) * per_tensor, share(800, 1600) * per_byte));
  profile.pack = uneven(random, share(5, 150) * per_tensor, share(5, 30) * per_byte);
  profile.unpack = uneven(random, share(5, 150) * per_tensor, share(5, 30) * per_byte);
  return profile;
}

/// The recurrence of optimal_general.cpp with nothing but dominance.
Nanoseconds least_by_fronts(const TimeModel& model) {
  using State = std::array<Nanoseconds, 4>;  // A without R, A + D without R, C, E
  const std::size_t count = model.tensor_count();
  std::vector<std::vector<State>> fronts(count + 1);
  fronts[0].push_back({});
  for (std::size_t end = 1; end <= count; ++end) {
    for (std::size_t begin = 0; begin < end; ++begin) {
      const Nanoseconds before = model.before_send(begin, end);
      const Nanoseconds after = model.after_send(begin, end);
      for (const State& state : fronts[begin]) {
        State next{state[0] + before, state[1] + before + after, 0, 0};
        next[2] = std::max(state[2], model.ready(end - 1) + next[0]) + model.transfer(begin, end);
        next[3] = std::max(state[3], next[2]) + after;
        const auto covers = [](const State& a, const State& b) {
          return a[0] <= b[0] && a[1] <= b[1] && a[2] <= b[2] && a[3] <= b[3];
        };
        std::vector<State>& front = fronts[end];
        if (std::any_of(front.begin(), front.end(),
                        [&](const State& other) { return covers(other, next); })) {
          continue;
        }
        front.erase(std::remove_if(front.begin(), front.end(),
                                   [&](const State& other) { return covers(next, other); }),
                    front.end());
        front.push_back(next);
      }
    }
  }
  Nanoseconds least = std::numeric_limits<double>::infinity();
  for (const State& state : fronts[count]) {
    least = std::min(least, std::max(model.ready(count - 1) + state[1], state[3]));
  }
  return model.forward() + least;
}

TEST(OptimalGeneral, EqualsBruteForce) {
  test::Random random(11);
  for (const test::Shape& shape : test::all_shapes()) {
    for (int round = 0; round < 200; ++round) {
      const auto tensors = random.tensors(static_cast<std::size_t>(random.integer(1, 11)), shape);
      const TimeModel model(random_profile(random, tensors, shape));
      expect_same_time(general_optimum(model), test::brute_force(model));
    }
  }
}

TEST(OptimalGeneral, EqualsBruteForceWithASlowdown) {
  test::Random random(19);
  for (const test::Shape& shape : test::all_shapes()) {
    for (int round = 0; round < 150; ++round) {
      const auto tensors = random.tensors(static_cast<std::size_t>(random.integer(1, 11)), shape);
      Profile profile = round % 3 == 0 ? test::profile_of(tensors, random.line(shape))
                                       : random_profile(random, tensors, shape);
      profile.slowdown = static_cast<double>(random.integer(1, 95)) / 100;
      if (round % 2 == 0) {
        profile.bucket_overhead_ns = random.line(shape).a_ns;
        profile.bucket_copy_ns_per_byte = random.line(shape).b_ns_per_byte / 8;
      }
      if (round % 5 < 2) {
        profile.bucket_latency_ns = random.line(shape).a_ns;
        profile.slowdown_ns_per_byte = random.line(shape).b_ns_per_byte / 2;
        profile.optimizer_ns = random.line(shape).a_ns;
      }
      const TimeModel model(profile);
      const Nanoseconds least = test::brute_force(model);
      expect_same_time(general_optimum(model), least);
      expect_same_time(predict_iteration(model, detail::optimal_ends_general(model, 1)), least);
    }
  }
}

TEST(OptimalGeneral, EqualsBruteForceForTwelveTensors) {
  test::Random random(12);
  for (const test::Shape& shape : test::all_shapes()) {
    for (int round = 0; round < 10; ++round) {
      const TimeModel model(random_profile(random, random.tensors(12, shape), shape));
      expect_same_time(general_optimum(model), test::brute_force(model));
    }
  }
}

TEST(OptimalGeneral, EqualsFrontsThatNothingPrunes) {
  test::Random random(13);
  for (const test::Shape& shape : test::all_shapes()) {
    for (int round = 0; round < 8; ++round) {
      const TimeModel model(random_profile(random, random.tensors(60, shape), shape));
      expect_same_time(general_optimum(model), least_by_fronts(model));
    }
  }
}

TEST(OptimalGeneral, EqualsFrontsThatNothingPrunesWhereTheyAreLarge) {
  // Among these seeds are some whose optimum is found late, behind bounds that joined points.
  for (std::uint64_t seed = 150; seed < 300; ++seed) {
    test::Random random(seed);
    const TimeModel model(contended_profile(random, 28));
    expect_same_time(general_optimum(model), least_by_fronts(model));
  }
}

TEST(OptimalGeneral, RulingOutGroupsKeepsTheOptimum) {
  // Tiny samples send short models down the path of long ones, with a poor plan to begin with.
  const auto check = [](const TimeModel& model) {
    const Nanoseconds least = least_by_fronts(model);
    for (const std::size_t sample_size : {1U, 6U}) {
      expect_same_time(predict_iteration(model, detail::optimal_ends_general(model, sample_size)),
                       least);
    }
  };
  test::Random random(16);
  for (const test::Shape& shape : test::all_shapes()) {
    for (std::size_t count = 4; count < 70; count += 11) {
      check(TimeModel(random_profile(random, random.tensors(count, shape), shape)));
    }
  }
  for (int round = 0; round < 40; ++round) check(TimeModel(contended_profile(random, 28)));
}

TEST(OptimalGeneral, ALongModelGetsTheOptimumOfTheSearchAmongAllGroups) {
  test::Random random(17);
  for (const test::Shape& shape : test::all_shapes()) {
    Profile profile = test::profile_of(random.tensors(300, shape), random.line(shape));
    profile.pack = random.line(shape);
    const TimeModel model(profile);
    expect_same_time(predict_iteration(model, detail::optimal_ends_general(model, 32)),
                     predict_iteration(model, detail::optimal_ends_general(model, 300)));
  }
}

TEST(OptimalGeneral, ARowOfCostsHasTheBitsOfSingleGroupsUnderEveryCompressor) {
  test::Random random(18);
  CostsByEnd costs;
  for (const CompressorRow& row : compressor_table()) {
    for (const test::Shape& shape : test::all_shapes()) {
      Profile profile = random_profile(random, random.tensors(30, shape), shape);
      for (ProfileTensor& tensor : profile.tensors) {
        if (random.one_in(3)) tensor.shape = {tensor.bytes / 4};
      }
      profile.compressor = row.id;
      profile.compressors[row.id] = {random.table(1 << 20), random.line(shape)};
      const TimeModel model(profile);
      std::vector<std::size_t> ends(28);
      std::iota(ends.begin(), ends.end(), 3);
      model.costs_by_end(2, ends, costs);
      for (std::size_t k = 0; k < ends.size(); ++k) {
        ASSERT_EQ(costs.before_send[k], model.before_send(2, ends[k])) << row.id;
        ASSERT_EQ(costs.transfer[k], model.transfer(2, ends[k])) << row.id;
        ASSERT_EQ(costs.after_send[k], model.after_send(2, ends[k])) << row.id;
      }
    }
  }
}

TEST(OptimalGeneral, EqualsTheDenseForms) {
  test::Random random(14);
  for (const test::Shape& shape : test::all_shapes()) {
    const auto tensors = random.tensors(200, shape);
    for (const CostModel& cost :
         {CostModel(random.line(shape)), CostModel(random.table(test::total_bytes(tensors)))}) {
      const TimeModel model(test::profile_of(tensors, cost));
      expect_same_time(predict_iteration(model, detail::optimal_ends_general(model)),
                       predict_iteration(model, detail::optimal_ends_any_cost(model)));
    }
  }
}

TEST(OptimalGeneral, AccumulationChangesNoPlan) {
  test::Random random(15);
  const test::Shape shape{.zero_times = true};
  for (int round = 0; round < 20; ++round) {
    Profile profile = random_profile(random, random.tensors(9, shape), shape);
    const auto once = Optimal().plan(TimeModel(profile), {});
    profile.accumulation = 4;
    const TimeModel model(profile);
    EXPECT_EQ(Optimal().plan(model, {}), once);
    expect_same_time(general_optimum(model), test::brute_force(model));
  }
}

TEST(OptimalGeneral, UnpackingSplitsWhatTransfersAloneWouldMerge) {
  // {1} is unpacked while {2} is on its way: 1000 + 2 + 10 + 10 + 8. Merged: 1000 + 2 + 15 + 16.
  Profile profile =
      test::profile_of({{8, 1}, {8, 1}}, CostModel(MeasuredCost{{{8, 10}, {16, 15}}}));
  profile.unpack = LinearCost{0, 1};
  const TimeModel model(profile);
  EXPECT_THAT(Optimal().plan(model, {}).ends(), ElementsAre(1, 2));
  EXPECT_THAT(detail::optimal_ends_any_cost(model), ElementsAre(2));
  EXPECT_EQ(general_optimum(model), 1029);
}

TEST(OptimalGeneral, EmptyTensorsJoinTheNextThatHasBytes) {
  Profile profile =
      test::profile_of({{0, 5}, {400, 5}, {0, 500}, {0, 5}, {4, 5}, {0, 9}}, LinearCost{10, 1});
  profile.pack = LinearCost{1, 0};
  EXPECT_THAT(Optimal().plan(TimeModel(profile), {}).ends(), ElementsAre(2, 5, 6));
}

TEST(OptimalGeneral, OnlyEmptyTensorsAreOneGroup) {
  Profile profile = test::profile_of({{0, 5}, {0, 5}}, LinearCost{10, 1});
  profile.update = LinearCost{1, 0};
  EXPECT_THAT(Optimal().plan(TimeModel(profile), {}).ends(), ElementsAre(2));
}

TEST(OptimalGeneral, TimesBeyondADoubleStillMakeAPlan) {
  Profile profile = test::profile_of({{4, 5}, {4, 5}}, LinearCost{0, 1e308});
  profile.pack = LinearCost{1, 0};
  EXPECT_THAT(Optimal().plan(TimeModel(profile), {}).ends(), ElementsAre(2));
}

TEST(OptimalGeneral, BeyondItsLimitOfStepsItRefusesToGuess) {
  Profile profile = test::profile_of(std::vector<test::Tensor>(20000, {4, 1}), LinearCost{1, 1});
  profile.update = LinearCost{1, 0};
  const TimeModel model(profile);
  EXPECT_THAT([&] { static_cast<void>(Optimal().plan(model, {})); },
              ThrowsMessage<UnsupportedError>(HasSubstr("limit of 1073741824 steps")));
}

}  // namespace
}  // namespace mergewise
