// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/help/completion.hpp"

#include "bench/cli/help/option_info.hpp"
#include "bench/core/run_modes.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/shipped_configs.hpp"
#include "bench/loaders/vocabulary.hpp"
#include "bench/measure/calibration/calibrate.hpp"
#include "bench/papers/paper_config.hpp"
#include "bench/strategies/registry.hpp"

#include <CLI/CLI.hpp>

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

constexpr std::string_view kBashScript = R"script(_mergewise() {
  local word words=() candidate
  # bash splits --flag=value into three words.
  for word in "${COMP_WORDS[@]:1:COMP_CWORD}"; do
    [[ $word == = ]] || words+=("$word")
  done
  if [[ ${COMP_WORDS[COMP_CWORD]} == = ]]; then words+=(""); fi
  COMPREPLY=()
  while IFS= read -r candidate; do
    if [[ $candidate != :files ]]; then
      [[ -z $candidate ]] || COMPREPLY+=("$candidate")
    elif ((${#COMPREPLY[@]} == 0)); then
      compopt -o default 2>/dev/null
    else
      compopt -o filenames 2>/dev/null
      mapfile -t -O "${#COMPREPLY[@]}" COMPREPLY < <(compgen -f -- "${words[-1]}")
    fi
  done < <("${COMP_WORDS[0]/#\~/$HOME}" __complete "${words[@]}" 2>/dev/null)
}
complete -F _mergewise mergewise
)script";

constexpr std::string_view kZshScript = R"script(#compdef mergewise
_mergewise() {
  local -a found
  found=(${(f)"$(${~words[1]} __complete "${(@Q)words[2,CURRENT]}" 2>/dev/null)"})
  compadd -- ${found:#:files}
  if (( ${found[(I):files]} )); then
    compset -P '--*='
    _files
  fi
  (( compstate[nmatches] ))
}
# The script may be sourced, or be the file _mergewise in a directory of fpath.
if [[ $funcstack[1] == _mergewise ]]; then
  _mergewise "$@"
else
  compdef _mergewise mergewise
fi
)script";

constexpr std::string_view kFishScript = R"script(function __mergewise_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l program (string replace -r '^~' $HOME -- $words[1])
    set -e words[1]
    for candidate in ($program __complete $words "$current" 2>/dev/null)
        if test "$candidate" = :files
            set -l flag (string match -r -- '^--[^=]*=' "$current")
            for path in (__fish_complete_path (string replace -r -- '^--[^=]*=' '' "$current"))
                printf '%s%s\n' "$flag" $path
            end
        else if test -n "$candidate"
            printf '%s\n' $candidate
        end
    end
end
complete -c mergewise -f -a '(__mergewise_complete)'
)script";

std::vector<std::string> config_ids(const std::string& command) {
  std::vector<std::string> ids;
  for (const ShippedConfig& config : shipped_configs()) {
    if (config.command.contains(command)) ids.push_back(config.id);
  }
  return ids;
}

std::vector<std::string> known_values(const CLI::App& command, const CLI::Option& option) {
  const std::string name = value_name(option);
  if (name == "MODEL") return vocabulary().models;
  if (name == "STRATEGY") return strategy_ids();
  if (name == "CLUSTER") return simulation_vocabulary().clusters;
  if (name == "ACCELERATOR") return vocabulary().accelerators;
  if (name == "CONFIG") return config_ids(command.get_name());
  if (name == "COMMAND") return subcommand_names(*command.get_parent());
  if (option.get_name() == "--variants") return cost_variant_names();
  if (option.get_name() == "--nvtx") return mode_names<RangeLevel>();
  std::vector<std::string> values = choices_in(option.get_type_name());
  if (name == "PAPER") (values = paper_ids()).emplace_back("all");
  if (name == "COMPRESSOR") {
    for (const CompressorEntry& entry : compressors()) values.push_back(entry.id);
  }
  return values;
}

std::vector<std::string> starting_with(const std::string& word, std::vector<std::string> choices) {
  std::erase_if(choices, [&](const std::string& choice) { return !choice.starts_with(word); });
  return choices;
}

// `prefix` is the start of `word` that comes before the value, such as "--model=".
std::vector<std::string> value_completions(const CLI::App& command, const CLI::Option& option,
                                           std::string prefix, const std::string& word) {
  static const std::set<std::string> kFiles{"PATH", "FILE", "DIR", "CONFIG"};
  static const std::set<std::string> kIdsOrFiles{"MODEL", "CLUSTER", "ACCELERATOR"};
  if (const std::size_t comma = word.rfind(option.get_delimiter()); comma != std::string::npos) {
    prefix = word.substr(0, comma + 1);
  }
  std::vector<std::string> values = known_values(command, option);
  for (std::string& value : values) value.insert(0, prefix);
  values = starting_with(word, std::move(values));
  const std::string name = value_name(option);
  if (kFiles.contains(name) || (kIdsOrFiles.contains(name) && values.empty())) {
    values.emplace_back(":files");
  }
  return values;
}

// Returns the option that `flag` names if it takes a value, or else null.
const CLI::Option* option_with_value(const CLI::App& command, const std::string& flag) {
  const CLI::Option* option = flag.starts_with('-') ? command.get_option_no_throw(flag) : nullptr;
  return option != nullptr && !value_name(*option).empty() ? option : nullptr;
}

}  // namespace

std::string_view completion_script(std::string_view shell) {
  if (shell == "bash") return kBashScript;
  return shell == "zsh" ? kZshScript : kFishScript;
}

std::vector<std::string> completions(const CLI::App& app, std::span<const std::string> words) {
  if (words.empty()) return {};
  if (const CLI::App* below = words.size() > 1 ? find_subcommand(app, words[0]) : nullptr) {
    return completions(*below, words.subspan(1));
  }
  const std::string& word = words.back();
  const std::size_t equals = word.starts_with("--") ? word.find('=') : std::string::npos;
  const std::string before = words.size() > 1 ? words[words.size() - 2] : "";
  const bool joined = equals != std::string::npos;
  if (const CLI::Option* option =
          option_with_value(app, joined ? word.substr(0, equals) : before)) {
    return value_completions(app, *option, joined ? word.substr(0, equals + 1) : "", word);
  }
  if (word.starts_with('-')) return starting_with(word, flags_of(app));
  if (!subcommand_names(app).empty()) return starting_with(word, subcommand_names(app));
  for (const CLI::Option* option : shown_options(app)) {
    if (option->get_positional()) return value_completions(app, *option, "", word);
  }
  return starting_with(word, flags_of(app));
}

}  // namespace mergewise
