// SPDX-License-Identifier: Apache-2.0
// Turns the name of a model into something that build_model() takes. A built-in id wins, then an
// existing path, and then a name on the Hugging Face hub.
#pragma once

#include "bench/config/run_config.hpp"
#include "workloads/model.hpp"

#include <functional>
#include <string>

namespace mergewise {

struct ResolvedModel {
  std::string id;  ///< a built-in id, a config of a built-in family, or a file of shapes
  ModelArguments arguments;
};

/// `workload.model` must be set. Asks the exporter for a config from the hub, and for the shapes of
/// a model that is not built in or has adapters. Throws InputError with the cause and the remedy.
[[nodiscard]] ResolvedModel resolve_model(const WorkloadConfig& workload);

/// Resolves and builds the model.
[[nodiscard]] Model load_model(const WorkloadConfig& workload);

/// Sets the receiver of the note before a long wait. Call it before any thread starts.
void set_model_note_handler(std::function<void(const std::string&)> handler);

}  // namespace mergewise
