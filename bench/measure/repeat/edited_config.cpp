// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/repeat/edited_config.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/vocabulary.hpp"
#include "bench/measure/repeat/added_strategies.hpp"
#include "bench/measure/repeat/workload_sources.hpp"
#include "bench/strategies/given_plan.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <map>

namespace mergewise {
namespace {

[[noreturn]] void reject_edit(const char* kind, const std::string& name,
                              const std::string& remedy = "run a config that has it") {
  throw InputError(
      fmt::format("its config names the {} {}, which has no case: undo that edit, and {}", kind,
                  excerpt(name, 200), remedy));
}

// A result omits some options that have their defaults, and stores what "auto" was resolved to.
bool has_options(const ReadyPlan& plan, const ChoiceConfig& strategy) {
  if (strategy.options.values().empty() || strategy.id == kGivenPlan) return true;
  const Options recorded = make_strategy(strategy.id)->recorded(strategy.options);
  return std::ranges::all_of(recorded.values(), [&](const auto& option) {
    const auto stored = plan.options.values().find(option.first);
    return !strategy.options.contains(option.first) ||
           strategy.options.is_word(option.first, "auto") ||
           (stored != plan.options.values().end() &&
            to_string(stored->second) == to_string(option.second));
  });
}

bool has_case(const StoredSet& set, const std::vector<ChoiceConfig>& list, std::size_t index) {
  const ChoiceConfig& strategy = list[index];
  const auto namesakes_before =
      std::count_if(list.begin(), list.begin() + static_cast<std::ptrdiff_t>(index),
                    [&](const ChoiceConfig& other) { return other.id == strategy.id; });
  return std::ranges::count(set.plans, strategy.id, &ReadyPlan::strategy) > namesakes_before &&
         std::ranges::any_of(set.plans, [&](const ReadyPlan& plan) {
           return plan.strategy == strategy.id && has_options(plan, strategy);
         });
}

// `strategies: all` leaves out those that a profile has no costs for, and the stored config lists
// them anyway. In older builds, "all" stood for fewer strategies.
bool is_left_out_of_all(const StoredRun& run, const std::vector<ChoiceConfig>& list,
                        const ChoiceConfig& strategy, bool is_older) {
  const std::vector<std::string> all = vocabulary().all_strategies;
  const auto is_listed = [&](const std::string& id) {
    return std::ranges::contains(list, id, &ChoiceConfig::id) ||
           std::ranges::contains(run.workloads[0].stored.begin()->second.plans, id,
                                 &ReadyPlan::strategy);
  };
  return std::ranges::contains(all, strategy.id) && missing_cost(run, strategy) &&
         (is_older || std::ranges::all_of(all, is_listed));
}

void check_strategies(StoredRun& run, bool is_older) {
  std::map<const std::vector<ChoiceConfig>*, std::vector<const StoredSet*>> sets_by_list;
  const auto& own_lists = run.config.strategies_by_compressor;
  for (const LoadedWorkload& loaded : run.workloads) {
    for (const auto& [key, set] : loaded.stored) {
      const auto own = own_lists.find(set.profile.compressor);
      sets_by_list[own == own_lists.end() ? &run.config.strategies : &own->second].push_back(&set);
    }
  }
  std::vector<ChoiceConfig> left_out;
  for (const auto& group : sets_by_list) {
    const std::vector<ChoiceConfig>& list = *group.first;
    for (std::size_t i = 0; i < list.size(); ++i) {
      const auto has_it = [&](const StoredSet* set) { return has_case(*set, list, i); };
      if (std::ranges::any_of(group.second, has_it)) continue;
      const ChoiceConfig& strategy = list[i];
      if (is_left_out_of_all(run, list, strategy, is_older)) {
        left_out.push_back(strategy);
      } else if (strategy.options.values().empty()) {
        reject_edit("strategy", "'" + strategy.id + "'", "add it with --strategy");
      } else {
        reject_edit("strategy",
                    fmt::format("'{}' with {}", strategy.id, to_json(strategy.options).dump()));
      }
    }
  }
  for (const ChoiceConfig& strategy : left_out) {
    run.notes.push_back(fmt::format("strategy '{}' is left out: the result has no cost of {}",
                                    strategy.id, name_of(missing_cost(run, strategy).value())));
    std::erase(run.config.strategies, strategy);
  }
}

// Older results do not record their workloads' sources, so only the stored workload's name and its
// `times_from` can show an edit.
bool resembles(const WorkloadConfig& entry, const Workload& workload, bool is_older) {
  if (!entry.profile.empty()) {
    const std::string source = "profile ";
    return !workload.times_from.starts_with(source) ||
           workload.times_from == source + entry.profile.filename().string();
  }
  if (std::error_code ignored;
      !entry.file.empty() && workload.times_from.starts_with("file ") &&
      !workload.times_from.ends_with("/" + entry.file.filename().string()) &&
      std::filesystem::is_regular_file(entry.file, ignored))
    return load_workload(entry, "", std::nullopt).workload.name == workload.name;
  if (entry.lora > 0 || !std::ranges::contains(vocabulary().models, entry.model)) return true;
  return workload.name == entry.model + name_suffix(entry) ||
         (is_older && workload.name == entry.model);
}

bool has_batch_and_ratio(const WorkloadConfig& entry, const LoadedWorkload& loaded) {
  return entry.comm_ratio == requested_ratio(loaded.ratio) &&
         (entry.batch <= 0 || entry.comm_ratio || entry.batch == loaded.workload.batch);
}

}  // namespace

bool has_cases(const StoredRun& run, const ChoiceConfig& compressor) {
  return std::ranges::any_of(run.workloads, [&](const LoadedWorkload& loaded) {
    return std::ranges::any_of(loaded.stored, [&](const auto& set) {
      return set.first.compressor == label_of(compressor);
    });
  });
}

void check_config_has_cases(const Result& result, const std::vector<std::size_t>& entries,
                            StoredRun& run) {
  const bool is_older = result.run_id.empty();
  const bool is_complete = result.complete;
  const RunSetup setup = result.setup.value_or(RunSetup());
  check_strategies(run, is_older);
  // Older repetitions of an incomplete result kept the compressors that it never began.
  for (const ChoiceConfig& compressor : run.config.compressors) {
    if (is_complete && !(is_older && !setup.repeats.empty()) && !has_cases(run, compressor))
      reject_edit("compressor", "'" + label_of(compressor) + "'");
  }
  const nlohmann::json& named = result.config->at("workloads");
  // Real GEMMs load the model that the config names, and compare its tensors with the stored ones.
  const bool checks_sources =
      !setup.workloads->is_null() && run.config.compute.mode != ComputeMode::kGemm;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    const WorkloadConfig& entry = run.config.workloads[entries[i]];
    const bool is_same_model =
        checks_sources ? names_source(entry, setup.workloads->at(entries[i]), run.config.source)
                       : resembles(entry, run.workloads[i].workload, is_older);
    if (!is_same_model || !has_batch_and_ratio(entry, run.workloads[i]))
      reject_edit("workload", named.at(entries[i]).dump());
  }
  const std::size_t expected = is_complete
                                   ? std::ranges::max(entries) + 1
                                   : (setup.models->is_null() ? named : *setup.models).size();
  if (named.size() > expected) reject_edit("workload", named.at(expected).dump());
}

}  // namespace mergewise
