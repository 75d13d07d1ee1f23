// SPDX-License-Identifier: Apache-2.0
// Declares the flags that describe a model, once for all commands.
#pragma once

#include "bench/config/memory_config.hpp"
#include "bench/config/run_config.hpp"
#include "bench/loaders/model_flags.hpp"

#include <cstdint>
#include <optional>
#include <string>

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace mergewise {

inline constexpr const char* kModelHelp =
    "One of `mergewise list models`, a model file, a config of Transformers, Diffusers, timm or "
    "peft, or OWNER/NAME on the Hugging Face hub";

/// The one model of a command that measures.
struct ModelOptions : ModelFlags {
  std::string model;
  std::string file;
};

/// Puts the options that are added during its lifetime under one heading of the help.
class OptionTopic {
 public:
  OptionTopic(CLI::App& command, const std::string& heading);
  ~OptionTopic();
  OptionTopic(const OptionTopic&) = delete;
  OptionTopic& operator=(const OptionTopic&) = delete;

 private:
  CLI::App& command_;
  std::string outer_;
};

inline constexpr const char* kModelTopic = "Model";

/// Adds the flags for the batch, the input size, LoRA, the GPU and the types.
void add_model_flags(CLI::App& command, ModelFlags& flags, const std::string& gpu_help);
void add_accumulation_option(CLI::App& command, ModelFlags& flags);
/// Adds `--loss`, `--attention`, `--weight-dtype`, `--frozen-bits` and `--gpu-memory`.
void add_memory_options(CLI::App& command, MemoryConfig& memory);
/// Adds `--model`, `--file` and the flags above, for a command that measures.
void add_model_options(CLI::App& command, ModelOptions& arguments);

/// Returns the selected model, if any. Its arithmetic is set only for modeled layer times. Throws
/// InputError for flags that need a model, or that a model file contradicts.
[[nodiscard]] std::optional<WorkloadConfig> workload_of(const ModelOptions& arguments);

/// Returns a config that measures the selected model, without strategies. The model runs real GEMMs
/// if it has layer shapes and no GPU was named.
[[nodiscard]] RunConfig measuring_config(const ModelOptions& arguments, const std::string& device,
                                         const std::string& link);

}  // namespace mergewise
