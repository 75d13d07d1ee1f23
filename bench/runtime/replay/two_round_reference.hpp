// SPDX-License-Identifier: Apache-2.0
// Computes the mean that int8 or int4 give, on the calling thread and without collectives.
#pragma once

#include "bench/core/compressor_spec.hpp"
#include "bench/runtime/replay/topology.hpp"

#include <cstdint>
#include <functional>
#include <span>

namespace mergewise {

/// Fills in a rank's gradient of a tensor.
using GradientOfRank = std::function<void(int rank, std::span<float> gradient)>;

/// Writes the mean of the tensor with the index `tensor`, in fp32.
void two_round_mean(const CompressorSpec& spec, const Topology& topology, std::uint32_t step,
                    std::uint32_t tensor, const GradientOfRank& gradient_of, std::span<float> mean);

}  // namespace mergewise
