// SPDX-License-Identifier: Apache-2.0
#include "bench/config/config_keys.hpp"

#include "bench/config/config_readers.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace mergewise {
namespace {

using Keys = std::vector<std::string>;

// A config that was written for simulations alone may ask for thousands of ranks, which a run would
// start as local processes.
constexpr std::int64_t kMaxImplicitRunRanks = 8;

const Keys& own_keys(ConfigReader reader) {
  static const Keys kOfRun{"device",    "collective",
                           "compute",   "compute_on_gpus",
                           "link",      "nccl",
                           "buffers",   "iterations",
                           "search",    "budget",
                           "seed",      "deadline",
                           "nvtx",      "graphs",
                           "activity",  "nccl_sweep",
                           "placement", "strategies_by_compressor"};
  static const Keys kOfSimulate{
      "accelerators", "clusters",      "simulated_ranks", "bandwidths_gbps", "compressor_costs",
      "pack",         "unpack",        "update",          "hardware",        "memory",
      "measured",     "checkpointing", "parallelism"};
  return reader == ConfigReader::kRun ? kOfRun : kOfSimulate;
}

const std::map<std::string, Keys>& maps_of_a_run() {
  static const std::map<std::string, Keys> kMaps{
      {"compute",
       {"mode", "accelerator", "precision", "priority", "convolutions", "host", "compressors",
        "compressor_costs"}},
      {"link",
       {"a_us", "gbps", "ranks", "only_on_one_host", "only_on_one_gpu", "follows_batch", "clusters",
        "bandwidths_gbps", "network_latency_us"}},
      {"nccl",
       {"min_ctas", "max_ctas", "cta_policy", "register_buffers", "uneven_shards", "merge"}},
      {"iterations", {"block", "max", "target"}}};
  return kMaps;
}

ConfigReader other_than(ConfigReader reader) {
  return reader == ConfigReader::kRun ? ConfigReader::kSimulate : ConfigReader::kRun;
}

const char* command_of(ConfigReader reader) {
  return reader == ConfigReader::kRun ? "run" : "simulate";
}

bool has_few_ranks(const Node& root) {
  const auto ranks = root.find("ranks");
  if (!ranks || detail::is_all(*ranks)) return true;
  const auto few = [](const Node& node) { return node.as_integer() <= kMaxImplicitRunRanks; };
  if (!ranks->is_list()) return few(*ranks);
  return std::ranges::all_of(ranks->as_list(), few);
}

bool has_only_profiles(const Node& root) {
  const Node workloads = root.at("workloads");
  return workloads.is_list() && std::ranges::all_of(workloads.as_list(), [](const Node& entry) {
           return entry.is_map() && entry.find("profile");
         });
}

// Returns whether the config has all that this command needs, even if it was written for the other.
bool serves(ConfigReader reader, const Node& root) {
  if (!root.is_map() || !root.find("workloads") || root.find("schema")) return false;
  if (!keys_only_for(reader, root).empty()) return true;
  if (keys_only_for(other_than(reader), root).empty()) return true;
  return reader == ConfigReader::kRun ? has_few_ranks(root)
                                      : has_only_profiles(root) || root.find("link");
}

}  // namespace

std::vector<std::string> keys_only_for(ConfigReader reader, const Node& root) {
  const Keys& own = own_keys(reader);
  Keys found;
  for (const auto& [key, value] : root.as_map()) {
    if (std::ranges::contains(own, key.text())) found.push_back(key.text());
  }
  return found;
}

void check_config_keys(ConfigReader reader, const Node& root) {
  if (!serves(reader, root)) reject_other_kind(root, command_of(reader));
  Keys all{"name",         "description", "workloads",    "strategies",  "compressors", "ranks",
           "accumulation", "grad_dtype",  "min_backward", "min_latency", "ratio_of"};
  for (const ConfigReader owner : {reader, other_than(reader)}) {
    all.append_range(own_keys(owner));
  }
  root.allow_keys(all);
  if (reader == ConfigReader::kRun) return;
  for (const auto& [name, keys] : maps_of_a_run()) {
    if (const auto map = root.find(name); map && map->is_map()) map->allow_keys(keys);
  }
}

std::vector<std::string> ignored_key_notes(ConfigReader reader, const Node& root,
                                           const std::vector<std::string>& also_read) {
  Keys ignored = keys_only_for(other_than(reader), root);
  for (const std::string& key : also_read) std::erase(ignored, key);
  if (ignored.empty()) return {};
  return {fmt::format("ignoring the keys that only `mergewise {}` reads: {}",
                      command_of(other_than(reader)), join(ignored))};
}

bool is_config_of_run(const Node& root) {
  Keys of_run = keys_only_for(ConfigReader::kRun, root);
  std::erase(of_run, "strategies_by_compressor");  // A ranking has it too.
  return !of_run.empty() && !root.find("clusters") && !root.find("hardware");
}

const std::vector<std::string>& keys_inside(const std::string& map) {
  return maps_of_a_run().at(map);
}

}  // namespace mergewise
