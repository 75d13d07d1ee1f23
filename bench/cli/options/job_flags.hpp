// SPDX-License-Identifier: Apache-2.0
// Describes a job by the flags of `simulate` and `plan` instead of a config file.
#pragma once

#include "bench/config/simulate_config.hpp"
#include "bench/loaders/model_flags.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// The command line is parsed into this.
struct JobFlags {
  /// The flags that stand for a key of a config fill it directly. The other members have no such
  /// key, or need the others to be understood.
  SimulateConfig config;
  std::vector<std::string> models;  ///< ids or model files
  std::vector<std::int64_t> batches;
  ModelFlags model;  ///< without its batch
  std::vector<int> nodes;
  HardwareConfig hardware;
  std::vector<std::string> strategies;  ///< empty: all
  std::vector<std::string> options;     ///< of the strategies, as NAME=VALUE

  /// Returns whether a flag names the GPU, the nodes, their links, or times measured on them.
  [[nodiscard]] bool describes_hardware() const;
  /// Returns whether no flag was given.
  [[nodiscard]] bool empty() const;
};

/// Returns a workload for each model and batch.
[[nodiscard]] std::vector<WorkloadConfig> workloads_of(const JobFlags& flags);

/// Makes the value of --gpu the config's only accelerator. Throws InputError for an unknown one.
void use_gpu(const std::string& gpu, SimulateConfig& config);

/// Returns a config with the flags' hardware and a name, but without workloads and strategies.
/// Throws InputError if the network or the number of ranks is missing.
[[nodiscard]] SimulateConfig hardware_of(JobFlags flags);

/// Overrides the accumulation, the gradients' type, checkpointing and the memory, where given.
void use_training_flags(const JobFlags& flags, SimulateConfig& config);

/// Returns the config that a file with the same entries would give. Throws InputError if the model,
/// the network or the number of ranks is missing, or if such a file would be rejected.
[[nodiscard]] SimulateConfig config_of(const JobFlags& flags);

/// Returns the networks that the flags of `run` name, with the ids or absolute paths of their
/// clusters. Throws InputError for an unknown or repeated value.
[[nodiscard]] NamedNetworks checked_networks(NamedNetworks networks);

}  // namespace mergewise
