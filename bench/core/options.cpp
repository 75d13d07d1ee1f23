// SPDX-License-Identifier: Apache-2.0
#include "bench/core/options.hpp"

#include "bench/core/error.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>

namespace mergewise {
namespace {

template <typename T>
const T& typed(const std::map<std::string, OptionValue>& values, const std::string& name) {
  const auto found = values.find(name);
  MERGEWISE_CHECK(found != values.end(), "option '" + name + "' was not resolved");
  const T* value = std::get_if<T>(&found->second);
  MERGEWISE_CHECK(value != nullptr, "option '" + name + "' has another type");
  return *value;
}

std::string expected_text(const OptionSpec& spec) {
  const std::string words = join(spec.choices, " | ");
  if (spec.kind == OptionKind::kWord) return words;
  const char* kind = spec.kind == OptionKind::kNumber ? "a number" : "an integer";
  std::string range = fmt::format("{} >= {}", kind, spec.minimum);
  if (spec.maximum < 9.0e18) {
    range = spec.minimum == spec.maximum
                ? fmt::format("{}", spec.minimum)
                : fmt::format("{} from {} to {}", kind, spec.minimum, spec.maximum);
  }
  return words.empty() ? range : range + " or " + words;
}

[[noreturn]] void reject(const OptionSpec& spec, const OptionValue& value) {
  const auto* number = std::get_if<double>(&value);
  const bool huge = number != nullptr && *number > 9.0e18;
  throw InputError(fmt::format("option '{}' is '{}', expected {}{}", spec.name,
                               excerpt(to_string(value)), expected_text(spec),
                               huge ? " (it is too large)" : ""));
}

bool is_choice(const OptionSpec& spec, const std::string& word) {
  return std::ranges::contains(spec.choices, word);
}

}  // namespace

std::int64_t Options::integer(const std::string& name) const {
  return typed<std::int64_t>(values_, name);
}
double Options::number(const std::string& name) const { return typed<double>(values_, name); }
const std::string& Options::word(const std::string& name) const {
  return typed<std::string>(values_, name);
}

bool Options::is_word(const std::string& name, std::string_view value) const {
  const auto found = values_.find(name);
  if (found == values_.end()) return false;
  const auto* word = std::get_if<std::string>(&found->second);
  return word != nullptr && *word == value;
}

OptionValue in_own_unit(const std::string& name, const OptionValue& value) {
  const auto* word = std::get_if<std::string>(&value);
  if (word == nullptr || !may_have_unit(*word)) return value;
  const auto number = parse_quantity(*word, unit_of_key(name));
  if (!number) return value;
  // Options are in bytes or nanoseconds, so fractions are rounded away.
  return std::abs(*number) < 9.0e18 ? OptionValue(std::int64_t{std::llround(*number)}) : *number;
}

OptionValue checked_value(const OptionSpec& spec, const OptionValue& given) {
  if (spec.kind == OptionKind::kText) return to_string(given);
  if (spec.kind == OptionKind::kSizes) {
    const std::string text = to_string(given);
    if (is_choice(spec, as_id(text))) return as_id(text);
    return size_list_text(parse_size_list(text, fmt::format("option '{}'", spec.name)));
  }
  OptionValue value = in_own_unit(spec.name, given);
  if (const auto* word = std::get_if<std::string>(&value)) {
    if (!is_choice(spec, as_id(*word))) reject(spec, value);
    return as_id(*word);
  }
  const auto* integer = std::get_if<std::int64_t>(&value);
  const double number =
      integer != nullptr ? static_cast<double>(*integer) : std::get<double>(value);
  const bool in_range = number >= spec.minimum && number <= spec.maximum;
  if (spec.kind == OptionKind::kWord || !in_range) reject(spec, value);
  if (spec.kind == OptionKind::kNumber) return number;
  if (integer != nullptr) return value;
  // An integer option takes 1e6 too, but not 1.5.
  if (number != std::floor(number)) reject(spec, value);
  return static_cast<std::int64_t>(number);
}

Options resolve(std::span<const OptionSpec> specs, const Options& given) {
  Options resolved;
  for (const OptionSpec& spec : specs) resolved.set(spec.name, spec.default_value);
  for (const auto& [name, value] : given.values()) {
    const auto spec = std::ranges::find_if(
        specs, [&wanted = name](const OptionSpec& candidate) { return candidate.name == wanted; });
    if (spec == specs.end()) {
      std::vector<std::string> names;
      for (const OptionSpec& candidate : specs) names.push_back(candidate.name);
      throw InputError(names.empty() ? fmt::format("unknown option '{}', none is known here", name)
                                     : unknown_name("option", name, names));
    }
    resolved.set(name, checked_value(*spec, value));
  }
  for (const OptionSpec& spec : specs) {
    if (spec.follows.empty()) continue;
    if (given.contains(spec.name) && !resolved.is_word(spec.name, "auto")) continue;
    resolved.set(spec.name, given.contains(spec.follows) ? resolved.values().at(spec.follows)
                                                         : spec.default_value);
  }
  return resolved;
}

OptionValue parse_value(std::string_view text) {
  const char* const end = text.data() + text.size();
  std::int64_t integer = 0;
  if (auto [rest, error] = std::from_chars(text.data(), end, integer);
      error == std::errc{} && rest == end) {
    return integer;
  }
  double number = 0;
  if (auto [rest, error] = std::from_chars(text.data(), end, number);
      error == std::errc{} && rest == end && std::isfinite(number)) {
    return number;
  }
  return std::string(text);
}

std::pair<std::string, OptionValue> parse_assignment(std::string_view text) {
  const std::size_t split = text.find('=');
  if (split == std::string_view::npos || split == 0) {
    throw InputError(fmt::format("option '{}' is not of the form name=value", text));
  }
  return {as_id(text.substr(0, split)), parse_value(text.substr(split + 1))};
}

std::string to_string(const OptionValue& value) {
  return std::visit([](const auto& held) { return fmt::format("{}", held); }, value);
}

}  // namespace mergewise
