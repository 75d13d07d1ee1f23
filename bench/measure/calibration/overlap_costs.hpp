// SPDX-License-Identifier: Apache-2.0
// Measures what buckets cost the compute stream: a fixed time for each, and the slowdown while
// their collectives run. It also measures how long a collective queues behind the layers. It
// interleaves a few plans, and compares how long that stream is busy. The part of the difference
// that grows with the communication is the slowdown. The part that grows with the number of buckets
// is the overhead of a bucket.
#pragma once

#include "bench/plan/time_model.hpp"
#include "bench/runtime/timing/lockstep.hpp"

#include <optional>
#include <span>

namespace mergewise {

/// The first two are the profile's members of the same names.
struct OverlapCosts {
  double slowdown = 0;
  Nanoseconds bucket_overhead_ns = 0;
  /// How much longer than calibrated a collective takes that starts while these layers run. It is
  /// negative if they are shorter than the kernels of the calibration.
  Nanoseconds queueing_ns = 0;
};

/// How one iteration differs from one with a single bucket, which overlaps with nothing.
struct OverlapSample {
  /// The compute stream's further busy time, beyond the calibrated copies and compression.
  Nanoseconds lost_ns = 0;
  /// The collectives' overlapped part, in their calibrated time. Compute may slow them down too,
  /// and the fitted slowdown then accounts for both.
  Nanoseconds overlapped_ns = 0;
  double buckets = 0;           ///< further ones
  Nanoseconds queueing_ns = 0;  ///< The mean over its own collectives that started under a layer.
};

/// Fits the slowdown to the samples of a plan with `few` buckets, and the overhead to those with
/// `many`. A cost without samples is 0, and so is one that less than four fifths of them show.
[[nodiscard]] OverlapCosts fit_overlap_costs(std::span<const OverlapSample> few,
                                             std::span<const OverlapSample> many);

/// Returns the `queueing_ns` for the profile that the costs were measured with. A collective beside
/// the job's layers cannot start sooner than one on an idle GPU, which limits a negative value.
[[nodiscard]] Nanoseconds job_queueing(const OverlapCosts& costs, const Profile& profile);

/// A single process on CPUs only waits for its collectives, which slows no layer.
enum class ProbedLayers { kSimulated, kRealBesideWaits, kRealOnCpu, kRealOnGpu };

[[nodiscard]] constexpr ProbedLayers probed_layers(bool are_real, bool on_gpus, int processes) {
  if (!are_real) return ProbedLayers::kSimulated;
  if (on_gpus) return ProbedLayers::kRealOnGpu;
  return processes == 1 ? ProbedLayers::kRealBesideWaits : ProbedLayers::kRealOnCpu;
}

struct OverlapRounds {
  int of_short_steps = 5;  ///< They follow one that warms up.
  int of_long_steps = 5;
};

/// Measures up to `rounds` samples of each plan, in its last backward pass alone. `model` describes
/// the replay of `ranks`, without these costs. Simulated layers have no slowdown. Returns nothing
/// if the budget has no time for three rounds, or if a rank asks to stop. All ranks must call it,
/// and get the same result.
[[nodiscard]] std::optional<OverlapCosts> measure_overlap_costs(Lockstep& ranks,
                                                                const TimeModel& model,
                                                                ProbedLayers layers,
                                                                OverlapRounds rounds);

}  // namespace mergewise
