// SPDX-License-Identifier: Apache-2.0
// Turns the timestamps of all ranks into timelines on a common clock, and into the breakdown of an
// iteration's time.
#pragma once

#include "bench/distributed/control/control_plane.hpp"
#include "bench/plan/measurement.hpp"
#include "bench/runtime/replay/replayer.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// One rank's recorded iterations, on rank 0's clock.
struct RankStamps {
  int rank = 0;
  Nanoseconds clock_error_ns = 0;  ///< a bound on the error of that conversion
  std::vector<IterationStamps> iterations{};

  /// Adds a block of iterations that have this rank's own clock. It was sampled `before` and
  /// `after` the block, and is assumed to drift linearly in between.
  void add_block(std::vector<IterationStamps> block, const ClockSample& before,
                 const ClockSample& after);
};

/// These serialize the timestamps for the control plane.
[[nodiscard]] std::string encode(const RankStamps& stamps);
[[nodiscard]] RankStamps decode(std::string_view bytes);

/// A pause lengthens an iteration, or else it changes the hidden time. Medians ignore both.
struct SpanSummary {
  Breakdown breakdown;  ///< observer_ns is left 0
  /// Those of all ranks, in the iteration that is nearest to the medians.
  std::vector<MeasuredSpan> spans;
  std::vector<Nanoseconds> iterations_ns;  ///< per iteration the maximum over ranks
};

/// All `ranks` must have the same iterations and spans, apart from the timestamps. A collective
/// counts as "wait" until its last rank arrives, and as "transfer" from then on.
[[nodiscard]] SpanSummary summarize_spans(const std::vector<RankStamps>& ranks);

/// These serialize a breakdown for the other ranks, which get no `hidden_shares`.
[[nodiscard]] std::string encode_breakdown(const Breakdown& breakdown);
[[nodiscard]] Breakdown decode_breakdown(std::string_view bytes);

/// Returns the sum of an iteration's collectives, without the time that a rank waits for another.
/// The last rank to arrive does not wait, and a disturbance only adds time. So each collective
/// counts with its shortest duration on any rank and in any iteration, which needs no common clock.
/// The waits of a slowed link are taken out before that, and are added as slowed_time().
/// `ranks` must be as for summarize_spans().
[[nodiscard]] Nanoseconds collectives_time(const std::vector<RankStamps>& ranks);

/// Returns the mean time that a slowed link waited in an iteration.
[[nodiscard]] Nanoseconds slowed_time(const std::vector<RankStamps>& ranks);

}  // namespace mergewise
