// SPDX-License-Identifier: Apache-2.0
// Builds a model from the config.json of Hugging Face's Transformers, without its weights.
#pragma once

#include "workloads/model.hpp"

#include <filesystem>
#include <string>

namespace mergewise {

/// Returns the model's name, which is that of the directory of a config.json, or else of the file.
[[nodiscard]] std::string hugging_face_name(const std::filesystem::path& file);

/// Reads a config of Llama, Mistral, Qwen 2, Qwen 3, GPT-2 or BERT. A missing key has the default
/// of Transformers 5. Throws InputError with file, line and column for invalid sizes, and for any
/// other architecture, a mixture of experts or quantized weights.
[[nodiscard]] Model hugging_face_model(const std::filesystem::path& file,
                                       const ModelArguments& arguments);

/// Returns the place and the feature for which a config needs the exporter, or "" if
/// hugging_face_model() builds it. Throws InputError for an invalid config.
[[nodiscard]] std::string why_not_built_in(const std::filesystem::path& file);

}  // namespace mergewise
