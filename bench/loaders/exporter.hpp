// SPDX-License-Identifier: Apache-2.0
// Finds and runs the exporter, which is the Python package mergewise_export.
#pragma once

#include "bench/core/error.hpp"

#include <chrono>
#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

inline constexpr std::chrono::minutes kExporterTimeout{10};

/// The exporter, or a Python package that it needs, is not installed.
class MissingPackage : public InputError {
 public:
  using InputError::InputError;
};

/// Returns the words that start the exporter, of which the first is a path. They use the
/// interpreter MERGEWISE_PYTHON if that is set. Throws MissingPackage if there is no such program.
[[nodiscard]] std::vector<std::string> exporter_command();

/// Replaces this process by the exporter. Throws MissingPackage if it cannot be started.
[[noreturn]] void exec_exporter(const std::vector<std::string>& arguments);

struct ExporterAnswer {
  std::filesystem::path path;
  /// The files that the answer depends on. It may also depend on the absence of a file.
  std::vector<std::string> inputs;
};

/// Runs a request of mergewise_export/binary_requests.py, for at most kExporterTimeout. The
/// exporter's standard error goes to `log`. Throws MissingPackage or InputError with the exporter's
/// message, and BackendError if it was killed.
[[nodiscard]] ExporterAnswer ask_exporter(const std::vector<std::string>& request,
                                          const std::filesystem::path& log);

}  // namespace mergewise
