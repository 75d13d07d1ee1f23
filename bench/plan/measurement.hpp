// SPDX-License-Identifier: Apache-2.0
// Defines plain data types for the measurements of a replay, which runs a plan with real
// collectives on synthetic gradients. The runtime fills them in, and results store them.
#pragma once

#include "bench/core/units.hpp"
#include "bench/plan/timeline.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace mergewise {

/// A part of a transfer, such as "all_to_all", on the clock of its span.
struct MeasuredStage {
  std::string name;
  Nanoseconds begin = 0;
  Nanoseconds end = 0;
};

/// A measured interval of work for one bucket (`group`) on one stream (`lane`). Its times count
/// from the start of the iteration on the same rank.
struct MeasuredSpan {
  int rank = 0;
  Lane lane = Lane::kCompute;
  std::string activity;  ///< "forward", "backward", "pack", "transfer", "wait", "unpack"
  std::size_t group = 0;
  Nanoseconds begin = 0;
  Nanoseconds end = 0;
  std::vector<MeasuredStage> stages{};  ///< the parts of a transfer of int8 or int4, in time order
};

/// Splits the step by activity. Each recorded step gives the means over all ranks, and these are
/// the medians of the steps. Results before method 13 have the means of their typical steps.
struct Breakdown {
  /// The times of compute, pack, update, transfer, wait and idle. They add up to iteration_ns.
  std::vector<std::pair<std::string, Nanoseconds>> labels_ns;
  Nanoseconds iteration_ns = 0;  ///< The time of a recorded step.
  Nanoseconds busy_ns = 0;       ///< The length of the union of the communication spans.
  Nanoseconds exposed_ns = 0;    ///< The part of busy_ns in which the compute stream is idle.
  Nanoseconds hidden_ns = 0;     ///< The rest of busy_ns.
  /// The median recorded step minus the median timed one. It is the overhead of recording, as far
  /// as the timed steps did not record themselves.
  Nanoseconds observer_ns = 0;
  /// A bound on the clock error between ranks, which limits the accuracy of wait and transfer.
  Nanoseconds clock_error_ns = 0;
  /// The hidden share of each recorded step that communicated. Their median is hidden_ns / busy_ns.
  std::vector<double> hidden_shares{};
};

/// The overlap of communication with compute, as means over iterations and ranks.
struct Overlap {
  Nanoseconds iteration_ns = 0;
  Nanoseconds compute_ns = 0;  ///< The time in which forward or backward work ran.
  Nanoseconds busy_ns = 0;     ///< The time in which collectives ran or waited for a rank.
  Nanoseconds exposed_ns = 0;  ///< The part of busy_ns in which the compute stream is idle.
  [[nodiscard]] Nanoseconds hidden_ns() const { return busy_ns - exposed_ns; }
};

/// The overlap of the same iterations by two methods: the device's activity records (CUPTI), and
/// timing events around the work.
struct Account {
  Overlap device;
  Overlap events;
  /// The compute slowdown from overlap according to the device's records: the extra compute time
  /// compared with iterations without collectives.
  std::optional<Nanoseconds> tax_ns{};
  std::string objection;  ///< A sentence that says why the records are unreliable, or empty.
};

/// The median iteration times with and without CUDA graphs, from interleaved blocks.
struct LaunchTimes {
  Nanoseconds graph_ns = 0;   ///< The iteration is launched as one graph.
  Nanoseconds pieces_ns = 0;  ///< Each kernel and collective is launched separately.
};

/// A candidate plan that a searching strategy tried, and its measured iteration time.
struct Probe {
  std::vector<std::size_t> ends;  ///< The number of tensors covered at the end of each bucket.
  Nanoseconds iteration_ns = 0;
};

/// Totals over all iterations that sent compressed gradients.
struct MessageTotals {
  std::int64_t iterations = 0;
  std::uint64_t bytes = 0;       ///< The size of the compressed messages.
  std::uint64_t nans = 0;        ///< The number of input elements that were NaN.
  std::uint64_t infinities = 0;  ///< The number of input elements that were infinite.
};

/// The calibrated time of a collective at one size.
struct CalibrationPoint {
  Bytes bytes = 0;
  Nanoseconds ns = 0;  ///< The median of the rounds' mean times. The profile uses this value.
  /// The confidence interval of `ns`. Both ends are NaN if there were too few rounds for one.
  Nanoseconds low_ns = 0;
  Nanoseconds high_ns = 0;
  int repetitions = 0;
};

}  // namespace mergewise
