// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/compressor_choice.hpp"

#include "bench/core/compressor_table.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/wire.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

ChoiceConfig completed(const ChoiceConfig& compressor) {
  return {compressor.id, resolve(compressor_options(compressor.id), compressor.options)};
}

// Returns the listed entries of the compressor with its given options, or else the compressor.
std::vector<ChoiceConfig> overridden_entries(const ChoiceConfig& given,
                                             std::vector<ChoiceConfig> listed) {
  std::erase_if(listed, [&](const ChoiceConfig& entry) { return entry.id != given.id; });
  for (ChoiceConfig& entry : listed) {
    for (const auto& [name, value] : given.options.values()) entry.options.set(name, value);
    check_compressor(entry);
  }
  return listed.empty() ? std::vector{given} : listed;
}

}  // namespace

const std::vector<CompressorEntry>& compressors() {
  static const std::vector<CompressorEntry> kEntries = [] {
    std::vector<CompressorEntry> entries;
    for (const std::string& id : compressor_ids()) {
      const Collective collective = WireFormat(compressor_spec(id), 4).collective();
      const char* sent_by = collective == Collective::kAllGather ? "all-gather" : "all-reduce";
      if (collective == Collective::kAllToAll) sent_by = "all-to-all and all-gather";
      entries.push_back(
          {id, fmt::format("{}; {}", compressor_row(id).sends, sent_by), compressor_options(id)});
    }
    return entries;
  }();
  return kEntries;
}

bool compresses(const std::vector<ChoiceConfig>& compressors) {
  return std::ranges::any_of(compressors,
                             [](const ChoiceConfig& choice) { return choice.id != "none"; });
}

bool any_in_two_rounds(const std::vector<ChoiceConfig>& compressors) {
  return std::ranges::any_of(
      compressors, [](const ChoiceConfig& choice) { return compressor_row(choice.id).bits != 0; });
}

std::string label_of(const ChoiceConfig& compressor) {
  const Options complete = completed(compressor).options;
  std::string label = compressor.id;
  for (const OptionSpec& option : compressor_options(compressor.id)) {
    const OptionValue& value = complete.values().at(option.name);
    if (value == option.default_value) continue;
    label += fmt::format(" {}={}", option.name, to_string(value));
  }
  return label;
}

void check_compressor(const ChoiceConfig& compressor) {
  (void)compressor_spec(compressor.id, compressor.options);
}

namespace {

// People write topk:0.01, topk=0.01 or topk(0.01).
void reject_other_separator(const std::string& word) {
  const std::size_t end = word.find_first_of(":=(@ ");
  if (end == std::string::npos) return;
  const std::string id = spelled_as(word.substr(0, end), compressor_ids());
  if (!std::ranges::contains(compressor_ids(), id)) return;
  const auto& options = compressor_options(id);
  const bool has_density = std::ranges::contains(options, "density", &OptionSpec::name);
  throw InputError(
      fmt::format("compressor '{}': expected a comma before each option, as in --compressor {},{}",
                  excerpt(word), id, has_density ? "density=0.01" : "NAME=VALUE"));
}

}  // namespace

ChoiceConfig parse_compressor(const std::string& text) {
  std::size_t end = std::min(text.find(','), text.size());
  reject_other_separator(text.substr(0, end));
  ChoiceConfig compressor{spelled_as(text.substr(0, end), compressor_ids()), {}};
  (void)compressor_options(compressor.id);  // Reports an unknown id before any bad option.
  while (end < text.size()) {
    const std::size_t begin = end + 1;
    end = std::min(text.find(',', begin), text.size());
    auto [name, value] = parse_assignment(text.substr(begin, end - begin));
    if (compressor.options.contains(name)) {
      throw InputError(fmt::format("compressor '{}': option '{}' is given twice, expected it once",
                                   excerpt(text), name));
    }
    compressor.options.set(name, std::move(value));
  }
  check_compressor(compressor);
  return compressor;
}

std::vector<ChoiceConfig> parse_compressors(const std::vector<std::string>& texts,
                                            const std::vector<ChoiceConfig>& listed) {
  std::vector<ChoiceConfig> parsed;
  std::vector<ChoiceConfig> typed;
  const auto add = [&](const std::string& text) {
    const ChoiceConfig given = parse_compressor(text);
    const std::size_t before = parsed.size();
    for (const ChoiceConfig& entry : overridden_entries(given, listed)) {
      if (!std::ranges::contains(parsed, completed(entry), completed)) parsed.push_back(entry);
    }
    if (parsed.size() == before && std::ranges::contains(typed, completed(given))) {
      throw InputError(
          fmt::format("--compressor {}: this compressor is given twice; keep one of them", text));
    }
    typed.push_back(completed(given));
  };
  for (const std::string& text : texts) {
    if (as_id(text) != "all") {
      add(text);
      continue;
    }
    for (const std::string& id : compressor_ids()) {
      if (id != "none") add(id);
    }
  }
  return parsed;
}

bool names_all(const std::vector<std::string>& texts) {
  return std::ranges::any_of(texts, [](const std::string& text) { return as_id(text) == "all"; });
}

std::vector<ChoiceConfig> compressors_for(DType grad_dtype, std::vector<ChoiceConfig> compressors,
                                          bool all, const std::string& where) {
  if (grad_dtype == DType::kFloat32) return compressors;
  const auto halves = [](const ChoiceConfig& choice) {
    return choice.id == "fp16" || choice.id == "bf16";
  };
  if (all) std::erase_if(compressors, halves);
  const auto found = std::ranges::find_if(compressors, halves);
  if (found == compressors.end()) return compressors;
  throw InputError(
      fmt::format("{}: compressor '{}' saves nothing of {} gradients, which have 16 bits already: "
                  "leave it out, or use it with fp32 gradients",
                  where, found->id, name_of(grad_dtype)));
}

}  // namespace mergewise
