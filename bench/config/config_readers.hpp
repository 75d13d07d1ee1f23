// SPDX-License-Identifier: Apache-2.0
// Reads the parts that run configs and simulation configs have in common. Every reader throws
// InputError with the file, line and column of an invalid value. Only bench/config uses this
// header.
#pragma once

#include "bench/config/run_request.hpp"

#include <fmt/format.h>
#include <nlohmann/json_fwd.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace mergewise::detail {

inline constexpr std::int64_t kMaxRanks = 65'536;
/// With `comm_ratio`, the batch only decides how the modeled time is divided among the layers.
inline constexpr std::int64_t kBatchOfRatio = 32;

using Specs = std::map<std::string, std::vector<OptionSpec>>;

/// Calls `function`. If that throws InputError, rethrows it with the node's location and `prefix`.
template <typename Function>
auto with_location(const Node& node, const std::string& prefix, const Function& function) {
  try {
    return function();
  } catch (const InputError& error) {
    node.fail(prefix + error.what());
  }
}

[[nodiscard]] int small_integer(const Node& node, std::int64_t minimum, std::int64_t maximum);
[[nodiscard]] double positive_number(const Node& node, double maximum);
/// Returns a list that must have at least one `what`. The reference lives as long as the parsed
/// tree.
[[nodiscard]] const std::vector<Node>& nonempty_list(const Node& node, std::string_view what);

/// Throws InputError if `value` is already in `values`. Entry i of `values` was read from nodes[i],
/// and `value` from the next node.
template <typename Value>
void reject_repeated(const std::vector<Value>& values, const Value& value,
                     const std::vector<Node>& nodes, std::string_view what) {
  const auto before = std::ranges::find(values, value);
  if (before == values.end()) return;
  const auto index = static_cast<std::size_t>(before - values.begin());
  nodes[values.size()].fail(
      fmt::format("this {} is already given at {}; keep one of them", what, nodes[index].where()));
}

/// Reads each entry of a list with `read`. The list must have at least one `what`, and no
/// duplicates.
template <typename Read>
auto read_distinct(const Node& node, std::string_view what, const Read& read) {
  const std::vector<Node>& list = nonempty_list(node, what);
  std::vector<decltype(read(node))> values;
  for (const Node& entry : list) {
    auto value = read(entry);
    reject_repeated(values, value, list, what);
    values.push_back(std::move(value));
  }
  return values;
}

/// Returns the entry of a config's `workloads` from which read_workloads() made the workload with
/// this index.
[[nodiscard]] std::size_t entry_of_workload(const Node& workloads, std::size_t index);

/// Reads that key of the config `root`, if it has it. It may name only these `compressors`.
[[nodiscard]] std::map<std::string, std::vector<ChoiceConfig>> read_strategies_by_compressor(
    const Node& root, const std::filesystem::path& directory, const ConfigVocabulary& vocabulary,
    const std::vector<ChoiceConfig>& compressors);

/// Gives a model this batch, unless it has its own times, or shapes that hold for one batch only.
void use_batch(WorkloadConfig& workload, std::int64_t batch);
/// Does the same with the batch of a job that has a ratio and names no batch.
void use_batch_of_ratio(WorkloadConfig& workload);

/// Returns the absolute path of a file that must exist. A relative path starts at `directory`,
/// which is the config's directory.
[[nodiscard]] std::filesystem::path existing_file(const Node& node,
                                                  const std::filesystem::path& directory);
/// Returns one of `ids`, or the absolute path of an existing file if the node's text is a path.
[[nodiscard]] std::string id_or_file(const Node& node, std::string_view kind,
                                     const std::vector<std::string>& ids,
                                     const std::filesystem::path& directory);
/// Does the same for a GPU, which may have the name that nvidia-smi prints.
[[nodiscard]] std::string read_accelerator(const Node& node, const ConfigVocabulary& vocabulary,
                                           const std::filesystem::path& directory);
[[nodiscard]] std::string read_name(const Node& node);
[[nodiscard]] std::vector<WorkloadConfig> read_workloads(const Node& node,
                                                         const std::filesystem::path& directory,
                                                         const ConfigVocabulary& vocabulary);
[[nodiscard]] bool is_all(const Node& node);
/// Reads a list of strategies without duplicates. {plan: FILE} counts as a strategy. The word
/// `all`, alone or in the list, expands to the vocabulary's `all_strategies`, except for those that
/// the list already has with default options.
[[nodiscard]] std::vector<ChoiceConfig> read_strategies(const Node& node,
                                                        const std::filesystem::path& directory,
                                                        const ConfigVocabulary& vocabulary);
/// Reads a list of compressors without duplicates, and checks that their options do not conflict.
[[nodiscard]] std::vector<ChoiceConfig> read_compressors(const Node& node,
                                                         const ConfigVocabulary& vocabulary);
[[nodiscard]] std::vector<int> read_ranks(const Node& node);
[[nodiscard]] ComputeRequest read_compute(const Node& node, const std::filesystem::path& directory,
                                          const ConfigVocabulary& vocabulary);
[[nodiscard]] RunConfig::Link read_link(const Node& node, const RatioRule& rule);
/// Returns nothing if this `link` has the other form, with `a_us` and `gbps`.
[[nodiscard]] std::optional<NamedNetworks> read_networks(const Node& node,
                                                         const std::filesystem::path& directory,
                                                         const ConfigVocabulary& vocabulary);

/// These functions serialize values in the form that a config file uses.
[[nodiscard]] nlohmann::json workload_json(const WorkloadConfig& workload);
[[nodiscard]] nlohmann::json choice_json(const ChoiceConfig& choice);
[[nodiscard]] nlohmann::json link_json(const RunConfig::Link& link);
[[nodiscard]] nlohmann::json link_json(const NamedNetworks& networks);
template <typename Value, typename Json>
[[nodiscard]] Json json_list(const std::vector<Value>& values, Json (*to_json)(const Value&)) {
  Json list = Json::array();
  for (const Value& value : values) list.push_back(to_json(value));
  return list;
}

/// Read and write the top-level keys `min_backward`, `min_latency` and `ratio_of`.
[[nodiscard]] RatioRule read_ratio_rule(const Node& root);
void add_ratio_rule(nlohmann::json& config, const RatioRule& rule);

}  // namespace mergewise::detail
