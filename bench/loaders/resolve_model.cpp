// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/resolve_model.hpp"

#include "bench/config/file_kind.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/exporter.hpp"
#include "bench/loaders/exporter_cache.hpp"
#include "workloads/models/hugging_face.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <mutex>

namespace mergewise {
namespace {

// A series of questions, or the ranks of a job, ask the hub once.
constexpr std::chrono::minutes kHubAnswerLifetime{10};

std::function<void(const std::string&)>& model_note_handler() {
  static std::function<void(const std::string&)> handler = [](const std::string&) {};
  return handler;
}

ResolvedModel without_export(const std::string& id, const WorkloadConfig& workload) {
  ResolvedModel model;
  model.id = id;
  model.arguments.image_size = workload.image_size;
  model.arguments.sequence_length = workload.sequence_length;
  return model;
}

ResolvedModel by_export(const std::string& source, const WorkloadConfig& workload) {
  std::vector<std::string> request{"record", "--model=" + source};
  for (const auto& [flag, value] : {std::pair{"--lora", workload.lora},
                                    {"--sequence-length", workload.sequence_length},
                                    {"--image-size", workload.image_size}}) {
    if (value > 0) request.push_back(fmt::format("{}={}", flag, value));
  }
  const auto announce = [&] {
    if (::isatty(STDERR_FILENO) == 0) return;
    model_note_handler()("reading the shapes of " + workload.model + " with PyTorch ...");
  };
  const std::int64_t batch = std::max<std::int64_t>(workload.batch, 1);
  const std::string batch_flag = fmt::format("--batch={}", batch);
  ResolvedModel model;
  model.id = cached_answer(request, std::nullopt, announce, batch_flag);
  // A model that loops over its samples has other layers for each batch size.
  if (const auto shapes = shapes_file(model.id);
      shapes && shapes->root.find("fixed_batch") && shapes->batch != batch) {
    request.push_back(batch_flag);
    model.id = cached_answer(request, std::nullopt, announce);
  }
  return model;
}

ResolvedModel resolve_config(const std::filesystem::path& config, const WorkloadConfig& workload) {
  std::error_code unreadable;
  const auto adapter = config.parent_path() / "adapter_config.json";
  const bool has_adapter =
      config.filename() == "config.json" && std::filesystem::exists(adapter, unreadable);
  const std::string obstacle = why_not_built_in(config);
  if (obstacle.empty() && !has_adapter && workload.lora == 0)
    return without_export(config, workload);
  try {
    return by_export(std::filesystem::absolute(config), workload);
  } catch (const MissingPackage& error) {
    if (!obstacle.empty()) throw MissingPackage(obstacle + ", and " + error.what());
    if (workload.lora > 0) throw;
    throw MissingPackage(fmt::format(
        "{} describes an adapter, and {}; for full training, name a copy of config.json without it",
        adapter.string(), error.what()));
  }
}

ResolvedModel resolve_anew(const WorkloadConfig& workload) {
  const std::string& name = workload.model;
  if (std::ranges::contains(model_ids(), as_id(name)))
    return workload.lora > 0 ? by_export(as_id(name), workload) : without_export(name, workload);
  if (const auto config = hugging_face_config(name)) return resolve_config(*config, workload);
  if (is_hub_name(name)) {
    return resolve_config(cached_answer({"fetch", "--model=" + name}, kHubAnswerLifetime, [] {}),
                          workload);
  }
  std::error_code unreadable;
  if (workload.lora > 0 && std::filesystem::exists(name, unreadable)) reject_lora_for_file(name);
  return without_export(name, workload);
}

}  // namespace

ResolvedModel resolve_model(const WorkloadConfig& workload) {
  // A command loads a model several times, and must get the same one.
  static std::mutex mutex;
  static std::map<std::string, ResolvedModel> resolved;
  const std::scoped_lock lock(mutex);
  const std::string key = fmt::format("{} {} {} {} {}", workload.model, workload.batch,
                                      workload.lora, workload.sequence_length, workload.image_size);
  if (!resolved.contains(key)) resolved.emplace(key, resolve_anew(workload));
  return resolved.at(key);
}

Model load_model(const WorkloadConfig& workload) {
  const ResolvedModel resolved = resolve_model(workload);
  return build_model(resolved.id, resolved.arguments);
}

void set_model_note_handler(std::function<void(const std::string&)> handler) {
  model_note_handler() = std::move(handler);
}

}  // namespace mergewise
