// SPDX-License-Identifier: Apache-2.0
// Defines the flags that `mergewise run` and `mergewise_steps` share.
#pragma once

#include "bench/cli/run/run_arguments.hpp"

namespace mergewise {

/// Adds the flags that choose the models, the cases, the device and the link.
void add_benchmark_options(CLI::App& command, RunArguments& arguments);

}  // namespace mergewise
