// SPDX-License-Identifier: Apache-2.0
// Private to workloads: what a user should know before trusting a trace's model.
#pragma once

#include "workloads/torch_trace_passes.hpp"

#include <string>
#include <vector>

namespace mergewise::detail {

/// About the file, the model's wrappers, communication and types.
void note_recording(const TraceEvents& events, const TracePass& pass,
                    std::vector<std::string>& notes);

}  // namespace mergewise::detail
