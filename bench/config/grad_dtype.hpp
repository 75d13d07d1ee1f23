// SPDX-License-Identifier: Apache-2.0
// The type of gradients as files and command lines name it.
#pragma once

#include "bench/config/node.hpp"
#include "bench/core/dtype.hpp"

#include <map>
#include <string>

namespace mergewise {

/// All of them, by name_of().
[[nodiscard]] const std::map<std::string, DType>& grad_dtypes();

/// The value of a key `grad_dtype`. Throws InputError with its place and the valid names.
[[nodiscard]] DType read_grad_dtype(const Node& node);

}  // namespace mergewise
