// SPDX-License-Identifier: Apache-2.0
// Describes samples that were taken in rounds. In a round, each of several interleaved cases runs
// one block of iterations.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <vector>

namespace mergewise {

/// The samples of each round, in order. No round is empty. The spans own nothing.
using SampleRounds = std::vector<std::span<const double>>;

/// Cuts the samples into rounds of these lengths, and what is left into rounds of `block`.
[[nodiscard]] inline SampleRounds split_rounds(std::span<const double> samples, std::size_t block,
                                               std::span<const std::size_t> lengths = {}) {
  SampleRounds rounds;
  while (!samples.empty()) {
    const std::size_t length = rounds.size() < lengths.size() ? lengths[rounds.size()] : block;
    rounds.push_back(samples.first(std::clamp<std::size_t>(length, 1, samples.size())));
    samples = samples.subspan(rounds.back().size());
  }
  return rounds;
}

}  // namespace mergewise
