// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/model_options.hpp"

#include "bench/cli/options/device_option.hpp"
#include "bench/cli/options/link_option.hpp"
#include "bench/config/choices.hpp"
#include "bench/config/config_readers.hpp"
#include "bench/config/grad_dtype.hpp"
#include "bench/core/add_if_new.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/profile.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/default_batch.hpp"
#include "workloads/model.hpp"
#include "workloads/workload.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <utility>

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

// Returns why the text is no name of one GPU, or "". nvidia-smi puts a comma before the memory.
std::string names_several_gpus(std::string text) {
  if (names_a_file(text)) return "";
  const std::string typed = excerpt(text);
  constexpr std::size_t kLongestIndex = 2;  // A longer number is a name, such as 4090.
  const bool is_index = !text.empty() &&
                        text.find_first_not_of("0123456789,") == std::string::npos &&
                        text.substr(0, text.find(',')).size() <= kLongestIndex;
  if (is_index) {
    return fmt::format(
        "'{}' is a number, expected a kind of GPU such as a100: to measure your GPUs, use --device "
        "cuda, and choose them with CUDA_VISIBLE_DEVICES",
        typed);
  }
  std::ranges::replace_if(text, [](char c) { return c == ';' || c == '+' || c == ' '; }, ',');
  if (!text.contains(',')) return "";
  const std::vector<std::string> known = accelerator_ids(accelerators_directory());
  std::set<std::string> named;
  for (const std::string& word : CLI::detail::split(text, ',')) {
    const std::string id = accelerator_id(word, accelerators_directory());
    if (std::ranges::contains(known, id)) named.insert(id);
  }
  if (named.size() < 2) return "";
  return fmt::format("'{}' names several GPUs, expected one: repeat the command for each", typed);
}

// Returns the config's job with the values that flags have given the same model.
WorkloadConfig overridden_job(WorkloadConfig job, const WorkloadConfig& named, bool has_batch) {
  if (has_batch) {
    job.batch = named.batch;
    job.batch_on_gpus = 0;
  }
  if (named.image_size > 0) job.image_size = named.image_size;
  if (named.sequence_length > 0) job.sequence_length = named.sequence_length;
  if (named.lora > 0) job.lora = named.lora;
  if (!named.arithmetic.empty()) job.arithmetic = named.arithmetic;
  return job;
}

// A model that the config lacks gets one job for each of the config's ratios.
std::vector<WorkloadConfig> jobs_of_model(const WorkloadConfig& model,
                                          const std::vector<WorkloadConfig>& listed,
                                          bool has_batch) {
  const bool is_listed = lists_model(listed, model);
  std::vector<WorkloadConfig> jobs;
  for (const WorkloadConfig& entry : listed) {
    if (is_listed && !has_same_model(entry, model)) continue;
    WorkloadConfig job = is_listed ? overridden_job(entry, model, has_batch) : model;
    job.comm_ratio = entry.comm_ratio;
    if (has_batch) job.batch_rule = BatchRule::kFixed;
    if (!is_listed && !has_batch && job.comm_ratio) detail::use_batch_of_ratio(job);
    add_if_new(jobs, job);
  }
  return jobs;
}

}  // namespace

bool has_same_model(const WorkloadConfig& job, const WorkloadConfig& other) {
  return job.model == other.model && job.file == other.file && job.profile == other.profile;
}

bool lists_model(const std::vector<WorkloadConfig>& jobs, const WorkloadConfig& model) {
  return std::ranges::any_of(jobs, [&](const auto& job) { return has_same_model(job, model); });
}

void add_memory_options(CLI::App& command, MemoryConfig& memory) {
  const OptionTopic topic(command, "Memory");
  add_named_option(command, "--loss", memory.loss, loss_kinds(),
                   "How your loss holds the logits: 12 bytes each with fp32 (default), 6 with "
                   "bf16, or one chunk at a time");
  add_named_option(command, "--attention", memory.attention, attention_kinds(),
                   "Your attention kernel; flash saves no mask and no repeated keys or values for "
                   "the backward pass (default: masked)");
  add_named_option(command, "--weight-dtype", memory.weight_dtype, weight_dtypes(),
                   "Dtype of weights and Adam (default: fp32, or bf16 for DDP with bf16 "
                   "gradients). bf16 is lossy, and makes gradients and arithmetic default to bf16");
  add_named_option(command, "--frozen-bits", memory.frozen_bits, frozen_bit_widths(),
                   "Bits of the frozen linear layers; 4 is QLoRA (default: the arithmetic's)");
  command.add_option_function<std::string>(
      "--gpu-memory", [&memory](const auto& text) { memory.gpu_bytes = parse_gpu_memory(text); },
      "Memory of each GPU, in GiB or with a unit (default: the GPU's own)");
}

OptionTopic::OptionTopic(CLI::App& command, const std::string& heading)
    : command_(command), outer_(command.option_defaults()->get_group()) {
  command.option_defaults()->group(heading);
}

OptionTopic::~OptionTopic() { command_.option_defaults()->group(outer_); }

void add_model_flags(CLI::App& command, ModelFlags& flags, const std::string& gpu_help,
                     std::vector<std::int64_t>* batches) {
  const OptionTopic topic(command, kModelTopic);
  const auto add_size = [&](const char* flag, std::int64_t& value, std::int64_t largest,
                            const std::string& help) {
    command.add_option(flag, value, help)->check(CLI::Range(std::int64_t{1}, largest));
  };
  const std::string usual_batch =
      "(default: 64, or 4096 tokens of a causal language model; 1 for real layers on CPUs";
  if (batches == nullptr) {
    add_size("--batch", flags.batch, 1 << 20, "Batch size per rank " + usual_batch + ")");
  } else {
    command
        .add_option("--batch", *batches,
                    "Batch size per rank, or a list of them " + usual_batch + "; 32 with a ratio)")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->check(CLI::Range(1, 1 << 20));
  }
  add_size("--sequence-length", flags.sequence_length, 1 << 20,
           "Tokens per input sequence (default: the model's own)");
  add_size("--image-size", flags.image_size, 1 << 16,
           "Side of an image (default: the model's own)");
  add_size("--lora", flags.lora, kMaxLoraRank,
           "Train only LoRA adapters of this rank, on all linear layers but the head");
  command.add_option("--accelerator,--gpu", flags.accelerator, gpu_help)
      ->check(CLI::Validator(names_several_gpus, ""));
  command
      .add_option(
          "--arithmetic", flags.arithmetic,
          "Arithmetic of the layers. Llama and Hugging Face configs default to bf16, or else "
          "to what the GPU has. Other modeled layers default to the GPU's tf32 or fp32. Real "
          "GEMMs on a GPU default to 16 bits")
      ->check(CLI::IsMember({"fp32", "tf32", "bf16", "fp16"}));
  add_named_option(command, "--grad-dtype", flags.grad_dtype, grad_dtypes(),
                   "Gradient dtype, instead of the model's own");
}

void add_accumulation_option(CLI::App& command, ModelFlags& flags) {
  command.add_option("--accumulation", flags.accumulation, "Micro-batches per step (default: 1)")
      ->check(CLI::Range(1, 1'000'000))
      ->group(kModelTopic);
}

void add_host_option(CLI::App& command, std::optional<HostMode>& host) {
  static const std::map<std::string, HostMode> kHosts{{"eager", HostMode::kEager},
                                                      {"none", HostMode::kNone}};
  add_named_option(command, "--host", host, kHosts,
                   "What launches real layers on a GPU: eager (default) holds them to the pace of "
                   "eager PyTorch, and none suits a training with CUDA graphs");
}

void add_model_options(CLI::App& command, ModelOptions& arguments, ModelLists* lists) {
  const OptionTopic topic(command, kModelTopic);
  if (lists == nullptr) {
    command.add_option("--model", arguments.model, kModelHelp);
  } else {
    command.add_option("--model", lists->models, std::string(kModelHelp) + "; may be repeated")
        ->allow_extra_args(false);
  }
  auto* file =
      command.add_option("--file", arguments.file,
                         "Model file to use instead of --model; it specifies its own batch size");
  add_model_flags(command, arguments,
                  "Use this GPU's modeled layer times instead of the model's real GEMMs, see "
                  "`mergewise list gpus`",
                  lists == nullptr ? nullptr : &lists->batches);
  add_host_option(command, arguments.host);
  file->excludes("--model")->excludes("--batch")->excludes("--gpu");
}

std::optional<WorkloadConfig> workload_of(const ModelOptions& arguments) {
  const ModelFlags& given = arguments;
  ModelFlags flags = given;
  if (flags.accelerator.empty()) flags.arithmetic.clear();
  flags.grad_dtype.reset();
  if (arguments.model.empty() && arguments.file.empty()) {
    if (flags == ModelFlags{}) return std::nullopt;
    throw InputError(
        "flags such as --batch and --accelerator need a model: name it with --model, or leave them "
        "out");
  }
  WorkloadConfig workload = workload_of(
      arguments.file.empty() ? arguments.model : std::filesystem::absolute(arguments.file).string(),
      flags);
  if (workload.file.empty() || flags.accelerator.empty()) return workload;
  throw InputError("the model file " + arguments.model +
                   " has its own layer times: leave out --gpu");
}

std::optional<WorkloadConfig> workload_on(DeviceKind device, const ModelOptions& arguments) {
  const std::optional<WorkloadConfig> workload = workload_of(arguments);
  if (!workload) return std::nullopt;
  const bool has_real_layers = arguments.accelerator.empty();
  return with_default_batch(*workload, layer_device_of(has_real_layers, device));
}

std::vector<WorkloadConfig> workloads_of(const ModelOptions& arguments, const ModelLists& lists) {
  std::vector<std::string> models;
  for (const std::string& word : lists.models) {
    std::error_code unreadable;
    if (std::filesystem::exists(word, unreadable)) {
      models.push_back(word);
    } else {
      std::ranges::move(CLI::detail::split(word, ','), std::back_inserter(models));
    }
  }
  if (models.empty()) models.emplace_back();
  return each_model_and_batch({models, lists.batches}, [&](const std::string& model, auto batch) {
    ModelOptions one = arguments;
    one.model = model;
    one.batch = batch;
    return workload_of(one);
  });
}

std::vector<WorkloadConfig> each_model_and_batch(const ModelLists& lists,
                                                 const WorkloadMaker& make) {
  std::vector<WorkloadConfig> workloads;
  for (const std::string& model : lists.models) {
    for (const std::int64_t batch :
         lists.batches.empty() ? std::vector<std::int64_t>{0} : lists.batches) {
      const std::optional<WorkloadConfig> workload = make(model, batch);
      if (!workload) continue;
      if (std::ranges::contains(workloads, *workload))
        throw InputError("--model and --batch: a value is given twice, expected once");
      workloads.push_back(*workload);
    }
  }
  return workloads;
}

bool have_layer_shapes(const std::vector<WorkloadConfig>& workloads) {
  return std::ranges::all_of(workloads, [](const WorkloadConfig& job) {
    return job.profile.empty() &&
           (job.file.empty() || !load_user_model(job.file).workload.layers.empty());
  });
}

RunRequest measuring_request(const ModelOptions& arguments, std::vector<WorkloadConfig> workloads,
                             DeviceKind device, const std::string& link) {
  RunRequest request;
  request.source = "command line";
  request.has_layer_shapes = have_layer_shapes(workloads);
  request.workloads = std::move(workloads);
  request.device = device;
  request.mode_on_cpus = ComputeMode::kGemm;
  request.accumulation = std::max(arguments.accumulation, 1);
  request.grad_dtype = arguments.grad_dtype;
  request.flags.host = arguments.host;
  request.link = parse_link(link);
  if (request.link) request.flags.link = LinkFlag::kEmulated;
  if (!arguments.accelerator.empty()) {
    request.compute.accelerator = arguments.accelerator;
  } else if (!arguments.arithmetic.empty()) {
    request.flags.arithmetic = mode_from<Precision>(arguments.arithmetic, "arithmetic");
  }
  return request;
}

std::vector<std::string> replace_models(std::vector<WorkloadConfig>& jobs,
                                        const std::vector<WorkloadConfig>& models, bool has_batch) {
  for (const WorkloadConfig& job : jobs) {
    if (!job.profile.empty() && load_profile(job.profile).all_reduce) {
      throw InputError(fmt::format(
          "--model: the config pins its model and its costs in {}: leave out --model or the config",
          job.profile.string()));
    }
  }
  const std::vector<WorkloadConfig> listed = std::exchange(jobs, {});
  std::vector<std::string> notes;
  for (std::size_t i = 0; i < models.size(); ++i) {
    const WorkloadConfig& model = models[i];
    const bool is_further_batch = i > 0 && has_same_model(models[i - 1], model);
    for (const WorkloadConfig& job : jobs_of_model(model, listed, has_batch)) {
      if (job.comm_ratio && is_further_batch) {
        notes = {
            "a ratio sets the length of the backward pass, so its job has only the first batch"};
        continue;
      }
      jobs.push_back(job);
    }
  }
  return notes;
}

std::vector<std::string> listed_models(const std::vector<WorkloadConfig>& jobs) {
  std::vector<std::string> models;
  for (const WorkloadConfig& job : jobs) {
    if (!job.profile.empty()) {
      throw InputError(
          fmt::format("the profile {} has its own layer times: leave out flags such as --batch, "
                      "--gpu and --arithmetic, or replace it with --model",
                      job.profile.string()));
    }
    add_if_new(models, job.model.empty() ? job.file.string() : job.model);
  }
  return models;
}

std::string name_with_models(const std::string& config, const std::vector<std::string>& models) {
  constexpr std::size_t kLongestName = 100;
  std::vector<std::string> parts{config};
  for (const std::string& model : models) parts.push_back(short_name_of(model));
  std::erase(parts, "");
  return join(parts, "-").substr(0, kLongestName);
}

}  // namespace mergewise
