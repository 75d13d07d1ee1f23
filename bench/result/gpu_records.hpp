// SPDX-License-Identifier: Apache-2.0
// Defines what a case records about its GPUs: how they computed, and at which clocks.
#pragma once

#include "bench/core/host_pace.hpp"

#include <nlohmann/json_fwd.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// How a model's layers ran. If the ranks differ, it describes the one with the fewest in cuDNN,
/// and among those one whose capture failed.
struct GpuCompute {
  std::string precision;
  int cudnn_convolutions = 0;
  int gemm_convolutions = 0;
  std::string gemm_reason{};  ///< why the latter did not use cuDNN, as a clause
  /// How the former were launched: "graph" or "direct". It is "" without any, and in older results.
  std::string convolution_launch{};
  std::string capture_error{};  ///< why they could not be captured as graphs, if that was tried
  /// Only results before method 15 have it: the modeled compute of a step under eager PyTorch.
  double eager_ns = 0;
  std::optional<HostPace> pace{};  ///< of the eager host that held the layers
  double unpaced_ns = 0;  ///< the step without communication and without that host; 0 if unknown
};

/// The lowest values of some readings of NVML. A value that is not known is 0.
struct GpuClocks {
  unsigned sm_mhz = 0;
  unsigned max_sm_mhz = 0;
  unsigned memory_mhz = 0;
  unsigned power_limit_mw = 0;
  std::uint64_t events = 0;  ///< NVML's reasons for lower clocks, as the bits of all readings
  std::int64_t readings = 0;

  void add(const GpuClocks& other);
  /// Returns the names of the events that mean throttling. Idling and locked clocks do not.
  [[nodiscard]] std::vector<std::string> throttled_by() const;
  /// Returns those that matter. A busy GPU is often at its power cap, so that counts only if the
  /// clock fell below 90 % of its maximum.
  [[nodiscard]] std::vector<std::string> slowed_by() const;
};

void to_json(nlohmann::json& out, const GpuCompute& compute);
void from_json(const nlohmann::json& in, GpuCompute& compute);
void to_json(nlohmann::json& out, const GpuClocks& clocks);
/// Of the events, only those that mean throttling come back.
void from_json(const nlohmann::json& in, GpuClocks& clocks);

/// Returns a sentence such as "The layers ran in bf16, and 53 of 53 convolutions with cuDNN."
[[nodiscard]] std::string compute_text(const GpuCompute& compute);

}  // namespace mergewise
