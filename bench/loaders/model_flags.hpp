// SPDX-License-Identifier: Apache-2.0
// Turns the flags that describe a model and its strategies into the values that a config would
// give.
#pragma once

#include "bench/config/run_config.hpp"

namespace mergewise {

/// A number that is 0, or a text that is empty, was not given.
struct ModelFlags {
  std::int64_t batch = 0;
  std::int64_t image_size = 0;
  std::int64_t sequence_length = 0;
  std::int64_t lora = 0;
  int accumulation = 0;
  std::string arithmetic;
  std::string accelerator;
  std::optional<DType> grad_dtype;
  friend bool operator==(const ModelFlags&, const ModelFlags&) = default;
};

/// `model` is an id, a path or a name on the hub. Throws InputError if it is none of these, or if
/// it is a model file with its own value for one of the flags.
[[nodiscard]] WorkloadConfig workload_of(const std::string& model, const ModelFlags& flags);

/// Expands "all". Throws InputError for an unknown or repeated id.
[[nodiscard]] std::vector<ChoiceConfig> strategies_named(const std::vector<std::string>& ids,
                                                         const ConfigVocabulary& vocabulary);

/// Returns the short name of a model or a cluster, with only the characters that a config's name
/// may have.
[[nodiscard]] std::string short_name_of(const std::string& id);

}  // namespace mergewise
