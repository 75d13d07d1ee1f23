// SPDX-License-Identifier: Apache-2.0
// Finds the NVIDIA libraries that pip installs along with PyTorch. The dynamic linker does not
// search those directories.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// Returns the first file of this name (such as "libnccl.so.2") below `nvidia/*/lib`. It searches
/// PYTHONPATH, the active virtual or conda environment, ~/.local, the installations on PATH, and
/// the wheel's own environment, in this order. It does not start Python.
[[nodiscard]] std::optional<std::filesystem::path> find_python_library(const std::string& name);

/// Returns all such files, in the same order.
[[nodiscard]] std::vector<std::filesystem::path> find_python_libraries(const std::string& name);

}  // namespace mergewise
