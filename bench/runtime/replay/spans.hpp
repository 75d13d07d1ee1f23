// SPDX-License-Identifier: Apache-2.0
// Turns the timestamps of all ranks into timelines on a common clock, and into the breakdown of an
// iteration's time.
#pragma once

#include "bench/distributed/control/control_plane.hpp"
#include "bench/plan/measurement.hpp"
#include "bench/runtime/replay/replayer.hpp"

#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// One rank's recorded iterations, and its clock offset from rank 0 before and after them.
struct RankStamps {
  int rank = 0;
  ClockSample before;
  ClockSample after;
  std::vector<IterationStamps> iterations;
  /// The first iteration follows a barrier. It counts only if it is the only one, or if this says
  /// that the timed steps follow a barrier too. encode() leaves this out.
  bool counts_first = false;

  [[nodiscard]] std::size_t first_counted() const {
    return counts_first || iterations.size() < 2 ? 0 : 1;
  }
};

/// Returns this rank's clock minus rank 0's at an instant, interpolated between the two samples.
[[nodiscard]] double offset_at(const RankStamps& rank, Stamp at);

/// Adds the counted iterations of a later recording of the same plan and ranks to `ranks`.
void append_recording(std::vector<RankStamps>& ranks, const std::vector<RankStamps>& later);

/// These serialize the timestamps for the control plane.
[[nodiscard]] std::string encode(const RankStamps& stamps);
[[nodiscard]] RankStamps decode(std::string_view bytes);

/// What the timed steps were like.
struct TypicalStep {
  Nanoseconds median_ns = 0;
  Nanoseconds noise_ns = 0;  ///< how far they stray from the median, apart from pauses
  bool only_waits = false;   ///< Their layers only wait, so all their noise is a disturbance.
};

/// A pause lengthens an iteration, or else it changes the hidden time. So an iteration is typical
/// if it is as long as the timed steps, and if another one hides as much. This describes the
/// typical iterations. Without any, it describes those of the right length, or the one that comes
/// closest.
struct SpanSummary {
  Breakdown breakdown;              ///< mean over ranks and iterations; observer_ns is left 0
  std::vector<MeasuredSpan> spans;  ///< of all ranks, of the iteration of median length
  std::vector<Nanoseconds> iterations_ns;  ///< per iteration the maximum over ranks
  bool is_typical = true;
};

/// All `ranks` must have the same iterations and spans, apart from the timestamps. A collective
/// counts as "wait" until its last rank arrives, and as "transfer" from then on. Arrivals are
/// compared on rank 0's clock, assuming linear drift. Without `timed`, all iterations are typical.
[[nodiscard]] SpanSummary summarize_spans(const std::vector<RankStamps>& ranks,
                                          std::optional<TypicalStep> timed = std::nullopt);

/// These serialize what the other ranks get of rank 0's summary: `breakdown` and `is_typical`.
[[nodiscard]] std::string encode_summary(const SpanSummary& summary);
[[nodiscard]] SpanSummary decode_summary(std::string_view bytes);

/// Returns the sum of an iteration's collectives, without the time that a rank waits for another.
/// The last rank to arrive does not wait, and a disturbance only adds time. So each collective
/// counts with its shortest duration on any rank and in any iteration, which needs no common clock.
/// The waits of a slowed link are taken out before that, and are added as slowed_time().
/// `ranks` must be as for summarize_spans().
[[nodiscard]] Nanoseconds collectives_time(const std::vector<RankStamps>& ranks);

/// Returns the mean time that a slowed link waited in an iteration.
[[nodiscard]] Nanoseconds slowed_time(const std::vector<RankStamps>& ranks);

}  // namespace mergewise
