// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/half_gradients.hpp"

#include "bench/runtime/replay/replayer.hpp"
#include "kernels/compress/widening.hpp"
#include "tests/unit/distributed/control/rank_threads.hpp"
#include "tests/unit/runtime/replay/fakes.hpp"
#include "tests/unit/runtime/replay/far_device.hpp"
#include "tests/unit/runtime/replay/thread_ranks.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <vector>

namespace mergewise {
namespace {

using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

constexpr int kRankCounts[] = {1, 2, 3, 8, 63, 64, 65, 300, 65'536};

// If the whole is at most 256 of a unit that divides each part, and all have one sign, then every
// sum of some of them is a whole number of units up to 256.
TEST(HalfGradients, EverySumOfSomeRanksIsExactInBothTypes) {
  for (const int ranks : kRankCounts) {
    const HalfGradients halves(ranks);
    for (std::size_t element = 0; element < (ranks > 1000 ? 10U : 300U); ++element) {
      const float whole = halves.reduced(5, element);
      const float unit =
          std::copysign(std::exp2(std::ceil(std::log2(std::abs(whole) / 256))), whole);
      double sum = 0;
      for (int rank = 0; rank < ranks; ++rank) {
        const float units = halves.local(rank, 5, element) / unit;
        ASSERT_TRUE(units >= 0 && units == std::floor(units)) << ranks << " ranks: " << units;
        sum += halves.local(rank, 5, element);
      }
      ASSERT_EQ(sum, whole) << ranks << " ranks";
      for (const DType dtype : {DType::kFloat16, DType::kBfloat16}) {
        std::vector<float> rounded{whole, unit, 255 * unit};
        round_to(dtype, rounded);
        ASSERT_EQ(rounded, (std::vector<float>{whole, unit, 255 * unit}));
      }
    }
  }
}

TEST(HalfGradients, ALostRankShowsInEveryElementOrOfManyRanksInItsShare) {
  constexpr int kLooked = 1000;
  for (const int ranks : {1, 2, 3, 64, 65, 300}) {
    const HalfGradients halves(ranks);
    for (int rank = 0; rank < ranks; ++rank) {
      int heard = 0;
      for (std::size_t i = 0; i < kLooked; ++i) heard += halves.local(rank, 0, i) != 0 ? 1 : 0;
      const int least = ranks <= HalfGradients::kMaxContributors
                            ? kLooked
                            : kLooked * HalfGradients::kMaxContributors / ranks / 2;
      EXPECT_GE(heard, least) << "rank " << rank << " of " << ranks;
    }
  }
}

TEST(HalfGradients, DifferBetweenRanksTensorsAndElements) {
  for (const int ranks : {2, 8, 64}) {
    const HalfGradients halves(ranks);
    int equal_ranks = 0;
    int equal_tensors = 0;
    int equal_elements = 0;
    for (std::size_t i = 0; i < 1000; ++i) {
      equal_ranks += halves.local(0, 3, i) == halves.local(1, 3, i) ? 1 : 0;
      equal_tensors += halves.reduced(3, i) == halves.reduced(4, i) ? 1 : 0;
      equal_elements += halves.reduced(3, i) == halves.reduced(3, i + 1) ? 1 : 0;
    }
    EXPECT_LT(equal_ranks, 50) << ranks;
    EXPECT_LT(equal_tensors, 60) << ranks;
    EXPECT_LT(equal_elements, 60) << ranks;
  }
}

TEST(HalfGradients, AreVerifiedByAReplayAndWhatArrivesGarbledIsFound) {
  for (const DType dtype : {DType::kFloat16, DType::kBfloat16}) {
    SharedRankState shared(3);
    run_threads(3, [&](int rank) {
      FarDevice device;
      ThreadRank communicator(shared, rank);
      LoggingCompute compute(nullptr);
      Replayer replayer(device, communicator, compute, {80, 2, 0, 48, 14, 1200, 128},
                        Buffers::kCopy, {}, {}, {}, dtype);
      auto plan = replayer.prepare(plan_from_ends("test", {3, 4, 7}));
      EXPECT_NO_THROW(replayer.verify(plan));
      if (rank == 0) {
        shared.garbled_call = 2;
        EXPECT_THAT([&] { replayer.verify(plan); },
                    ThrowsMessage<VerificationError>(
                        HasSubstr("bucket 1, tensor 3 (in ready order), element 23")));
      } else {
        EXPECT_NO_THROW(replayer.verify(plan));
      }
    });
  }
}

}  // namespace
}  // namespace mergewise
