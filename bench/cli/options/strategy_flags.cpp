// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/strategy_flags.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/compressor_spec.hpp"
#include "bench/core/error.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/settings/bucket_caps.hpp"
#include "bench/strategies/registry.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

constexpr std::size_t kMaxSweptEntries = 1000;

void check_sweep_size(const char* flag, std::size_t entries) {
  if (entries <= kMaxSweptEntries) return;
  throw InputError(fmt::format("{}: the lists make {} plans, expected at most {}: split the sweep",
                               flag, entries, kMaxSweptEntries));
}

// A value keeps its unit, as in a config, so that notes can quote it.
std::vector<OptionValue> swept_values_of(const OptionSpec& spec, const OptionValue& given) {
  if (spec.kind != OptionKind::kInteger && spec.kind != OptionKind::kNumber)
    return {checked_value(spec, given)};
  std::string text = to_string(given);
  std::erase_if(text, [](char c) { return c == '[' || c == ']' || c == ' '; });
  std::ranges::replace(text, ';', ',');
  std::vector<OptionValue> values;
  std::set<OptionValue> seen;
  for (const std::string& word : CLI::detail::split(text, ',')) {
    const OptionValue typed = parse_value(word);
    const OptionValue checked = checked_value(spec, typed);
    if (!seen.insert(checked).second)
      throw InputError(fmt::format("option '{}' has {} twice, expected once", spec.name, word));
    const bool has_unit =
        std::holds_alternative<std::string>(typed) && !std::holds_alternative<std::string>(checked);
    values.push_back(has_unit ? typed : checked);
  }
  return values;
}

// Returns whether a strategy has the option. Entries that differed only in it become one.
bool use_option(std::vector<ChoiceConfig>& strategies, const std::string& name,
                const OptionValue& given, bool replaces_caps) {
  bool used = false;
  for (const ChoiceConfig& strategy : std::exchange(strategies, {})) {
    const std::vector<OptionSpec> specs = make_strategy(strategy.id)->options();
    const auto spec = std::ranges::find(specs, name, &OptionSpec::name);
    if (spec == specs.end() || strategy.options.contains("file")) {
      strategies.push_back(strategy);
      continue;
    }
    used = true;
    for (const OptionValue& value : swept_values_of(*spec, given)) {
      // The list `caps` and the two single caps are two ways to state one setting of DDP.
      ChoiceConfig entry = name == "caps" && replaces_caps ? without_caps(strategy) : strategy;
      if (name == "cap_bytes" && replaces_caps) entry.options.erase("caps");
      entry.options.set(name, value);
      add_if_new(strategies, std::move(entry));
      check_sweep_size("--option", strategies.size());
    }
  }
  return used;
}

[[noreturn]] void reject_unused_option(const std::string& name) {
  std::vector<std::string> owners;
  std::set<std::string> names;
  for (const std::string& id : strategy_ids()) {
    for (const OptionSpec& spec : make_strategy(id)->options()) {
      names.insert(spec.name);
      if (spec.name == name) owners.push_back(id);
    }
  }
  for (const std::string& id : owners.empty() ? compressor_ids() : std::vector<std::string>()) {
    if (!std::ranges::contains(compressor_options(id), name, &OptionSpec::name)) continue;
    throw InputError(fmt::format(
        "'{0}' belongs to a compressor, and not to a strategy: write --compressor {1},{0}={2}",
        name, id, name == "density" ? "0.01" : "VALUE"));
  }
  if (owners.empty())
    throw InputError(unknown_name("option", name, std::vector(names.begin(), names.end())));
  throw InputError(fmt::format("none of these strategies has '{}': add {} with --strategy", name,
                               join(owners, " or ")));
}

}  // namespace

CLI::Option* add_bucket_caps_option(CLI::App& command, std::vector<std::string>& caps,
                                    const std::string& help) {
  return command.add_option("--bucket-cap-mb", caps, help)->allow_extra_args(false);
}

Options parse_strategy_options(const std::vector<std::string>& assignments) {
  Options options;
  for (const std::string& assignment : assignments) {
    const auto [name, value] = parse_assignment(assignment);
    if (name == "bucket_cap_mb" || name == "bucket_cap_mb_list") {
      options.set("caps", to_string(value));
    } else {
      options.set(name, value);
    }
  }
  return options;
}

std::vector<std::string> notes_on_options(const std::vector<std::string>& assignments) {
  for (const std::string& assignment : assignments) {
    const auto [name, value] = parse_assignment(assignment);
    if (name != "bucket_cap_mb" || as_id(to_string(value)) == "none") continue;
    const std::vector<Bytes> caps = parse_size_list(to_string(value), "option 'bucket_cap_mb'");
    if (caps.size() < 2) continue;
    return {fmt::format(
        "bucket_cap_mb={0} is one plan with a cap for each bucket, as bucket_cap_mb_list is: to "
        "compare these caps, give --bucket-cap-mb {0} to `run` or `simulate`",
        excerpt(size_list_text(caps), 200))};
  }
  return {};
}

void use_options(const std::vector<std::vector<ChoiceConfig>*>& lists,
                 const std::vector<std::string>& assignments) {
  try {
    const Options given = parse_strategy_options(assignments);
    if (given.values().size() < assignments.size())
      throw InputError("an option is given twice, expected once: separate its values by commas");
    const bool mixes_caps = given.contains("caps") && given.contains("cap_bytes");
    for (const auto& [name, value] : given.values()) {
      bool used = false;
      for (std::vector<ChoiceConfig>* list : lists)
        used = use_option(*list, name, value, !mixes_caps) || used;
      if (!used) reject_unused_option(name);
    }
  } catch (const InputError& error) {
    const std::string_view text = error.what();
    throw InputError(fmt::format("{}{}", text.starts_with("--") ? "" : "--option: ", text));
  }
}

ChoiceConfig without_caps(ChoiceConfig ddp) {
  for (const char* name : {"cap_bytes", "first_cap_bytes", "caps"}) ddp.options.erase(name);
  return ddp;
}

void add_bucket_caps(std::vector<ChoiceConfig>& strategies, const std::vector<std::string>& caps,
                     bool with_default) {
  if (caps.empty()) return;
  ChoiceConfig usual{kDdpBaseline, {}};
  const auto first = std::ranges::find(strategies, usual.id, &ChoiceConfig::id);
  if (first != strategies.end()) usual = without_caps(*first);
  if (with_default && !std::ranges::contains(strategies, usual)) strategies.push_back(usual);
  const std::vector<Bytes> sizes = parse_size_list(join(caps, ","), "--bucket-cap-mb");
  check_sweep_size("--bucket-cap-mb", sizes.size());
  for (const Bytes cap : sizes) {
    if (std::ranges::count(sizes, cap) > 1)
      throw InputError(
          fmt::format("--bucket-cap-mb: {} is given twice, expected once", cap_mebibytes(cap)));
    const auto has_this_cap = [&](const ChoiceConfig& entry) {
      return entry.id == usual.id && ddp_setting(entry.options).caps == std::vector{cap};
    };
    if (std::ranges::any_of(strategies, has_this_cap)) continue;
    strategies.emplace_back(usual).options.set("cap_bytes", size_list_text({cap}) + "MiB");
  }
}

}  // namespace mergewise
