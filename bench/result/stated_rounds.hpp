// SPDX-License-Identifier: Apache-2.0
// The rounds of a case's steps, from which its intervals and its drift are judged.
#pragma once

#include "bench/core/median.hpp"
#include "bench/result/case_record.hpp"
#include "bench/stats/rounds.hpp"

#include <algorithm>
#include <cmath>
#include <vector>

namespace mergewise {

/// Returns the rounds of the corrected samples, or else of the timed ones. They point into `timed`.
[[nodiscard]] inline SampleRounds stated_rounds(const Timing& timed) {
  return split_rounds(timed.corrected ? timed.corrected->samples_ns : timed.samples_ns, timed.block,
                      timed.rounds);
}

/// Returns the logarithm of each round's median, in nanoseconds.
[[nodiscard]] inline std::vector<double> log_medians(const SampleRounds& rounds) {
  std::vector<double> logs;
  for (const auto round : rounds) logs.push_back(std::log(std::max(median(round), 1.0)));
  return logs;
}

}  // namespace mergewise
