// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/two_round_reference.hpp"

#include "kernels/blocks/reference_means.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <vector>

namespace mergewise {

void two_round_mean(const CompressorSpec& spec, const Topology& topology, std::uint32_t step,
                    std::uint32_t tensor, const GradientOfRank& gradient_of,
                    std::span<float> mean) {
  if (mean.empty()) return;
  const BlockLayout layout(static_cast<std::uint32_t>(spec.bits), 1,
                           std::array<std::uint64_t, 1>{mean.size()}, tensor);
  const auto gradient = [&](std::span<float> values, int rank, std::size_t, std::size_t) {
    gradient_of(rank, values);
  };
  std::ranges::copy(BlockExchange{spec, topology.senders, step, gradient}.means(layout, 0),
                    mean.begin());
}

}  // namespace mergewise
