// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/spans.hpp"

#include <gtest/gtest.h>

#include <numeric>
#include <tuple>

namespace mergewise {
namespace {

double label(const Breakdown& breakdown, const std::string& name) {
  for (const auto& [key, time] : breakdown.labels_ns) {
    if (key == name) return time;
  }
  ADD_FAILURE() << "no label " << name;
  return 0;
}

// forward 0..100, backward of group 0 until 160, of group 1 until 200; group 0 sends 160..260,
// group 1 260..300.
IterationStamps iteration(Stamp begin) {
  IterationStamps it{begin, begin + 310, {}};
  const auto add = [&](Activity activity, std::size_t index, Stamp from, Stamp to) {
    const Lane lane = activity == Activity::kTransfer ? Lane::kCommunication : Lane::kCompute;
    it.spans.push_back({lane, activity, index, begin + from, begin + to});
  };
  add(Activity::kForward, 0, 0, 100);
  add(Activity::kBackward, 0, 100, 160);
  add(Activity::kBackward, 1, 160, 200);
  add(Activity::kTransfer, 0, 160, 260);
  add(Activity::kTransfer, 1, 260, 300);
  return it;
}

RankStamps rank(int index, Stamp begin, double clock_ahead = 0) {
  const Stamp own = begin + static_cast<Stamp>(clock_ahead);
  RankStamps stamps{.rank = index};
  stamps.add_block({iteration(own)}, {own, clock_ahead, 3}, {own + 1000, clock_ahead, 5});
  return stamps;
}

TEST(Spans, LabelsSumToTheIteration) {
  const SpanSummary summary = summarize_spans({rank(0, 1000), rank(1, 1020)});
  const Breakdown& breakdown = summary.breakdown;
  double sum = 0;
  for (const auto& [name, time] : breakdown.labels_ns) sum += time;
  EXPECT_DOUBLE_EQ(sum, 310);
  EXPECT_DOUBLE_EQ(breakdown.iteration_ns, 310);
}

TEST(Spans, TheCollectivesOwnTimeHasNoWaitAndNeedsNoCommonClock) {
  RankStamps early = rank(0, 1000);
  early.iterations[0].spans[3].begin -= 50;
  RankStamps late = rank(1, 7'000'000);
  late.iterations[0].spans[4].end += 9;

  EXPECT_DOUBLE_EQ(collectives_time({early, late}), 140);
}

TEST(Spans, TheCollectivesOwnTimeIgnoresDisturbedIterations) {
  RankStamps stamps = rank(0, 0);
  stamps.iterations.resize(2, iteration(0));
  stamps.iterations[0].spans[3].end += 90;
  stamps.iterations[1].spans[4].end += 5000;
  EXPECT_DOUBLE_EQ(collectives_time({stamps}), 140);
}

TEST(Spans, AWaitOfASlowedLinkThatMakesUpForALongerOneHidesNoPartOfItsCollective) {
  RankStamps stamps = rank(0, 0);
  stamps.iterations.resize(2, iteration(0));
  for (const auto& [at, wait] : {std::pair(0, 1300), {1, 700}}) {
    stamps.iterations[at].spans[3].end += wait;
    stamps.iterations[at].spans[3].slowed_by = wait;
  }
  const std::vector ranks{decode(encode(stamps))};
  EXPECT_DOUBLE_EQ(slowed_time(ranks), 1000);
  EXPECT_DOUBLE_EQ(collectives_time(ranks), 1140);
}

TEST(Spans, ComputeHidesCommunication) {
  const Breakdown breakdown = summarize_spans({rank(0, 1000)}).breakdown;
  EXPECT_DOUBLE_EQ(label(breakdown, "compute"), 200);
  EXPECT_DOUBLE_EQ(label(breakdown, "transfer"), 100);
  EXPECT_DOUBLE_EQ(label(breakdown, "idle"), 10);
  EXPECT_DOUBLE_EQ(breakdown.busy_ns, 140);
  EXPECT_DOUBLE_EQ(breakdown.exposed_ns, 100);
  EXPECT_DOUBLE_EQ(breakdown.hidden_ns, 40);
}

TEST(Spans, StagesLieInTheirTransferAndCountOnlyOnce) {
  const auto with_stages = [](RankStamps stamps) {
    auto& spans = stamps.iterations[0].spans;
    const Stamp begin = spans[3].begin;
    const auto stage = [&](Stage name, Stamp from, Stamp to) {
      return StampedSpan{Lane::kCommunication, Activity::kTransfer, 0,
                         begin + from,         begin + to,          name};
    };
    spans.insert(spans.begin() + 3, {stage(Stage::kAllToAll, 0, 50), stage(Stage::kReduce, 50, 60),
                                     stage(Stage::kAllGather, 60, 100)});
    return decode(encode(stamps));
  };
  const SpanSummary plain = summarize_spans({rank(0, 1000), rank(1, 1020)});
  const SpanSummary staged =
      summarize_spans({with_stages(rank(0, 1000)), with_stages(rank(1, 1020))});
  EXPECT_EQ(staged.breakdown.labels_ns, plain.breakdown.labels_ns);
  EXPECT_EQ(staged.spans.size(), plain.spans.size());
  using Part = std::tuple<std::string, std::string, double, double>;
  std::vector<Part> parts;
  for (const MeasuredSpan& span : staged.spans) {
    for (const MeasuredStage& stage : span.stages) {
      if (span.rank == 0) parts.emplace_back(span.activity, stage.name, stage.begin, stage.end);
    }
  }
  // Rank 0 waits for rank 1 until 180.
  EXPECT_EQ(parts, (std::vector<Part>{{"transfer", "all_to_all", 180, 210},
                                      {"transfer", "reduce", 210, 220},
                                      {"transfer", "all_gather", 220, 260}}));
}

TEST(Spans, ACollectiveWaitsUntilItsLastRankArrived) {
  // Rank 1 is 20 later, so rank 0 waits 20 in each group; 160..180 of that behind its backward
  // work.
  const SpanSummary summary = summarize_spans({rank(0, 1000), rank(1, 1020)});
  double waited = 0;
  for (const MeasuredSpan& span : summary.spans) {
    if (span.activity != "wait") continue;
    EXPECT_EQ(span.rank, 0);
    waited += span.end - span.begin;
  }
  EXPECT_DOUBLE_EQ(waited, 40);
  EXPECT_DOUBLE_EQ(label(summary.breakdown, "wait"), 10);  // 20 exposed on one of two ranks
}

TEST(Spans, AClockAheadIsNotALateArrival) {
  const SpanSummary summary = summarize_spans({rank(0, 1000), rank(1, 1000, 5e9)});
  EXPECT_DOUBLE_EQ(label(summary.breakdown, "wait"), 0);
  EXPECT_DOUBLE_EQ(summary.breakdown.clock_error_ns, 5);
}

TEST(Spans, EachBlockHasItsOwnClockWhichDriftsAlongALine) {
  RankStamps drifting;
  drifting.add_block({iteration(1000), iteration(1500)}, {1000, 0, 1}, {2000, 100, 1});
  drifting.add_block({iteration(9000)}, {9000, -70, 1}, {9500, -70, 1});
  EXPECT_EQ(drifting.iterations[0].begin, 1000);
  EXPECT_EQ(drifting.iterations[1].begin, 1450);
  EXPECT_EQ(drifting.iterations[2].spans[0].end, 9170);
}

// The times are those of iteration() in milliseconds. Each pause lengthens the last collective.
RankStamps paused_by(const std::vector<Stamp>& pauses_ms) {
  constexpr Stamp kMillisecond = 1'000'000;
  RankStamps stamps;

  for (const Stamp pause : pauses_ms) {
    IterationStamps& one = stamps.iterations.emplace_back(iteration(0));
    one.end = (one.end + pause) * kMillisecond;
    one.spans.back().end += pause;
    for (StampedSpan& span : one.spans) {
      span.begin *= kMillisecond;
      span.end *= kMillisecond;
    }
  }
  return stamps;
}

TEST(Spans, APauseMovesNoFigure) {
  const SpanSummary summary = summarize_spans({paused_by({0, 150, 0, 0, 90})});
  EXPECT_EQ(summary.iterations_ns.size(), 5U);
  EXPECT_DOUBLE_EQ(summary.breakdown.iteration_ns, 310e6);
  EXPECT_DOUBLE_EQ(summary.breakdown.busy_ns, 140e6);
  EXPECT_DOUBLE_EQ(summary.breakdown.hidden_ns, 40e6);
  EXPECT_DOUBLE_EQ(summary.breakdown.hidden_shares.at(1), 40.0 / 290);
  EXPECT_DOUBLE_EQ(summary.spans.back().end, 300e6);
}

// The steps take 310 ms each, and their compute hides the first collective for so long.
RankStamps hiding(const std::vector<Stamp>& hidden_ms) {
  RankStamps stamps = paused_by(std::vector<Stamp>(hidden_ms.size(), 0));
  for (std::size_t i = 0; i < hidden_ms.size(); ++i) {
    StampedSpan& first = stamps.iterations[i].spans[3];
    first.end = first.begin + hidden_ms[i] * 1'000'000;
  }
  return stamps;
}

TEST(Spans, NeitherDoesAPauseThatComputeHides) {
  const SpanSummary summary = summarize_spans({hiding({35, 10, 10})});
  EXPECT_DOUBLE_EQ(summary.breakdown.hidden_ns, 10e6);
  EXPECT_DOUBLE_EQ(summary.spans.at(3).end - summary.spans.at(3).begin, 10e6);
}

TEST(Spans, TheMediansAddUpAndGiveTheMedianShare) {
  RankStamps stamps = hiding({5, 30, 20, 10});
  stamps.iterations[1].spans.back().end += 7'000'000;
  stamps.iterations[2].spans[0].begin += 3'000'000;
  const Breakdown parts = summarize_spans({stamps}).breakdown;
  EXPECT_DOUBLE_EQ(parts.hidden_ns / parts.busy_ns, (10.0 / 50 + 20.0 / 60) / 2);
  EXPECT_DOUBLE_EQ(label(parts, "transfer") + label(parts, "wait"), parts.exposed_ns);
  double sum = 0;
  for (const auto& [name, time] : parts.labels_ns) sum += time;
  EXPECT_DOUBLE_EQ(sum, parts.iteration_ns);
}

TEST(Spans, PackingAndUnpackingAreOneLabel) {
  RankStamps stamps = rank(0, 1000);
  std::vector<StampedSpan>& spans = stamps.iterations[0].spans;
  spans[2].begin += 7;
  spans.push_back({Lane::kCompute, Activity::kPack, 0, spans[1].end, spans[2].begin});
  spans.push_back({Lane::kCompute, Activity::kUnpack, 0, spans[4].end, spans[4].end + 3});
  const Breakdown breakdown = summarize_spans({stamps}).breakdown;
  EXPECT_DOUBLE_EQ(label(breakdown, "pack"), 10);
  EXPECT_DOUBLE_EQ(label(breakdown, "compute"), 193);
}

TEST(Spans, SurviveTheirEncoding) {
  const RankStamps original = rank(3, 123456789012345, 4711);
  const RankStamps copy = decode(encode(original));
  EXPECT_EQ(copy.rank, 3);
  EXPECT_EQ(copy.clock_error_ns, 5);
  ASSERT_EQ(copy.iterations.size(), 1U);
  EXPECT_EQ(copy.iterations[0].end, original.iterations[0].end);
  ASSERT_EQ(copy.iterations[0].spans.size(), 5U);
  for (std::size_t i = 0; i < 5; ++i) {
    const StampedSpan& expected = original.iterations[0].spans[i];
    const StampedSpan& found = copy.iterations[0].spans[i];
    EXPECT_EQ(found.lane, expected.lane);
    EXPECT_EQ(found.activity, expected.activity);
    EXPECT_EQ(found.index, expected.index);
    EXPECT_EQ(found.begin, expected.begin);
    EXPECT_EQ(found.end, expected.end);
  }
}

TEST(Spans, ABreakdownReachesTheOtherRanksExactly) {
  const Breakdown sent{.labels_ns = {{"compute", 0.1}, {"wait", 0}},
                       .iteration_ns = 1.0 / 3,
                       .busy_ns = 2,
                       .exposed_ns = 3,
                       .hidden_ns = 4,
                       .observer_ns = -5,
                       .clock_error_ns = 6};
  const Breakdown parts = decode_breakdown(encode_breakdown(sent));
  EXPECT_EQ(parts.labels_ns, sent.labels_ns);
  EXPECT_EQ((std::vector{parts.iteration_ns, parts.busy_ns, parts.exposed_ns, parts.hidden_ns,
                         parts.observer_ns, parts.clock_error_ns}),
            (std::vector<double>{1.0 / 3, 2, 3, 4, -5, 6}));
}

}  // namespace
}  // namespace mergewise
