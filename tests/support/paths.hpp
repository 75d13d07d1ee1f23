// SPDX-License-Identifier: Apache-2.0
// The files of the checkout and of its build. Only paths.cpp is compiled with these directories, so
// the compiler cache serves all other test code in any checkout.
#pragma once

#include <string>

namespace mergewise::test {

/// The absolute path of `name`, which is relative to the checkout.
[[nodiscard]] std::string source_path(const std::string& name);

/// The absolute path of `name`, which is relative to the build directory.
[[nodiscard]] std::string build_path(const std::string& name);

}  // namespace mergewise::test
