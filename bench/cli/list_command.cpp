// SPDX-License-Identifier: Apache-2.0
// `mergewise list` prints the strategies, models, compressors and other ids that this build knows.
#include "bench/cli/commands.hpp"
#include "bench/core/error.hpp"
#include "bench/core/standard_output.hpp"
#include "bench/core/table.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/loaders/shipped_configs.hpp"
#include "bench/loaders/vocabulary.hpp"
#include "bench/runtime/backend/gpu_module.hpp"
#include "bench/strategies/registry.hpp"
#include "workloads/model.hpp"
#include "workloads/workload.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cstdio>
#include <memory>

namespace mergewise {
namespace {

struct Entry {
  std::string kind;
  std::string id;
  std::string summary;
  std::vector<OptionSpec> options;
  nlohmann::json more = nlohmann::json::object();  // only for --json
};

// Describes this machine's GPUs, or says why there are none.
std::string gpus() {
  try {
    std::vector<std::string> texts;
    for (const UsableGpu& gpu : load_gpu_module().devices())
      texts.push_back(fmt::format("GPU {}: {}, {}", gpu.number, gpu.model, gpu.uuid));
    return join(texts, "; ");
  } catch (const UnsupportedError& error) {
    return error.what();
  }
}

std::vector<Entry> entries(const std::string& kind) {
  const ConfigVocabulary words = vocabulary();
  std::vector<Entry> all;
  for (const std::string& id : strategy_ids()) {
    const auto strategy = make_strategy(id);
    all.push_back({"strategies", id, strategy->summary(), strategy->options()});
  }
  for (const std::string& id : words.models) {
    const Model model = build_model(id);
    all.push_back(
        {"models",
         id,
         fmt::format("{} tensors, {:.1f} M parameters, {:.2f} GMAC a sample", model.tensors.size(),
                     static_cast<double>(model.total_parameters()) / 1e6,
                     static_cast<double>(model.total_macs()) / 1e9),
         {}});
  }
  for (const std::string& id : words.accelerators) {
    const Accelerator gpu = load_accelerator(id, accelerators_directory());
    all.push_back({"accelerators", id, gpu.description + (gpu.fitted ? "" : "; not fitted"), {}});
    all.back().more = {
        {"names", gpu.names}, {"node_gbps", gpu.node_gbps}, {"network_gbps", gpu.network_gbps}};
  }
  for (const std::string& id : cluster_ids(clusters_directory())) {
    all.push_back({"clusters", id, load_cluster(id, clusters_directory()).description, {}});
  }
  for (const CompressorEntry& entry : compressors()) {
    all.push_back({"compressors", entry.id, entry.summary, entry.options});
  }
  for (const DeviceRules& device : device_rules()) {
    // Looking for GPUs takes a moment.
    const bool look = kind == "devices" && device.id == std::string("cuda");
    all.push_back({"devices", device.id, look ? gpus() : device.summary, {}});
  }
  for (const DeviceRules& device : device_rules()) {
    const std::string summary = fmt::format("{}, for {}", device.collective_summary, device.id);
    all.push_back({"collectives", device.collective, summary, {}});
  }
  for (const ShippedConfig& config : shipped_configs()) {
    all.push_back({"configs", config.id, config.command + ": " + config.summary, {}});
  }
  if (kind != "all") std::erase_if(all, [&](const Entry& entry) { return entry.kind != kind; });
  return all;
}

std::string options_text(const std::vector<OptionSpec>& options) {
  std::string text;
  for (const OptionSpec& option : options) {
    const std::string value = to_string(option.default_value);
    text += fmt::format("{}{}={}", text.empty() ? "" : " ", option.name, value);
    for (const std::string& choice : option.choices) {
      if (choice != value) text += "|" + choice;
    }
  }
  return text;
}

void print_entries(const std::vector<Entry>& all, const std::string& format) {
  if (format == "json") {
    nlohmann::json document = nlohmann::json::object();
    for (const Entry& entry : all) {
      nlohmann::json options = nlohmann::json::array();
      for (const OptionSpec& option : entry.options) {
        options.push_back({{"name", option.name},
                           {"summary", option.summary},
                           {"default", to_string(option.default_value)},
                           {"choices", option.choices}});
      }
      document[entry.kind].push_back(
          {{"id", entry.id}, {"summary", entry.summary}, {"options", options}});
      document[entry.kind].back().update(entry.more);
    }
    fmt::print(standard_output(), "{}\n", document.dump(2));
    return;
  }
  std::vector<std::vector<std::string>> rows;
  for (const Entry& entry : all) {
    const std::string options = options_text(entry.options);
    rows.push_back(
        {entry.kind, entry.id, entry.summary + (options.empty() ? "" : " [" + options + "]")});
  }
  const bool any_options =
      std::ranges::any_of(all, [](const Entry& entry) { return !entry.options.empty(); });
  const char* heading = any_options ? "description [option=default|alternative]" : "description";
  fmt::print("{}", format_table({"kind", "id", heading}, rows, 3));
}

void print_configs() {
  std::vector<std::vector<std::string>> main;
  std::vector<std::vector<std::string>> others;
  for (const ShippedConfig& config : shipped_configs())
    (config.is_main ? main : others).push_back({config.id, config.command, config.summary});
  fmt::print("{}\n{}\nTo change one, copy {}/ID.yaml\n",
             format_table({"config", "command", "purpose"}, main, 3),
             format_table({"other config", "command", "description"}, others, 3),
             configs_directory().string());
}

ExitCode list(const std::string& kind, const std::string& gpu, const std::string& format) {
  std::vector<Entry> found = entries(kind == "gpus" || !gpu.empty() ? "accelerators" : kind);
  if (!gpu.empty()) {
    const GpuMatch match = match_gpu(gpu, accelerators_directory());
    std::erase_if(found, [&](const Entry& entry) { return entry.id != match.id; });
    for (Entry& entry : found)
      entry.more.update({{"variant", match.variant}, {"pcie", match.pcie}});
  }
  if (kind == "configs" && gpu.empty() && format != "json") {
    print_configs();
  } else {
    print_entries(found, format);
  }
  return ExitCode::kOk;
}

}  // namespace

bool print_listed(const std::string& id, const std::string& format) {
  std::vector<Entry> found = entries("all");
  std::erase_if(found, [&](const Entry& entry) { return entry.id != as_id(id); });
  if (!found.empty()) print_entries(found, format);
  return !found.empty();
}

void add_list_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand("list",
                                     "List the strategies, models, accelerators, clusters, "
                                     "compressors, devices, collectives and configs");
  const auto kind = std::make_shared<std::string>("all");
  const auto format = std::make_shared<std::string>("table");
  command->add_option("KIND", *kind, "List only this kind")
      ->check(CLI::IsMember({"all", "strategies", "models", "accelerators", "gpus", "clusters",
                             "compressors", "devices", "collectives", "configs"}))
      ->capture_default_str();
  const auto gpu = std::make_shared<std::string>();
  command->add_option("--gpu", *gpu, "List only the GPU that stands for this name of nvidia-smi");
  add_format_option(*command, *format);
  command->callback([&action, kind, gpu, format] {
    action = [kind, gpu, format] { return list(*kind, *gpu, *format); };
  });
}

}  // namespace mergewise
