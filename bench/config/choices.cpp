// SPDX-License-Identifier: Apache-2.0
#include "bench/config/choices.hpp"

#include "bench/core/quantity.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <system_error>

namespace mergewise {
namespace {

bool contains(const std::vector<std::string>& words, const std::string& word) {
  return std::ranges::contains(words, word);
}

// Many users have a GPU that is not built in, so that message must not be a dead end. It has no
// spelling hint, because similar names are those of very different GPUs.
std::string unknown_choice(std::string_view kind, const std::string& word,
                           const std::vector<std::string>& choices) {
  if (kind != "accelerator") return unknown_name(kind, word, choices);
  return fmt::format(
      "unknown accelerator '{}'. Valid: {}, or the path of an accelerator file (docs/models.md)",
      excerpt(word), join(choices));
}

OptionValue option_value(const Node& node) {
  const std::string& text = node.text();
  OptionValue value = parse_value(text);
  // This rejects quoted numbers and leading zeros, as everywhere else in a file.
  if (!std::holds_alternative<std::string>(value)) (void)node.as_number(-1.7e308, 1.7e308);
  return value;
}

// PyTorch's argument is in MiB, and becomes the option that --bucket-cap-mb sets.
void read_bucket_cap(const Node& value, const std::string& owner, Options& options) {
  if (options.contains("cap_bytes"))
    value.fail(
        fmt::format("{}: 'cap_bytes' and '{}' are one option; keep one", owner, kBucketCapMb));
  try {
    const std::vector<Bytes> caps = parse_size_list(value.as_string(), "option 'bucket_cap_mb'");
    if (caps.size() != 1)
      throw InputError("'bucket_cap_mb' takes a cap or a list of caps to compare, as in [1, 5]");
    options.set("cap_bytes", size_list_text(caps) + "MiB");
  } catch (const InputError& error) {
    value.fail(fmt::format("{}: {}", owner, error.what()));
  }
}

void read_option(const Node& key, const Node& value, const std::string& owner,
                 const std::vector<OptionSpec>& specs, Options& options) {
  const std::string name = as_id(key.text());
  if (options.contains(name))
    key.fail(fmt::format("{}: option '{}' is given twice; keep one", owner, name));
  const auto spec =
      std::ranges::find_if(specs, [&](const OptionSpec& one) { return one.name == name; });
  const bool known = spec != specs.end();
  const bool is_list = known && spec->kind == OptionKind::kSizes;
  if (known && !is_list && !value.is_scalar()) {
    value.fail(fmt::format("{}: option '{}' needs a single value", owner, name));
  }
  Options given;
  if (is_list) {
    given.set(name, list_text(value));
  } else {
    given.set(name, known ? option_value(value) : OptionValue());
  }
  try {
    const OptionValue checked = resolve(specs, given).values().at(name);
    const bool has_unit =
        !std::holds_alternative<std::string>(checked) && may_have_unit(value.text());
    options.set(name, has_unit ? value.text() : checked);
  } catch (const InputError& error) {
    (known ? value : key).fail(owner + ": " + error.what());
  }
}

}  // namespace

std::string one_of(const Node& node, std::string_view kind,
                   const std::vector<std::string>& choices) {
  std::string text = spelled_as(node.text(), choices);
  if (!contains(choices, text)) node.fail(unknown_choice(kind, text, choices));
  return text;
}

std::string list_text(const Node& node) {
  if (node.is_scalar()) return node.text();
  std::vector<std::string> entries;
  for (const Node& entry : node.as_list()) entries.push_back(entry.text());
  return join(entries, ",");
}

Options read_options(const Node& node, const std::string& owner,
                     const std::vector<OptionSpec>& specs) {
  Options options;
  for (const auto& [key, value] : node.as_map()) read_option(key, value, owner, specs, options);
  return options;
}

std::vector<Options> read_swept_options(const Node& node, const std::string& owner,
                                        const std::vector<OptionSpec>& specs) {
  constexpr std::size_t kMaxCombinations = 1000;
  std::vector<Options> all(1);
  for (const auto& [key, value] : node.as_map()) {
    const auto spec = std::ranges::find(specs, as_id(key.text()), &OptionSpec::name);
    const bool is_cap = as_id(key.text()) == kBucketCapMb &&
                        std::ranges::contains(specs, "caps", &OptionSpec::name);
    const bool is_number = spec != specs.end() && (spec->kind == OptionKind::kInteger ||
                                                   spec->kind == OptionKind::kNumber);
    const bool swept = value.is_list() && (is_cap || is_number);
    const std::vector<Node> values = swept ? value.as_list() : std::vector{value};
    if (values.empty() || all.size() * values.size() > kMaxCombinations) {
      value.fail(fmt::format("{}: its lists make {} combinations, expected 1 to {}", owner,
                             all.size() * values.size(), kMaxCombinations));
    }
    std::vector<Options> longer;
    for (const Options& before : all) {
      for (const Node& one : values) {
        Options& options = longer.emplace_back(before);
        is_cap ? read_bucket_cap(one, owner, options)
               : read_option(key, one, owner, specs, options);
      }
    }
    all = std::move(longer);
  }
  return all;
}

std::vector<std::string> yaml_ids(const std::filesystem::path& directory, std::string_view kind) {
  std::error_code error;
  std::vector<std::string> ids;
  const std::filesystem::directory_iterator files(directory, error);
  if (error) {
    throw InputError(fmt::format("{}: cannot list the {}s ({}), expected a directory of YAML files",
                                 directory.string(), kind, error.message()));
  }
  for (const auto& file : files) {
    if (file.path().extension() == ".yaml") ids.push_back(file.path().stem().string());
  }
  std::ranges::sort(ids);
  return ids;
}

bool names_a_file(const std::string& word) {
  const std::string extension = as_id(std::filesystem::path(word).extension().string());
  return extension == ".yaml" || extension == ".yml" || extension == ".json" || word.contains('/');
}

std::filesystem::path yaml_file(const std::string& id, const std::filesystem::path& directory,
                                std::string_view kind) {
  if (names_a_file(id)) return id;
  const std::vector<std::string> ids = yaml_ids(directory, kind);
  const std::string known = spelled_as(id, ids);
  if (!contains(ids, known)) throw InputError(unknown_choice(kind, id, ids));
  return directory / (known + ".yaml");
}

std::string one_of(const std::string& word, std::string_view kind,
                   const std::vector<std::string>& choices) {
  std::string text = spelled_as(word, choices);
  if (!contains(choices, text)) throw InputError(unknown_choice(kind, text, choices));
  return text;
}

}  // namespace mergewise
