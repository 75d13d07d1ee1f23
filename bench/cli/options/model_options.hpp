// SPDX-License-Identifier: Apache-2.0
// Declares the flags that describe a model, once for all commands.
#pragma once

#include "bench/config/memory_config.hpp"
#include "bench/config/run_request.hpp"
#include "bench/loaders/model_flags.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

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
  std::optional<HostMode> host;
};

/// A command that measures several models has these in place of `model` and `batch`.
struct ModelLists {
  std::vector<std::string> models;
  std::vector<std::int64_t> batches;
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
void add_model_flags(CLI::App& command, ModelFlags& flags, const std::string& gpu_help,
                     std::vector<std::int64_t>* batches = nullptr);
void add_accumulation_option(CLI::App& command, ModelFlags& flags);
void add_host_option(CLI::App& command, std::optional<HostMode>& host);
/// Adds `--loss`, `--attention`, `--weight-dtype`, `--frozen-bits` and `--gpu-memory`.
void add_memory_options(CLI::App& command, MemoryConfig& memory);
/// Adds `--model`, `--file` and the flags above, for a command that measures.
void add_model_options(CLI::App& command, ModelOptions& arguments, ModelLists* lists = nullptr);

/// Returns the selected model, if any. Its arithmetic is set only for modeled layer times. Throws
/// InputError for flags that need a model, or that a model file contradicts.
[[nodiscard]] std::optional<WorkloadConfig> workload_of(const ModelOptions& arguments);

/// Like workload_of(), but a model without --batch gets the default batch for `device`.
[[nodiscard]] std::optional<WorkloadConfig> workload_on(DeviceKind device,
                                                        const ModelOptions& arguments);

/// Returns a workload for each model and batch, and throws like workload_of().
[[nodiscard]] std::vector<WorkloadConfig> workloads_of(const ModelOptions& arguments,
                                                       const ModelLists& lists);

/// Calls `make` with each model and each batch, or with 0 if there is no batch. Throws InputError
/// if two calls give the same workload.
using WorkloadMaker =
    std::function<std::optional<WorkloadConfig>(const std::string& model, std::int64_t batch)>;
[[nodiscard]] std::vector<WorkloadConfig> each_model_and_batch(const ModelLists& lists,
                                                               const WorkloadMaker& make);

/// Returns whether all have the shapes of their layers, which real GEMMs need.
[[nodiscard]] bool have_layer_shapes(const std::vector<WorkloadConfig>& workloads);

/// Returns the request to measure the workloads that flags describe, without strategies.
[[nodiscard]] RunRequest measuring_request(const ModelOptions& arguments,
                                           std::vector<WorkloadConfig> workloads, DeviceKind device,
                                           const std::string& link);

/// Both compare only the model, and not its batch or its other values.
[[nodiscard]] bool has_same_model(const WorkloadConfig& job, const WorkloadConfig& other);
[[nodiscard]] bool lists_model(const std::vector<WorkloadConfig>& jobs,
                               const WorkloadConfig& model);

/// Puts `models` in the place of a config's `jobs`. A model that the config lists keeps its jobs,
/// and flags override single values. Another model gets one job for each distinct ratio, and one
/// for each of its batches if the config has jobs without a ratio. `has_batch` says whether the
/// user gave one. Returns notes. Throws InputError if a job is a profile with pinned costs.
[[nodiscard]] std::vector<std::string> replace_models(std::vector<WorkloadConfig>& jobs,
                                                      const std::vector<WorkloadConfig>& models,
                                                      bool has_batch);

/// Returns what --model would have to be, to name all models of a config. Throws InputError if it
/// has a profile.
[[nodiscard]] std::vector<std::string> listed_models(const std::vector<WorkloadConfig>& jobs);

/// Returns a name for a result's directory, such as "standard-resnet50". `config` may be empty.
[[nodiscard]] std::string name_with_models(const std::string& config,
                                           const std::vector<std::string>& models);

}  // namespace mergewise
