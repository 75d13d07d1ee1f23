// SPDX-License-Identifier: Apache-2.0
// Reads a GPU's memory size.
#pragma once

#include "bench/core/units.hpp"
#include "workloads/workload.hpp"

#include <filesystem>
#include <optional>
#include <string>

namespace mergewise {

/// Returns the accelerator's `memory_bytes`, or nothing if its file has none. It finds the file and
/// throws as load_accelerator() does.
[[nodiscard]] inline std::optional<Bytes> accelerator_memory(
    const std::string& id, const std::filesystem::path& directory) {
  return load_accelerator(id, directory).memory_bytes;
}

}  // namespace mergewise
