// SPDX-License-Identifier: Apache-2.0
// Defines the options that select a model: `--model`, `--batch`, `--file`, `--accelerator`,
// `--lora` and `--grad-dtype`.
#pragma once

#include "bench/config/memory_config.hpp"
#include "bench/config/run_config.hpp"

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

struct ModelOptions {
  std::string model;
  std::int64_t batch = 0;  ///< 0: not given
  std::string file;
  std::string accelerator;
  std::optional<DType> grad_dtype;
  std::int64_t lora = 0;
  std::string
      arithmetic;  ///< of modeled layer times with `accelerator`, and otherwise of real GEMMs
};

void add_grad_dtype_option(CLI::App& command, std::optional<DType>& dtype);
/// Adds `--loss`, `--attention`, `--weight-dtype` and `--gpu-memory`.
void add_memory_options(CLI::App& command, MemoryConfig& memory);
CLI::Option* add_lora_option(CLI::App& command, std::int64_t& rank);
/// Adds `--arithmetic`.
CLI::Option* add_arithmetic_option(CLI::App& command, std::string& arithmetic);

void add_measured_arithmetic_option(CLI::App& command, ModelOptions& arguments);

/// Adds all six options. `model_help` and `accelerator_help` are the help texts of `--model` and
/// `--accelerator`.
void add_model_options(CLI::App& command, ModelOptions& arguments, const std::string& model_help,
                       const std::string& accelerator_help);

/// Returns the selected model, if any. Throws InputError for `--batch` or `--accelerator` without a
/// model, and for a file name in `--model`.
[[nodiscard]] std::optional<WorkloadConfig> workload_of(const ModelOptions& arguments);

}  // namespace mergewise
