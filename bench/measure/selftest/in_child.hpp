// SPDX-License-Identifier: Apache-2.0
// Implements the steps that call a device directly. Each runs in a child of the self-test, which
// never loads a driver itself.
#pragma once

#include <string>

namespace mergewise::selftest {

/// A child reports with a line that starts with one of these. python/mergewise/_selftest.py does
/// too.
inline constexpr const char* kPassedMark = "selftest passed: ";
inline constexpr const char* kSkippedMark = "selftest skipped: ";
inline constexpr const char* kFailedMark = "selftest failed: ";

/// Runs "devices", "kernels", "streams", "cpu_streams" or "convolution", and returns
/// the line to print. Throws an Error if the step fails.
[[nodiscard]] std::string run_in_child(const std::string& step);

}  // namespace mergewise::selftest
