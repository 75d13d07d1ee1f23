// SPDX-License-Identifier: Apache-2.0
// Describes a simulation by the flags of `simulate` and `plan` instead of a config file.
#pragma once

#include "bench/config/simulate_config.hpp"
#include "bench/core/dtype.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The `source` of a config that was made from flags.
inline constexpr const char* kQuerySource = "command line";

struct SimulationQuery {
  std::vector<std::string> models;    ///< ids or model files
  std::vector<std::string> clusters;  ///< ids or cluster files
  std::vector<int> ranks;
  std::vector<std::string> strategies;  ///< empty: all
  std::int64_t batch = 0;               ///< 0: not given, which means 1 for a built-in model
  std::string accelerator;              ///< "": the cluster's own
  std::optional<DType> grad_dtype;
  std::vector<int> nodes;
  std::vector<double> network_gbps;  ///< of a node, whose GPUs share it
  HardwareConfig hardware;
  std::int64_t sequence_length = 0;  ///< 0: the model's own
  int accumulation = 0;              ///< 0: not given, which means 1
  std::string arithmetic;            ///< "": the default of the model and the GPU
  Options ddp_options;  ///< the user's present setting of DDP or FSDP, if it is not the default
  MemoryConfig memory{};
  MeasuredSteps measured{};
  std::int64_t image_size = 0;  ///< 0: the model's own
  std::int64_t lora = 0;        ///< the rank of the adapters; 0: not given
  friend bool operator==(const SimulationQuery&, const SimulationQuery&) = default;

  /// Returns whether no flag was given.
  [[nodiscard]] bool empty() const { return *this == SimulationQuery{}; }
};

/// Returns the config that a file with the same entries would give. Throws InputError if the model,
/// the network or the number of ranks is missing, or if such a file would be rejected.
[[nodiscard]] SimulateConfig config_of(SimulationQuery query);

}  // namespace mergewise
