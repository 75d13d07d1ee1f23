// SPDX-License-Identifier: Apache-2.0
// Recognizes a file that was passed to the wrong command, so that the error can say what the file
// is and which command reads it.
#pragma once

#include "bench/config/node.hpp"

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

namespace mergewise {

/// Throws InputError if the file is of a known kind other than `expected`. The message names the
/// command that reads the file. A kind is "run", "simulate", or the middle word of a schema, such
/// as "profile" in "mergewise/profile/1".
void reject_other_kind(const Node& root, std::string_view expected);

/// Returns the Hugging Face config that `path` is, or that the directory `path` holds. It may be
/// one of Transformers, Diffusers, timm or peft. Returns nothing for any other file, and for a path
/// that does not exist. Throws InputError for a directory without a config, and for a .json file
/// that is no JSON.
[[nodiscard]] std::optional<std::filesystem::path> hugging_face_config(
    const std::filesystem::path& path);

/// A model file with `times: shapes`, which counts as a model and not as a file of times.
struct ShapesFile {
  Node root;
  std::int64_t batch = 1;  ///< the default
};
/// Returns nothing for any other file, and for a path that is no regular file. The same contents
/// are parsed only once in a row. Any thread may call it. Throws InputError for a syntax error.
[[nodiscard]] std::optional<ShapesFile> shapes_file(const std::filesystem::path& path);

/// Parses a config as Python writes it. Throws as parse_file() does.
[[nodiscard]] Node parse_hugging_face_config(const std::filesystem::path& file);

/// Returns whether `text` has the form OWNER/NAME, and is no path that exists below `directory`.
[[nodiscard]] bool is_hub_name(const std::string& text,
                               const std::filesystem::path& directory = {});

/// Returns whether `text` is a name on the hub or a config. Throws as hugging_face_config() does.
[[nodiscard]] bool names_a_hugging_face_model(const std::string& text);

/// Throws the InputError for a LoRA rank that was given with a model file.
[[noreturn]] void reject_lora_for_file(const std::string& file);

}  // namespace mergewise
