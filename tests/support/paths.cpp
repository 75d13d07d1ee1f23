// SPDX-License-Identifier: Apache-2.0
#include "tests/support/paths.hpp"

namespace mergewise::test {

std::string source_path(const std::string& name) { return MERGEWISE_SOURCE_DIR "/" + name; }

std::string build_path(const std::string& name) { return MERGEWISE_BINARY_DIR "/" + name; }

}  // namespace mergewise::test
