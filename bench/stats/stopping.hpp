// SPDX-License-Identifier: Apache-2.0
// Decides when a benchmark's warm-up is over, and when it has enough samples to stop.
#pragma once

#include "bench/core/enough_samples.hpp"
#include "bench/stats/summary.hpp"

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// Warm-up ends when the medians of two successive blocks of iterations agree within the relative
/// `tolerance`, but not before `min_blocks`. If they still differ after `max_blocks`, it ends as
/// unstable.
struct WarmupRule {
  double tolerance = 0.01;
  int min_blocks = 3;
  int max_blocks = 6;
};
enum class Warmup { kContinue, kStable, kUnstable };
[[nodiscard]] Warmup judge_warmup(const WarmupRule& rule, std::span<const double> block_medians);

/// Measuring ends when the relative half width of the median's confidence interval is at most
/// `target`, but not before `min_iterations`. It always ends at `max_iterations`.
struct StoppingRule {
  double target = 0.02;
  int min_iterations = kEnoughRawSamples;
  int max_iterations = 50;
};
enum class Stop { kContinue, kTarget, kMaximum };
[[nodiscard]] const char* name_of(Stop stop);  ///< "go_on", "target", "max"
[[nodiscard]] Stop judge_stop(const StoppingRule& rule, std::span<const double> samples,
                              std::size_t block, std::uint64_t seed);

}  // namespace mergewise
