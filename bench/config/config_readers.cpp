// SPDX-License-Identifier: Apache-2.0
#include "bench/config/config_readers.hpp"

#include "bench/config/choices.hpp"
#include "bench/config/file_kind.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <system_error>

namespace mergewise::detail {
namespace {

constexpr std::int64_t kMaxBatch = 1 << 20;
constexpr std::int64_t kMaxSize = 1 << 16;  // of an image's side
constexpr std::int64_t kMaxTokens = 1 << 20;

// Returns the id of a built-in model, a name on the hub, or the path of a Hugging Face config.
std::string read_model(const Node& model, const std::filesystem::path& directory,
                       const std::vector<std::string>& ids) {
  if (!model.text().empty() && !std::ranges::contains(ids, as_id(model.text()))) {
    if (shapes_file(directory / model.text())) return existing_file(model, directory).string();
    if (const auto config = hugging_face_config(directory / model.text())) {
      return config->lexically_normal().string();
    }
  }
  if (is_hub_name(model.text(), directory)) return model.text();
  if (!names_a_file(model.text())) return one_of(model, "model", ids);
  if (!model.text().ends_with(".yaml")) static_cast<void>(existing_file(model, directory));
  model.fail(fmt::format(
      "'{0}' is a file, expected a model's id or a Hugging Face config: write {{file: {0}}}",
      excerpt(model.text())));
}

WorkloadConfig read_workload(const Node& node, const std::filesystem::path& directory,
                             const ConfigVocabulary& vocabulary) {
  if (node.is_scalar()) {
    WorkloadConfig named;
    named.model = read_model(node, directory, vocabulary.models);
    return named;
  }
  node.allow_keys({"model", "batch", "image_size", "sequence_length", "arithmetic", "lora",
                   "profile", "file", "comm_ratio", "batch_on_gpus", "keep_batch"});
  WorkloadConfig workload;
  const auto model = node.find("model");
  const auto profile = node.find("profile");
  const auto file = node.find("file");
  if (int{model.has_value()} + int{profile.has_value()} + int{file.has_value()} != 1) {
    node.fail("expected exactly one of the keys model, profile, file in a workload");
  }
  if (model) workload.model = read_model(*model, directory, vocabulary.models);
  const bool is_built_in = std::ranges::contains(vocabulary.models, workload.model);
  const std::string path = file ? existing_file(*file, directory).string() : workload.model;
  const auto shapes = is_built_in ? std::nullopt : shapes_file(path);
  if (model || shapes) {
    workload.model = path;
    if (node.find("comm_ratio")) use_batch_of_ratio(workload);
    if (auto batch = node.find("batch_on_gpus"))
      workload.batch_on_gpus = batch->as_integer(1, kMaxBatch);
    if (auto keep = node.find("keep_batch"); keep && keep->as_bool())
      workload.batch_rule = BatchRule::kFixed;
    if (auto size = node.find("image_size")) workload.image_size = size->as_integer(1, kMaxSize);
    if (auto length = node.find("sequence_length")) {
      workload.sequence_length = length->as_integer(1, kMaxTokens);
    }
    if (auto rank = node.find("lora")) workload.lora = rank->as_integer(1, kMaxLoraRank);
    if (auto arithmetic = node.find("arithmetic")) {
      workload.arithmetic = one_of(*arithmetic, "arithmetic", {"fp32", "tf32", "bf16", "fp16"});
    }
    return workload;
  }
  for (const auto& [key, value] : node.as_map()) {
    if (key.text() != "profile" && key.text() != "file" && key.text() != "comm_ratio") {
      key.fail(fmt::format("'{}' goes with model only: the {} brings its own", key.text(),
                           profile ? "profile" : "file"));
    }
  }
  if (profile) workload.profile = existing_file(*profile, directory);
  if (file) workload.file = existing_file(*file, directory);
  return workload;
}

// Returns the values of a key that takes one value or a list. A missing key has one empty value.
template <typename Read>
auto swept_values(const Node& entry, const char* key, const Read& read) {
  const auto read_value = [&](const Node& value) { return std::optional(read(value)); };
  using Values = std::vector<decltype(read_value(entry))>;
  const auto node = entry.is_map() ? entry.find(key) : std::nullopt;
  if (!node) return Values(1);
  constexpr std::size_t kMaxValues = 1000;
  if (!node->is_list()) return Values{read_value(*node)};
  if (node->as_list().size() > kMaxValues)
    node->fail(fmt::format("the list has more than {} values; split the config", kMaxValues));
  return read_distinct(*node, key, read_value);
}

std::vector<std::optional<std::int64_t>> batches_in(const Node& entry) {
  return swept_values(entry, "batch",
                      [](const Node& value) { return value.as_integer(1, kMaxBatch); });
}

std::vector<std::optional<double>> ratios_in(const Node& entry) {
  return swept_values(entry, "comm_ratio",
                      [](const Node& value) { return value.as_number(1e-3, 1e3); });
}

// Reads {plan: FILE}, or {plan: {file: FILE}} as results store it. Returns nullopt for other
// entries.
std::optional<ChoiceConfig> read_given_plan(const Node& node,
                                            const std::filesystem::path& directory) {
  if (node.is_scalar() && as_id(node.text()) == "plan")
    node.fail("'plan' needs a file: write {plan: FILE}");
  if (!node.is_map() || node.as_map().size() != 1) return std::nullopt;
  const auto& [key, value] = node.as_map().front();
  if (as_id(key.text()) != "plan") return std::nullopt;
  if (value.is_map()) value.allow_keys({"file"});
  ChoiceConfig choice{"plan", {}};
  choice.options.set("file",
                     existing_file(value.is_map() ? value.at("file") : value, directory).string());
  return choice;
}

// Lists of values give several choices.
std::vector<ChoiceConfig> read_choice(const Node& node, const std::string& kind,
                                      const Specs& known) {
  std::vector<std::string> ids;
  for (const auto& [id, specs] : known) ids.push_back(id);
  if (node.is_scalar()) return {ChoiceConfig{one_of(node, kind, ids), {}}};
  if (!node.is_map() || node.as_map().size() != 1) {
    node.fail(
        fmt::format("expected a {0} such as {1}, or one with options such as {{{1}: {{...}}}}",
                    kind, ids.empty() ? "NAME" : ids.front()));
  }
  const auto& [key, value] = node.as_map().front();
  const std::string id = one_of(key, kind, ids);
  const std::string owner = fmt::format("{} '{}'", kind, id);

  std::vector<ChoiceConfig> choices;
  for (Options& options : read_swept_options(value, owner, known.at(id)))
    choices.push_back({id, std::move(options)});
  return choices;
}

/// Fills in the defaults, for detecting duplicates. An option that inherits another's value is made
/// to differ from the same value written out, so that a config may list both variants.
Options options_for_comparison(const std::vector<OptionSpec>& specs, const Options& given) {
  Options options = resolve(specs, given);
  for (const OptionSpec& spec : specs) {
    if (spec.follows.empty()) continue;
    if (given.contains(spec.name) && !given.is_word(spec.name, "auto")) continue;
    options.set(spec.name, "auto: " + to_string(options.values().at(spec.name)));
  }
  return options;
}

struct Choices {
  std::vector<ChoiceConfig> given;
  // With defaults, so that {dear: {cap_bytes: 26214400}} equals dear.
  std::vector<ChoiceConfig> complete;
  std::vector<Node> entries;  // of each choice
};

// Reads the entries and rejects duplicates, except that a sweep may pass through another entry. If
// `plans` is set, the entries are strategies: {plan: FILE} and `all` are valid too, and FILE is
// relative to the directory `plans`.
Choices read_choices(const std::vector<Node>& list, const std::string& kind, const Specs& known,
                     const std::filesystem::path& plans = {}) {
  constexpr std::size_t kMaxChoices = 10'000;
  Choices choices;
  std::vector<Node>& entries = choices.entries;
  std::vector<bool> swept;
  for (const Node& entry : list) {
    std::optional<ChoiceConfig> special;
    if (!plans.empty()) {
      special = is_all(entry) ? ChoiceConfig{"all", {}} : read_given_plan(entry, plans);
    }
    const auto read = special ? std::vector{*special} : read_choice(entry, kind, known);
    const std::size_t first = entries.size();
    if (read.size() > 1 && first + read.size() > kMaxChoices)
      entry.fail(fmt::format("the lists make more than {} {}; split the config", kMaxChoices,
                             plans.empty() ? "compressors" : "strategies"));
    for (const ChoiceConfig& given : read) {
      ChoiceConfig resolved = given;
      if (!special) resolved.options = options_for_comparison(known.at(given.id), given.options);
      const auto twin = static_cast<std::size_t>(std::ranges::find(choices.complete, resolved) -
                                                 choices.complete.begin());
      if (twin < first && (swept[twin] || read.size() > 1)) continue;
      if (twin >= first && twin < entries.size())
        entry.fail("a list here has a value twice; keep one of them");
      entries.push_back(entry);
      swept.push_back(read.size() > 1);
      reject_repeated(choices.complete, resolved, entries, kind);
      choices.given.push_back(given);
      choices.complete.push_back(std::move(resolved));
    }
  }
  return choices;
}

}  // namespace

int small_integer(const Node& node, std::int64_t minimum, std::int64_t maximum) {
  return static_cast<int>(node.as_integer(minimum, maximum));
}

double positive_number(const Node& node, double maximum) {
  const double number = node.as_number(0, maximum);
  if (number == 0) node.fail(fmt::format("'{}' is not valid here, expected > 0", node.text()));
  return number;
}

const std::vector<Node>& nonempty_list(const Node& node, std::string_view what) {
  const std::vector<Node>& list = node.as_list();
  if (list.empty()) node.fail(fmt::format("the list is empty, expected at least one {}", what));
  return list;
}

std::filesystem::path existing_file(const Node& node, const std::filesystem::path& directory) {
  const std::string text = node.as_string();
  const auto path = (directory / text).lexically_normal();
  std::error_code unreadable;
  if (text.empty() || !std::filesystem::exists(path, unreadable)) {
    node.fail(fmt::format("there is no file '{}' (looked for {}; paths are relative to this file)",
                          excerpt(text), path.string()));
  }
  if (std::filesystem::is_directory(path, unreadable)) {
    node.fail(fmt::format("'{}' is a directory, expected a file", excerpt(text)));
  }
  return path;
}

std::string read_name(const Node& node) {
  const std::string name = node.as_string();
  constexpr std::size_t kLongest = 100;
  const bool fits = !name.empty() && name.size() <= kLongest && name.front() != '.' &&
                    std::ranges::all_of(name,
                                        [](char c) {
                                          return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                                                 (c >= '0' && c <= '9') || c == '.' || c == '_' ||
                                                 c == '-' || static_cast<unsigned char>(c) >= 0x80;
                                        }) &&
                    excerpt(name, kLongest) == name;
  if (!fits) {
    node.fail(
        fmt::format("'{}' is not a name, expected letters, digits, '.', '_' and '-' (at most "
                    "{} bytes), since it names files",
                    excerpt(name), kLongest));
  }
  return name;
}

bool is_all(const Node& node) { return node.is_scalar() && as_id(node.text()) == "all"; }

std::vector<ChoiceConfig> read_strategies(const Node& node, const std::filesystem::path& directory,
                                          const ConfigVocabulary& vocabulary) {
  if (node.is_scalar() && !is_all(node)) {
    node.fail(fmt::format("'{}' is not valid here, expected a list such as [wfbp, ddp], or all",
                          excerpt(node.text())));
  }
  const Specs& known = vocabulary.strategies;
  const std::vector<Node> list = is_all(node) ? std::vector{node} : nonempty_list(node, "strategy");
  const Choices listed = read_choices(list, "strategy", known, directory);
  std::vector<std::string> all = vocabulary.all_strategies;
  if (all.empty()) {
    for (const auto& [id, specs] : known) all.push_back(id);
  }
  std::vector<ChoiceConfig> strategies;
  for (const ChoiceConfig& given : listed.given) {
    if (given.id != "all") {
      strategies.push_back(given);
      continue;
    }
    for (const std::string& id : all) {
      const ChoiceConfig plain{id, options_for_comparison(known.at(id), {})};
      if (!std::ranges::contains(listed.complete, plain)) {
        strategies.push_back({id, {}});
      }
    }
  }
  return strategies;
}

std::vector<ChoiceConfig> read_compressors(const Node& node, const ConfigVocabulary& vocabulary) {
  const Choices choices =
      read_choices(nonempty_list(node, "compressor"), "compressor", vocabulary.compressors);
  for (std::size_t i = 0; i < choices.given.size() && vocabulary.check_compressor; ++i) {
    with_location(choices.entries[i], "", [&] {
      vocabulary.check_compressor(choices.given[i]);
      return true;
    });
  }
  return choices.given;
}

std::vector<int> read_ranks(const Node& node) {
  if (!node.is_list()) return {small_integer(node, 1, kMaxRanks)};
  return read_distinct(node, "number of ranks",
                       [](const Node& entry) { return small_integer(entry, 1, kMaxRanks); });
}

std::vector<WorkloadConfig> read_workloads(const Node& node, const std::filesystem::path& directory,
                                           const ConfigVocabulary& vocabulary) {
  constexpr std::size_t kMaxWorkloads = 10'000;
  std::vector<WorkloadConfig> workloads;
  std::vector<Node> entries;  // of each workload
  for (const Node& entry : nonempty_list(node, "workload")) {
    WorkloadConfig workload = read_workload(entry, directory, vocabulary);
    const auto batches = batches_in(entry);
    const auto ratios = ratios_in(entry);
    if (const std::size_t count = batches.size() * ratios.size();
        count > 1 && workloads.size() + count > kMaxWorkloads)
      entry.fail(
          fmt::format("the lists make more than {} workloads; split the config", kMaxWorkloads));
    for (const std::optional<std::int64_t>& batch : batches) {
      for (const std::optional<double>& ratio : ratios) {
        workload.batch = batch.value_or(workload.batch);
        workload.comm_ratio = ratio;
        entries.push_back(entry);
        reject_repeated(workloads, workload, entries, "workload");
        workloads.push_back(workload);
      }
    }
  }
  return workloads;
}

void use_batch_of_ratio(WorkloadConfig& workload) { use_batch(workload, kBatchOfRatio); }

void use_batch(WorkloadConfig& workload, std::int64_t batch) {
  if (workload.model.empty()) return;
  const auto shapes = names_a_file(workload.model) ? shapes_file(workload.model) : std::nullopt;
  const auto fixed = shapes ? shapes->root.find("fixed_batch") : std::nullopt;
  if (!fixed || !fixed->as_bool()) workload.batch = batch;
}

std::size_t entry_of_workload(const Node& workloads, std::size_t index) {
  for (std::size_t entry = 0, made = 0;; ++entry) {
    const Node& node = workloads.as_list().at(entry);
    made += batches_in(node).size() * ratios_in(node).size();
    // The command line may have replaced the ratios by more.
    if (index < made || entry + 1 == workloads.as_list().size()) return entry;
  }
}

std::string id_or_file(const Node& node, std::string_view kind, const std::vector<std::string>& ids,
                       const std::filesystem::path& directory) {
  return names_a_file(node.text()) ? existing_file(node, directory).string()
                                   : one_of(node, kind, ids);
}

std::string read_accelerator(const Node& node, const ConfigVocabulary& vocabulary,
                             const std::filesystem::path& directory) {
  if (!vocabulary.checks_hardware) return node.text();
  if (vocabulary.accelerator_id) {
    if (std::string id = vocabulary.accelerator_id(node.text()); id != node.text()) return id;
  }
  return id_or_file(node, "accelerator", vocabulary.accelerators, directory);
}

}  // namespace mergewise::detail
