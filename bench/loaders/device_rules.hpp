// SPDX-License-Identifier: Apache-2.0
// Lists the devices that a config may name, and checks which settings each of them supports.
// Nothing here opens a device.
#pragma once

#include "bench/config/run_config.hpp"

#include <string>
#include <utility>
#include <vector>

namespace mergewise {

/// The outcome of one rule: whether the config violates it, and the error message for that case.
using RuleCheck = std::pair<bool, std::string>;

struct DeviceRules {
  const char* id;
  const char* summary;     ///< for `mergewise list`
  const char* collective;  ///< the id of the library that connects such devices
  const char* collective_summary;
  std::vector<RuleCheck> (*check_rules)(const RunConfig& config);
};

/// Returns one entry per backend, in the order of `mergewise list`.
[[nodiscard]] const std::vector<DeviceRules>& device_rules();
/// Returns the device ids that configs and the command line accept: "cpu" and "cuda".
[[nodiscard]] std::vector<std::string> device_ids();
/// Throws InputError, naming the config file, for the first setting that its device does not
/// support.
void check_device_rules(const RunConfig& config);

/// Returns whether a setting of `nccl_sweep` can have an effect on this many ranks, and is
/// measured.
[[nodiscard]] bool can_be_swept(const RunConfig& config, const RunConfig::Nccl& nccl, int ranks);
/// Returns how many settings of NCCL are measured, with the unchanged one.
[[nodiscard]] std::int64_t swept_settings(const RunConfig& config, int ranks);

}  // namespace mergewise
