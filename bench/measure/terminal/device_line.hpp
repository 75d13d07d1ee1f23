// SPDX-License-Identifier: Apache-2.0
// Formats the first line of every measuring command's result. It names the device and the
// collective library, so that times of CPUs are never taken for times of GPUs.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include <string>

namespace mergewise {

/// `environment` is rank 0's environment record. On a single GPU, an emulated link replaces NCCL.
[[nodiscard]] std::string device_line(const nlohmann::json& environment, bool emulates_nccl);

}  // namespace mergewise
