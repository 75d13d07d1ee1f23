// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/model_options.hpp"

#include "bench/config/choices.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/config/grad_dtype.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "workloads/model.hpp"

#include <CLI/CLI.hpp>

#include <algorithm>
#include <filesystem>

namespace mergewise {
namespace {

template <typename Value>
void add_named_option(CLI::App& command, const char* flag, std::optional<Value>& value,
                      const std::map<std::string, Value>& values, const char* help) {
  const auto set = [&value, &values](const std::string& name) { value = values.at(name); };
  command.add_option_function<std::string>(flag, set, help)
      ->check(CLI::IsMember(values))
      ->transform([](const std::string& word) { return as_id(word); });
}

}  // namespace

void add_grad_dtype_option(CLI::App& command, std::optional<DType>& dtype) {
  add_named_option(command, "--grad-dtype", dtype, grad_dtypes(),
                   "Gradient dtype, instead of the model's own");
}

void add_memory_options(CLI::App& command, MemoryConfig& memory) {
  add_named_option(command, "--loss", memory.loss, loss_kinds(),
                   "How your loss holds the logits, for the memory (default: fp32)");
  add_named_option(command, "--attention", memory.attention, attention_kinds(),
                   "Your attention kernel, for the memory (default: masked)");
  add_named_option(
      command, "--weight-dtype", memory.weight_dtype, weight_dtypes(),
      "Dtype of weights and Adam (default: fp32, or bf16 for DDP with bf16 gradients)");
  add_named_option(command, "--frozen-bits", memory.frozen_bits, frozen_bit_widths(),
                   "Bits of the frozen linear layers; 4 is QLoRA (default: the arithmetic's)");
  command.add_option_function<std::string>(
      "--gpu-memory", [&memory](const auto& text) { memory.gpu_bytes = parse_gpu_memory(text); },
      "Memory of each GPU, in GiB or with a unit (default: the GPU's own)");
}

CLI::Option* add_lora_option(CLI::App& command, std::int64_t& rank) {
  return command
      .add_option("--lora", rank,
                  "Train only LoRA adapters of this rank, on all linear layers but the head")
      ->check(CLI::Range(std::int64_t{1}, kMaxLoraRank));
}

CLI::Option* add_arithmetic_option(CLI::App& command, std::string& arithmetic) {
  return command
      .add_option("--arithmetic", arithmetic,
                  "Arithmetic of the modeled layer times (default: bf16 for Llama if the GPU has "
                  "it, else the GPU's own)")
      ->check(CLI::IsMember({"fp32", "tf32", "bf16", "fp16"}));
}

void add_measured_arithmetic_option(CLI::App& command, ModelOptions& arguments) {
  add_arithmetic_option(command, arguments.arithmetic)
      ->description("Arithmetic of the layers (default on GPUs: bf16, or fp16 where they lack it)");
}

void add_model_options(CLI::App& command, ModelOptions& arguments, const std::string& model_help,
                       const std::string& accelerator_help) {
  auto* model = command.add_option("--model", arguments.model, model_help);
  auto* batch = command.add_option("--batch", arguments.batch, "Batch size per rank (default: 1)")
                    ->check(CLI::Range(std::int64_t{1}, std::int64_t{1} << 20));
  auto* file =
      command.add_option("--file", arguments.file,
                         "Model file to use instead of --model; it specifies its own batch size");
  auto* accelerator =
      command.add_option("--accelerator,--gpu", arguments.accelerator, accelerator_help);
  file->excludes(model)->excludes(batch)->excludes(accelerator);
  add_lora_option(command, arguments.lora)->needs(model);
  add_grad_dtype_option(command, arguments.grad_dtype);
}

std::optional<WorkloadConfig> workload_of(const ModelOptions& arguments) {
  WorkloadConfig workload;
  workload.lora = arguments.lora;
  if (!arguments.accelerator.empty()) workload.arithmetic = arguments.arithmetic;
  const std::string path = names_a_file(arguments.model) ? arguments.model : arguments.file;
  if (const auto shapes = shapes_file(path)) {
    workload.model = std::filesystem::absolute(path).string();
    workload.batch = arguments.batch > 0 ? arguments.batch : shapes->batch;
  } else if (!arguments.file.empty()) {
    workload.file = std::filesystem::absolute(arguments.file);
  } else if (names_a_file(arguments.model) && !names_a_hugging_face_model(arguments.model)) {
    if (arguments.lora > 0) reject_lora_for_file(arguments.model);
    if (arguments.batch > 0 || !arguments.accelerator.empty()) {
      throw InputError("the model file " + arguments.model +
                       " has its own batch size and layer times: leave out --batch and --gpu");
    }
    workload.file = std::filesystem::absolute(arguments.model);
  } else if (!arguments.model.empty()) {
    workload.model = spelled_as(arguments.model, model_ids());
    workload.batch = std::max<std::int64_t>(arguments.batch, 1);
  } else if (arguments.batch > 0 || !arguments.accelerator.empty()) {
    throw InputError(
        "--batch and --accelerator need a model: name it with --model, or leave them out");
  } else {
    return std::nullopt;
  }
  return workload;
}

}  // namespace mergewise
