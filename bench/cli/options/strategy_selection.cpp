// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/strategy_selection.hpp"

#include "bench/cli/options/strategy_flags.hpp"
#include "bench/loaders/model_flags.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/strategies/registry.hpp"

#include <algorithm>

namespace mergewise {
namespace {

using StrategyEntries = std::vector<ChoiceConfig>;

// Returns the strategy's entries of the first list that has any, or else its defaults.
StrategyEntries listed_entries(const std::string& id, const StrategyEntries& own,
                               const StrategyEntries& general) {
  for (StrategyEntries list : {own, general}) {
    std::erase_if(list, [&](const ChoiceConfig& entry) { return entry.id != id; });
    if (!list.empty()) return list;
  }
  return {{id, {}}};
}

// A config can list what `all` leaves out, such as a plan file, or the one `fsdp` that is replayed.
void allow_listed(const StrategyEntries& listed, ConfigVocabulary& vocabulary) {
  for (const ChoiceConfig& entry : listed) {
    vocabulary.strategies.try_emplace(entry.id);
    if (!std::ranges::contains(vocabulary.all_strategies, entry.id))
      vocabulary.all_strategies.push_back(entry.id);
  }
}

StrategyEntries selected_entries(const StrategySelection& selection, const StrategyEntries& named,
                                 const StrategyEntries& own, const StrategyEntries& general) {
  const StrategyEntries of_ddp = listed_entries(kDdpBaseline, own, general);
  // A command's time means little without the baseline's.
  if (named.empty() && selection.caps.empty()) return of_ddp;
  StrategyEntries selected;
  if (!selection.caps.empty() && !std::ranges::contains(named, kDdpBaseline, &ChoiceConfig::id))
    selected.push_back(without_caps(of_ddp.front()));
  for (const ChoiceConfig& strategy : named)
    std::ranges::move(listed_entries(strategy.id, own, general), std::back_inserter(selected));
  return selected;
}

}  // namespace

std::vector<std::string> StrategySelection::built_in_names() const {
  std::vector<std::string> built_in = names;
  for (const StrategyCommand& command : commands) std::erase(built_in, command.name);
  return built_in;
}

ConfigVocabulary StrategySelection::with_own_names(ConfigVocabulary vocabulary) const {
  for (const StrategyCommand& command : commands) vocabulary.strategies.try_emplace(command.name);
  return vocabulary;
}

std::vector<StrategyCommand> StrategySelection::listed_commands(
    const std::vector<ChoiceConfig>& compressors, const std::vector<ChoiceConfig>& strategies,
    const std::map<std::string, std::vector<ChoiceConfig>>& by_compressor) const {
  std::vector<StrategyCommand> listed = commands;
  for (StrategyCommand& command : listed) {
    if (std::ranges::contains(strategy_ids(), command.name)) continue;
    std::vector<std::string> unlisted;
    for (const ChoiceConfig& compressor : compressors) {
      const auto own = by_compressor.find(compressor.id);
      const StrategyEntries& list = own == by_compressor.end() ? strategies : own->second;
      if (!std::ranges::contains(list, command.name, &ChoiceConfig::id))
        unlisted.push_back(compressor.id);
    }
    if (unlisted.size() < compressors.size()) command.skipped_compressors = std::move(unlisted);
  }
  return listed;
}

void select_strategies(const StrategySelection& selection, ConfigVocabulary vocabulary,
                       std::vector<ChoiceConfig>& strategies,
                       std::map<std::string, std::vector<ChoiceConfig>>& by_compressor) {
  if (selection.narrows()) {
    drop_replaced_strategies(strategies, selection.commands);
    allow_listed(strategies, vocabulary);
    const StrategyEntries named = strategies_named(selection.built_in_names(), vocabulary);
    for (auto& [compressor, own] : by_compressor)
      own = selected_entries(selection, named, own, strategies);
    strategies = selected_entries(selection, named, {}, strategies);
    std::erase_if(by_compressor, [&](const auto& own) { return own.second == strategies; });
  }
  std::vector<StrategyEntries*> lists{&strategies};
  for (auto& [compressor, own] : by_compressor) lists.push_back(&own);
  for (StrategyEntries* list : lists) drop_replaced_strategies(*list, selection.commands);
  use_options(lists, selection.options);
  for (StrategyEntries* list : lists) add_bucket_caps(*list, selection.caps);
}

}  // namespace mergewise
