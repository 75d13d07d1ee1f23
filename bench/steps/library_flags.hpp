// SPDX-License-Identifier: Apache-2.0
// Hands Google Benchmark its flags, and reads those that decide what we must do around it. The
// library has no getters for them, and exits with 0 on a bad value.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

/// The library appends this to the name of a benchmark that reports its own times.
inline constexpr const char* kManualTimeSuffix = "/manual_time";

enum class ReportFormat { kConsole, kJson, kCsv };

struct LibraryFlags {
  std::string filter{};
  ReportFormat format = ReportFormat::kConsole;  ///< of the standard output
  std::filesystem::path out{};
  ReportFormat out_format = ReportFormat::kJson;
  bool lists = false;
  bool interleaves = false;
  bool names_time_unit = false;
};

/// Returns whether this word of a command line belongs to the library.
[[nodiscard]] bool is_library_flag(const std::string& word);

/// Initializes the library with these flags. Call it once. As in the library, a variable such as
/// BENCHMARK_OUT counts unless its flag is given. Throws InputError for an unknown flag or value.
[[nodiscard]] LibraryFlags initialize_library(const std::string& program,
                                              const std::vector<std::string>& flags);

/// Returns the indices of the names that this filter selects. The library runs whatever is
/// registered. Throws InputError if there are none, or if the filter is no regular expression.
[[nodiscard]] std::vector<std::size_t> selected_by(const std::string& filter,
                                                   const std::vector<std::string>& names);

}  // namespace mergewise
