// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/stragglers.hpp"

#include <gmock/gmock.h>

namespace mergewise {
namespace {

constexpr Stamp kMillisecond = 1'000'000;

// How many milliseconds a rank is late in an iteration.
using Delay = std::function<Stamp(int rank, int iteration)>;

// Three iterations, in which a group is ready every tenth of a millisecond. Each rank's clock is
// another second ahead.
std::vector<RankStamps> stamped(const Delay& delay, Stamp length_ms = 100, std::size_t buckets = 4,
                                Nanoseconds clock_error = 0) {
  std::vector<RankStamps> ranks;
  for (int rank = 0; rank < 4; ++rank) {
    const Stamp ahead = 1000 * kMillisecond * rank;
    const ClockSample clock{ahead, static_cast<double>(ahead), clock_error};
    ranks.push_back({.rank = rank});
    for (int iteration = 0; iteration < 3; ++iteration) {
      const Stamp begin = ahead + iteration * length_ms * kMillisecond;
      IterationStamps stamps{begin, begin + length_ms * kMillisecond, {}};
      for (std::size_t bucket = 0; bucket < buckets; ++bucket) {
        const Stamp worked = begin + static_cast<Stamp>(bucket) * kMillisecond / 10;
        const Stamp packed = worked + delay(rank, iteration) * kMillisecond;
        stamps.spans.push_back({Lane::kCompute, Activity::kBackward, bucket, begin, worked});
        stamps.spans.push_back({Lane::kCompute, Activity::kPack, bucket, worked, packed});
        stamps.spans.push_back(
            {Lane::kCommunication, Activity::kTransfer, bucket, stamps.end, stamps.end});
      }
      ranks.back().add_block({stamps}, clock, clock);
    }
  }
  return ranks;
}

Delay rank_3_by(Stamp milliseconds) {
  return [milliseconds](int rank, int) { return rank == 3 ? milliseconds : 0; };
}

std::string late_text(const std::vector<std::vector<RankStamps>>& cases, bool crowded = false) {
  std::vector<const std::vector<RankStamps>*> pointers;
  for (const auto& one : cases) pointers.push_back(&one);
  std::string text;
  const HostList hosts = list_hosts({"n06", "n06", "n07", "n07"}, {"", "", "", ""});
  for (const Finding& finding : find_stragglers(pointers, hosts, crowded)) text += finding.text;
  return text;
}

TEST(Arrivals, AreCountedFromTheMiddleRankOnOneClock) {
  const Arrivals arrivals =
      arrivals_of(stamped([](int rank, int) { return Stamp{2} * rank; })).value();
  EXPECT_THAT(arrivals.ends, testing::ElementsAre(1, 2, 3, 4));
  EXPECT_THAT(arrivals.late_ns.at(0), testing::Each(0));
  EXPECT_THAT(arrivals.late_ns.at(3), testing::ElementsAre(4e6, 4e6, 4e6, 4e6));
  EXPECT_THAT(arrivals.last, testing::ElementsAre(0, 0, 0, 1));
}

TEST(Arrivals, ManyGroupsShareColumns) {
  const Arrivals arrivals = arrivals_of(stamped(rank_3_by(6), 100, 161)).value();
  EXPECT_EQ(arrivals.ends.size(), 32U);
  EXPECT_EQ(arrivals.ends.back(), 161U);
  EXPECT_EQ(arrivals.late_ns.at(3), std::vector<double>(32, 6e6));
}

TEST(Arrivals, NeedTwoRanksAndAGroup) {
  EXPECT_FALSE(arrivals_of({}));
  EXPECT_FALSE(arrivals_of({stamped(rank_3_by(6)).front()}));
  EXPECT_FALSE(arrivals_of(stamped(rank_3_by(6), 100, 0)));
}

TEST(LateRanks, AreNamedWithTheirHost) {
  const auto late = stamped(rank_3_by(6));
  EXPECT_EQ(late_text({late, {}, late}),
            "rank 3 on n07 arrives last in 100 % of the buckets, 6.0 ms late");
}

TEST(LateRanks, OfOneHostAreNamedTogether) {
  const auto late =
      stamped([](int rank, int turn) { return rank < 2 ? 0 : 6 + (rank + turn) % 2; });
  EXPECT_THAT(late_text({late, late}),
              testing::StartsWith("ranks 2-3 on n07 arrive last in 100 %"));
}

TEST(LateRanks, AreNotThoseThatWereLateOnlyForAWhile) {
  const auto late = stamped(rank_3_by(30));
  EXPECT_EQ(late_text({late, late, stamped(rank_3_by(0))}), "");
  EXPECT_EQ(late_text({late}), "");
  EXPECT_NE(late_text({stamped(rank_3_by(30), 400)}), "");
}

TEST(LateRanks, AreLateByMoreThanNoise) {
  for (const auto& slightly : {stamped(rank_3_by(1), 10), stamped(rank_3_by(6), 1000),
                               stamped(rank_3_by(6), 100, 4, 3e6)}) {
    EXPECT_EQ(late_text({slightly, slightly}), "");
  }
}

TEST(LateRanks, ThatTakeTurnsOnProcessorsHaveToBeVeryLate) {
  EXPECT_EQ(late_text({stamped(rank_3_by(20)), stamped(rank_3_by(20))}, true), "");
  EXPECT_NE(late_text({stamped(rank_3_by(40)), stamped(rank_3_by(40))}, true), "");
}

}  // namespace
}  // namespace mergewise
