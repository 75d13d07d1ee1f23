// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/repeat/workload_sources.hpp"

#include "bench/config/config_readers.hpp"
#include "bench/config/node.hpp"
#include "bench/core/digest.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <sstream>
#include <tuple>

namespace mergewise {
namespace {

// Returns an empty path for a built-in model or a name on the hub.
std::filesystem::path named_file(const WorkloadConfig& entry) {
  if (!entry.profile.empty()) return entry.profile;
  if (!entry.file.empty()) return entry.file;
  return std::filesystem::path(entry.model).is_absolute() ? entry.model : "";
}

// Returns "" unless it is a regular file. A pipe could not be read a second time.
std::string file_digest(const std::filesystem::path& file) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(file, ignored)) return "";
  return fmt::format("{:08x}", digest_of(read_file(file, kDataLimits)));
}

// Other files that a command names may be its outputs, which change in every run.
std::string digests_of_scripts(std::string command) {
  constexpr std::string_view kExtensions[]{".jl", ".js", ".pl", ".py", ".R", ".rb", ".sh"};
  std::ranges::replace_if(command, [](char c) { return c == '"' || c == '\'' || c == ';'; }, ' ');
  std::vector<std::string> digests;
  std::istringstream words(command);
  for (std::string word; words >> word;) {
    if (!std::ranges::contains(kExtensions, std::filesystem::path(word).extension().string()))
      continue;
    try {
      if (std::string digest = file_digest(word); !digest.empty())
        digests.push_back(std::move(digest));
    } catch (const InputError&) {
      continue;  // The command itself reports a script that cannot be read.
    }
  }
  return join(digests, " ");
}

auto model_options(const WorkloadConfig& entry) {
  return std::tie(entry.image_size, entry.sequence_length, entry.arithmetic, entry.lora);
}

}  // namespace

nlohmann::json workload_sources(const RunConfig& config, const StoredRun* stored) {
  nlohmann::json sources = nlohmann::json::array();
  for (std::size_t i = 0; i < config.workloads.size(); ++i) {
    const WorkloadConfig& entry = config.workloads[i];
    const std::string digest =
        stored != nullptr ? stored->file_digests.at(i) : file_digest(named_file(entry));
    sources.push_back(detail::workload_json(entry));
    if (!digest.empty()) sources.back()["digest"] = digest;
  }
  return sources;
}

nlohmann::json script_digests(const LoadedWorkload& workload) {
  nlohmann::json digests;
  for (const StrategyCommand& own : workload.commands) {
    if (const std::string digest = digests_of_scripts(own.command); !digest.empty())
      digests[own.name] = digest;
  }
  return digests;
}

nlohmann::json plan_file_digests(const LoadedWorkload& workload) {
  nlohmann::json digests;
  if (const auto& cases = workload.cases) {
    for (const ChoiceConfig& strategy : cases->strategies) {
      const auto& options = strategy.options.values();
      if (options.contains("file") && options.contains("groups"))
        digests[to_string(options.at("file"))] =
            fmt::format("{:08x}", digest_of(to_string(options.at("groups"))));
    }
  }
  return digests;
}

WorkloadConfig stored_workload_entry(const nlohmann::json& entry) {
  WorkloadConfig workload{entry.value("model", ""),      entry.value("batch", 0),
                          entry.value("image_size", 0),  entry.value("sequence_length", 0),
                          entry.value("profile", ""),    entry.value("file", ""),
                          entry.value("arithmetic", ""), entry.value("lora", 0)};
  if (entry.contains("comm_ratio")) workload.comm_ratio = entry["comm_ratio"].get<double>();
  if (entry.contains("batch_on_gpus")) workload.batch_rule = BatchRule::kPreferred;
  if (entry.value("keep_batch", false)) workload.batch_rule = BatchRule::kFixed;
  return workload;
}

bool names_source(const WorkloadConfig& entry, const nlohmann::json& source,
                  const std::filesystem::path& result) {
  const WorkloadConfig measured = stored_workload_entry(source);
  if (model_options(entry) != model_options(measured)) return false;
  const std::filesystem::path before = named_file(measured);
  std::filesystem::path now = named_file(entry);
  if (before.empty()) return now.empty() && entry.model == measured.model;
  if (now.empty()) now = entry.model;
  if (now == before) return true;
  const std::string digest = source.value("digest", "");
  bool has_other_content = false;
  for (const std::filesystem::path& place : {now, result.parent_path() / now}) {
    const std::string found = digest.empty() ? "" : file_digest(place);
    if (found.empty()) continue;
    if (found == digest) return true;
    has_other_content = true;
  }
  return !has_other_content && now.filename() == before.filename();
}

}  // namespace mergewise
