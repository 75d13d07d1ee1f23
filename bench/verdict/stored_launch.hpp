// SPDX-License-Identifier: Apache-2.0
// Reads one launch of a run, and checks that it belongs with another.
#pragma once

#include "bench/result/result.hpp"

#include <filesystem>

namespace mergewise {

struct StoredLaunch {
  std::filesystem::path file;
  Result result;
};

/// Throws an InputError that names the file if it is unreadable, damaged or simulated.
[[nodiscard]] StoredLaunch read_launch(const std::filesystem::path& file);

/// Throws an InputError that names the first difference in the facts or the cases, or else in the
/// bandwidth if `with_bandwidth` is set. An unfinished launch may lack the last cases.
void check_same_benchmark(const StoredLaunch& first, const StoredLaunch& launch,
                          bool with_bandwidth);

/// Throws InputError if both have the same samples. A copy would make every interval too narrow.
void check_is_no_copy(const StoredLaunch& earlier, const StoredLaunch& launch);

}  // namespace mergewise
