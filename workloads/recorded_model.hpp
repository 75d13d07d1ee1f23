// SPDX-License-Identifier: Apache-2.0
// Reads a model file with `times: shapes`, as `export --shapes` writes it.
#pragma once

#include "bench/config/file_kind.hpp"
#include "workloads/model.hpp"

namespace mergewise {

/// Throws InputError for an invalid file, with its line and column, and for arguments that differ
/// from the recorded input.
[[nodiscard]] Model recorded_model(const ShapesFile& file, const ModelArguments& arguments);

}  // namespace mergewise
