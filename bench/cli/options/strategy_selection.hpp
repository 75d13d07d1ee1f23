// SPDX-License-Identifier: Apache-2.0
// Narrows a config's strategies to those that the command line names, for `run` and `simulate`.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/loaders/strategy_command.hpp"

#include <map>
#include <string>
#include <vector>

namespace mergewise {

struct StrategySelection {
  std::vector<std::string> names;    ///< of --strategy
  std::vector<std::string> options;  ///< of --option, as NAME=VALUE
  std::vector<std::string> caps;     ///< of --bucket-cap-mb
  std::vector<StrategyCommand> commands;

  /// Returns whether the config's other strategies are left out.
  [[nodiscard]] bool narrows() const { return !names.empty() || !caps.empty(); }
  /// Returns the names that are no command's.
  [[nodiscard]] std::vector<std::string> built_in_names() const;
  /// Returns the vocabulary with which a config's lists of strategies may name the commands too.
  [[nodiscard]] ConfigVocabulary with_own_names(ConfigVocabulary vocabulary) const;
  /// Returns the commands. One that such a list names runs only with the compressors whose list
  /// does, unless it replaces a built-in strategy.
  [[nodiscard]] std::vector<StrategyCommand> listed_commands(
      const std::vector<ChoiceConfig>& compressors, const std::vector<ChoiceConfig>& strategies,
      const std::map<std::string, std::vector<ChoiceConfig>>& by_compressor) const;
};

/// Applies the flags to both lists of a config. A named strategy runs under every compressor. It
/// has that compressor's entries of it, or else those of `strategies`, or else its defaults. Throws
/// InputError for an unknown or repeated name, option or cap.
void select_strategies(const StrategySelection& selection, ConfigVocabulary vocabulary,
                       std::vector<ChoiceConfig>& strategies,
                       std::map<std::string, std::vector<ChoiceConfig>>& by_compressor);

}  // namespace mergewise
