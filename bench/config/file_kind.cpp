// SPDX-License-Identifier: Apache-2.0
#include "bench/config/file_kind.hpp"

#include "bench/config/choices.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <initializer_list>
#include <map>
#include <mutex>
#include <string>

namespace mergewise {
namespace {

// A classifier's config may name 20,000 classes.
constexpr ParseLimits kHuggingFaceLimits{Bytes{16} << 20};

struct FileKind {
  const char* what;
  const char* use;
};

const std::map<std::string_view, FileKind>& file_kinds() {
  static const std::map<std::string_view, FileKind> kKinds{
      {"run", {"a config of `mergewise run`", "give it to that command"}},
      {"simulate", {"a config of `mergewise simulate`", "give it to that command"}},
      {"profile",
       {"a profile",
        "give it to `mergewise plan --profile`, or name it in `workloads: [{profile: FILE}]`"}},
      {"model",
       {"a model file",
        "give it to --model, name it in `workloads: [{file: FILE}]`, or make a profile of it with "
        "`mergewise calibrate --file`"}},
      {"hugging_face",
       {"a Hugging Face config",
        "give it to --model, or name it in `workloads: [{model: FILE, batch: 1}]`"}},
      {"plan", {"a plan", "name it in `strategies: [{plan: FILE}]`"}},
      {"result", {"a result", "give it to `mergewise report`, or repeat it with `mergewise run`"}},
      {"calibration", {"the record of a calibration", "its profile is in the same directory"}},
      {"cluster", {"a cluster's description", "name it in `clusters`"}},
      {"accelerator", {"an accelerator's description", "give it to --accelerator"}},
      {"trace", {"a trace", "make a model file of it with `mergewise import torch-trace`"}}};
  return kKinds;
}

// Returns "" if the kind is unclear, as for a config with keys of both commands or of neither.
std::string kind_of_file(const Node& root) {
  if (!root.is_map()) return "";
  if (const auto schema = root.find("schema"); schema && schema->is_scalar()) {
    const std::filesystem::path words = schema->text();
    return schema->text().starts_with("mergewise/") ? words.parent_path().filename() : "";
  }
  if (root.find("traceEvents")) return "trace";
  const auto has = [&](std::initializer_list<const char*> keys) {
    return std::ranges::any_of(keys, [&](const char* key) { return root.find(key).has_value(); });
  };
  if (has({"model_type", "architectures", "_class_name", "architecture", "peft_type"}) &&
      !has({"tensors", "workloads"}))
    return "hugging_face";
  const bool simulates = has({"clusters", "accelerators", "bandwidths_gbps", "compressor_costs"});
  const bool runs = has({"device", "collective", "compute", "link", "iterations", "budget"});
  if (!root.find("workloads") || simulates == runs) return "";
  return runs ? "run" : "simulate";
}

}  // namespace

void reject_other_kind(const Node& root, std::string_view expected) {
  const auto found = file_kinds().find(kind_of_file(root));
  if (found == file_kinds().end() || found->first == expected) return;
  const char* both = "";
  if (expected == "run" && found->first == "simulate") {
    both = ", or add `device: cpu` to run it with as many real ranks";
  } else if (expected == "simulate" && found->first == "run") {
    both = ", or add `clusters` or a `link` to simulate it too";
  }
  root.fail(fmt::format("this is {}, expected {}: {}{}", found->second.what,
                        file_kinds().at(expected).what, found->second.use, both));
}

std::optional<std::filesystem::path> hugging_face_config(const std::filesystem::path& path) {
  std::error_code unreadable;
  if (std::filesystem::is_directory(path, unreadable)) {
    for (const char* name : {"config.json", "adapter_config.json", "model_index.json"}) {
      if (std::filesystem::exists(path / name, unreadable)) return path / name;
    }
    throw InputError(
        fmt::format("the directory '{}' has no config.json, expected that of a Hugging Face model: "
                    "name the model's own directory, or a file",
                    excerpt(path.string(), path.string().size())));
  }
  const ParseLimits limits = path.filename() == "config.json" ? kHuggingFaceLimits : kConfigLimits;
  // A pipe can be read only once, and a larger file is a model file.
  if (!std::filesystem::is_regular_file(path, unreadable) ||
      as_id(path.extension().string()) != ".json" ||
      static_cast<Bytes>(std::filesystem::file_size(path, unreadable)) > limits.max_bytes) {
    return std::nullopt;
  }
  const Node root = parse_hugging_face_config(path);
  const std::string kind = kind_of_file(root);
  const bool by_name =
      kind.empty() && path.filename() == "config.json" && !(root.is_map() && root.find("tensors"));
  return kind == "hugging_face" || by_name ? std::optional(path) : std::nullopt;
}

std::optional<ShapesFile> shapes_file(const std::filesystem::path& path) {
  std::error_code unreadable;
  if (!std::filesystem::is_regular_file(path, unreadable)) return std::nullopt;
  std::string text = read_file(path, kDataLimits);
  const auto has = [&](const char* word) { return text.contains(word); };
  // A file in UTF-16 has zeros between its letters.
  if (!has("shapes") && !has("Shapes") && !has("SHAPES") && !text.contains('\0'))
    return std::nullopt;
  // One command asks several times, and a large model takes tenths of a second to parse.
  static std::mutex mutex;
  static std::pair<std::filesystem::path, std::string> parsed;
  static std::optional<Node> root;
  const std::lock_guard lock(mutex);
  if (!root || parsed.second != text ||
      !std::filesystem::equivalent(parsed.first, path, unreadable)) {
    root = parse_text(text, path.string(), kDataLimits);
    parsed = {path, std::move(text)};
  }
  const auto times = kind_of_file(*root) == "model" ? root->find("times") : std::nullopt;
  if (!times || as_id(times->text()) != "shapes") return std::nullopt;
  const auto batch = root->find("batch");
  return ShapesFile{*root, batch ? batch->as_integer(1, std::int64_t{1} << 20) : 1};
}

Node parse_hugging_face_config(const std::filesystem::path& file) {
  std::string text = read_file(file, kHuggingFaceLimits);
  // Python writes this word, although JSON lacks it. A number of the same length keeps the columns.
  constexpr std::string_view kWord = "Infinity";
  for (auto at = text.find(kWord); at != std::string::npos; at = text.find(kWord, at + 1)) {
    if (at > 0 && text[at - 1] != '"') text.replace(at, kWord.size(), "1.00e300");
  }
  return parse_text(text, file.string(), kHuggingFaceLimits);
}

bool is_hub_name(const std::string& text, const std::filesystem::path& directory) {
  const auto is_part = [](const std::string& part) {
    return !part.empty() && part.front() != '.' && std::ranges::all_of(part, [](unsigned char c) {
      return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
    });
  };
  const auto slash = text.find('/');
  if (slash == std::string::npos) return false;
  const std::string name = text.substr(slash + 1);
  std::error_code unreadable;
  return is_part(text.substr(0, slash)) && is_part(name) && !names_a_file(name) &&
         !std::filesystem::exists(directory / text, unreadable);
}

bool names_a_hugging_face_model(const std::string& text) {
  return is_hub_name(text) || hugging_face_config(text);
}

void reject_lora_for_file(const std::string& file) {
  throw InputError(
      fmt::format("LoRA cannot be added to the model file {}: name the model's config instead, or "
                  "write the file with `mergewise export --shapes --lora R`",
                  file));
}

}  // namespace mergewise
