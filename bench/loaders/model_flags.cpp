// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/model_flags.hpp"

#include "bench/config/choices.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "workloads/model.hpp"
#include "workloads/models/hugging_face.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

namespace mergewise {
namespace {

WorkloadConfig model_file_workload(const std::string& file, const ModelFlags& flags) {
  const auto reject = [&](const char* flag, const char* own) {
    throw InputError(
        fmt::format("{}: the model file {} has its own {}, so leave it out", flag, file, own));
  };
  if (flags.batch > 0) reject("--batch", "batch size");
  if (flags.sequence_length > 0) reject("--sequence-length", "layer times");
  if (!flags.arithmetic.empty()) reject("--arithmetic", "layer times");
  if (flags.image_size > 0) reject("--image-size", "layer times");
  if (flags.lora > 0) reject_lora_for_file(file);
  WorkloadConfig workload;
  workload.file = std::filesystem::absolute(file).lexically_normal();
  return workload;
}

// `export` names a model as MODULE:NAME, which only Python can build.
void reject_python_name(const std::string& model) {
  const std::size_t colon = model.rfind(':');
  std::error_code unreadable;
  if (colon == std::string::npos || colon == 0 || colon + 1 == model.size() ||
      model[colon + 1] == '/' || std::filesystem::exists(model, unreadable))
    return;
  const std::string file = shell_word(as_id(model.substr(colon + 1)) + ".yaml");
  throw InputError(fmt::format(
      "--model: {0} is Python code, expected a model file: write one with `mergewise export "
      "--shapes --model {0} -o {1}`, and then give --model {1}",
      shell_word(excerpt(model, 200)), file));
}

}  // namespace

WorkloadConfig workload_of(const std::string& model, const ModelFlags& flags) {
  reject_python_name(model);
  WorkloadConfig workload{model, flags.batch, flags.image_size, flags.sequence_length,
                          {},    {},          flags.arithmetic, flags.lora};
  const std::vector<std::string> ids = model_ids();
  const bool is_built_in = model.empty() || std::ranges::contains(ids, as_id(model));
  const auto path = is_built_in ? "" : std::filesystem::absolute(model).lexically_normal();
  if (!is_built_in && shapes_file(path)) {
    workload.model = path.string();
  } else if (const auto config = is_built_in ? std::nullopt : hugging_face_config(path)) {
    workload.model = config->lexically_normal().string();
  } else if (!is_hub_name(model)) {
    if (names_a_file(model)) return model_file_workload(model, flags);
    workload.model = one_of(model, "model", ids);
  }
  return workload;
}

std::vector<ChoiceConfig> strategies_named(const std::vector<std::string>& ids,
                                           const ConfigVocabulary& vocabulary) {
  std::vector<std::string> known;
  for (const auto& [id, options] : vocabulary.strategies) known.push_back(id);
  const auto times_named = [&](const std::string& id) {
    const auto spelled = [&](const std::string& word) { return spelled_as(as_id(word), known); };
    return std::ranges::count(ids, spelled(id), spelled);
  };
  std::vector<ChoiceConfig> strategies;
  for (const std::string& id : ids) {
    if (times_named(id) > 1)
      throw InputError(fmt::format("--strategy: '{}' is given twice, expected once", excerpt(id)));
    if (as_id(id) != "all") {
      strategies.push_back({one_of(id, "strategy", known), {}});
      continue;
    }
    for (const std::string& one : vocabulary.all_strategies) {
      if (times_named(one) == 0) strategies.push_back({one, {}});
    }
  }
  return strategies;
}

std::string short_name_of(const std::string& id) {
  std::error_code unreadable;
  const bool is_directory = std::filesystem::is_directory(id, unreadable);
  std::string name =
      as_id(hugging_face_name(is_directory || is_hub_name(id) ? id + "/config.json" : id));
  std::ranges::replace_if(name, [](unsigned char c) { return std::isalnum(c) == 0; }, '_');
  return name;
}

}  // namespace mergewise
