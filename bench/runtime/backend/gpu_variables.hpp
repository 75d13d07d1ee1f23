// SPDX-License-Identifier: Apache-2.0
// Has the one list of the variables that void or disturb a measurement on GPUs, or override a
// setting of its config. All commands that use a GPU take it from here.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/result/host_records.hpp"

#include <map>
#include <string>
#include <vector>

namespace mergewise {

/// Values by name, like the `settings` of a result.
using GpuVariables = std::map<std::string, std::string>;

/// Returns this process's values of the listed variables, including those in the files of NCCL.
[[nodiscard]] GpuVariables own_gpu_variables();

/// Returns a finding without hosts for each variable that affects every measurement. It must be
/// fixed if it voids the measurement, and is a note if a training may have it too.
[[nodiscard]] std::vector<Finding> variable_findings(const GpuVariables& variables);

/// Throws InputError if one of this process's variables voids every measurement on this device.
void check_variables(DeviceKind device);
/// Returns a line "Warning: ..." for each of this process's variables that only disturbs it.
[[nodiscard]] std::string variable_warnings(DeviceKind device);

/// Returns the names of this process's variables that contradict these settings.
[[nodiscard]] std::vector<std::string> variables_that_override(const RunConfig::Nccl& nccl);

/// Throws InputError if a variable would override a setting of the config, so that its result would
/// claim a setting that was not in effect.
void check_overrides(const RunConfig& config, const GpuVariables& variables = own_gpu_variables());

}  // namespace mergewise
