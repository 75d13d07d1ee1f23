// SPDX-License-Identifier: Apache-2.0
// Defines a plan that is to be timed, the settings for that, and what is measured of it.
#pragma once

#include "bench/plan/measurement.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/runtime/collective/emulated_link.hpp"
#include "bench/runtime/replay/replayer.hpp"
#include "bench/runtime/replay/spans.hpp"
#include "bench/runtime/timing/lockstep.hpp"
#include "bench/runtime/timing/overlap_check.hpp"
#include "bench/stats/stopping.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

struct BenchmarkCase {
  std::string label;  ///< for phases and progress: "resnet50 / wfbp"
  MergePlan plan;
  std::uint64_t hash = 0;  ///< of (plan, tensor sizes, compressor): compared across ranks
  /// If the case has its own communicator, these replace the benchmark's replayer and link.
  Replayer* replayer = nullptr;
  const EmulatedLink* link = nullptr;
  std::string range{};  ///< its name in profilers: "resnet50, batch 32, ddp, int8"
  /// An earlier case with the same plan, stream and replayer, and with no such case before it.
  std::optional<std::size_t> same_plan_as{};
  Nanoseconds predicted_ns = 0;  ///< of a step; 0 if it is unknown
  CommunicationStream stream = CommunicationStream::kCommon;
  bool was_verified =
      false;  ///< The same ranks have sent the same messages in an earlier benchmark.
};

struct BenchmarkSettings {
  std::string title;  ///< of the whole benchmark, for phases: "resnet50, 4 ranks"
  BlockSchedule schedule;
  /// This much of the budget belongs to later benchmarks. It is used only for what this one needs
  /// to reach `stopping.min_iterations`. Rank 0's value applies.
  Nanoseconds spare_ns = 0;
  WarmupRule warmup;
  StoppingRule stopping;
  /// The case that the others are compared with. It goes first if the budget is short.
  std::optional<std::size_t> baseline;
  std::uint64_t order_seed = 1;  ///< of the order of the cases in each round
  std::uint64_t seed = 1;
  std::function<bool()> stop_requested;  ///< a signal arrived on this rank
  bool has_link = false;                 ///< on any rank
  const EmulatedLink* link = nullptr;    ///< this rank's, unless a case has its own
  /// Among several GPUs, the link's wait queues behind the running layer, and would count that as
  /// an overrun. The overruns then come from one pass of the collectives without layers.
  bool counts_overruns_apart = false;
  bool graphs = false;           ///< iterations are launched as graphs, where the device has them
  WatchActivity watch_activity;  ///< empty if device activity is not recorded
  /// The speed of real compute varies. Compute alone then runs in the rounds too, and no case stops
  /// at its target before the others do, so that all medians cover the same time.
  bool real_compute = false;
  bool is_paced = false;  ///< An EagerHost holds the layers, so compute also runs without it.
  /// Times the enqueueing of each plan, because a GPU may run faster than its host launches.
  bool watches_host = false;
  /// Measures compute alone again before each separate timeline, so that the two can be compared.
  bool interleave_compute_alone = false;
  std::string range;  ///< the workload's name in profilers: "resnet50, batch 32"
  /// Is called with the case's index while the device works on a measured block. It may be empty.
  std::function<void(std::size_t)> while_measuring;
};

struct BenchmarkCaseResult {
  bool verified = false;
  std::string failure;  ///< the first rank's verification error
  /// The earlier case with the same plan, whose `stamps` count for this one too.
  std::optional<std::size_t> same_plan_as;
  Nanoseconds verification_ns = 0;     ///< with filling and checking the gradients, on this rank
  Nanoseconds estimate_ns = 0;         ///< of an iteration; 0 if none has run
  std::vector<Nanoseconds> warmup_ns;  ///< per iteration the maximum over ranks
  std::vector<Nanoseconds> samples_ns;
  std::vector<Nanoseconds> forward_ns;  ///< of each sample of real compute, where it is known
  std::vector<std::size_t> rounds;      ///< the number of samples in each
  /// For each round, or for that pass, a bound on what an emulated link added to a step by ending
  /// late. That is the least of any rank, because the others' collectives also wait for the last
  /// rank.
  std::vector<Nanoseconds> overruns_ns;
  bool settled = false;  ///< It needs no warm-up, or two successive blocks of it agreed.
  std::string stopped;   ///< "target", "max", "budget", "signal"
  LinkCounts link;       ///< of those ranks, over the measured blocks
  int link_blocks = 0;   ///< EmulatedLink::blocks() on this rank
  /// With a compressor, the totals since verification, summed over the ranks.
  std::optional<MessageTotals> messages;
  std::optional<Nanoseconds> enqueue_ns;  ///< of a step, on the slowest host thread
  std::optional<LaunchTimes> launches;    ///< only with graphs
  bool is_recorded_apart = false;         ///< The steps of its breakdown are not its first samples.
  std::optional<Breakdown> breakdown;     ///< of iterations launched without a graph
  std::optional<Account> account;         ///< also without a graph
  std::vector<MeasuredSpan> spans;        ///< of all ranks; known on rank 0 only
  std::vector<RankStamps> stamps;         ///< that the spans were made of; likewise
};

}  // namespace mergewise
