// SPDX-License-Identifier: Apache-2.0
// Describes the GPUs whose times the virtual and the contended clock model.
#pragma once

#include "tests/emulation/mocks/cuda/fake_gpus.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace mergewise::fake_cuda {

/// The rates that a GPU achieves, not its peaks.
struct GpuSpeed {
  std::string name;
  std::size_t memory_bytes = 0;
  double bytes_per_ns = 0;
  std::array<double, 3> flops_per_ns{};  ///< by Demand::Arithmetic

  [[nodiscard]] double roofline_ns(const Demand& demand) const {
    return std::max(demand.bytes / bytes_per_ns,
                    demand.flops / flops_per_ns.at(static_cast<std::size_t>(demand.arithmetic)));
  }
};

/// Knows "h100", "h200" and "t4". A T4 has no TF32.
[[nodiscard]] inline std::optional<GpuSpeed> speed_of(std::string_view gpu) {
  if (gpu == "h100") return GpuSpeed{"H100", std::size_t{80} << 30U, 2700, {45e3, 300e3, 600e3}};
  if (gpu == "h200") return GpuSpeed{"H200", std::size_t{140} << 30U, 4000, {45e3, 300e3, 600e3}};
  if (gpu == "t4") return GpuSpeed{"T4", std::size_t{15} << 30U, 240, {4.5e3, 4.5e3, 25e3}};
  return std::nullopt;
}

}  // namespace mergewise::fake_cuda
