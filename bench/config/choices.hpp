// SPDX-License-Identifier: Apache-2.0
// Reads config values that select something by name: a word from a list of choices, the options of
// a strategy or compressor, or a description in a directory of YAML files.
#pragma once

#include "bench/config/node.hpp"
#include "bench/core/options.hpp"
#include "bench/core/run_modes.hpp"

#include <algorithm>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

/// Returns the choice that matches the node's text, ignoring case and treating '-' as '_'.
/// Otherwise it throws InputError with the node's location and the valid choices. Here and below,
/// `kind` is the noun that messages use for a choice, such as "cluster".
[[nodiscard]] std::string one_of(const Node& node, std::string_view kind,
                                 const std::vector<std::string>& choices);

/// Does the same for a word of the command line.
[[nodiscard]] std::string one_of(const std::string& word, std::string_view kind,
                                 const std::vector<std::string>& choices);

/// Returns the mode that a node or a word names, and throws like one_of().
template <RunMode Mode, typename Text>
[[nodiscard]] Mode mode_from(const Text& text, std::string_view kind) {
  const std::vector<std::string> names = mode_names<Mode>();
  return static_cast<Mode>(std::ranges::find(names, one_of(text, kind, names)) - names.begin());
}

/// These two return the kinds of links between nodes and inside a node, as flags and files name
/// them.
[[nodiscard]] inline std::vector<std::string> transport_names() { return {"tcp", "rdma"}; }
[[nodiscard]] inline std::vector<std::string> node_link_names() {
  return {"nvlink", "pcie", "host"};
}

/// Reads a map of options, validates it and converts the values to the types of `specs`. A number
/// with a unit keeps its text, so that notes can quote it. Throws InputError with the location.
/// `owner` names the options' owner in messages, such as "strategy 'ddp'".
[[nodiscard]] Options read_options(const Node& node, const std::string& owner,
                                   const std::vector<OptionSpec>& specs);

/// Returns the sorted ids of the files ID.yaml in a directory. Throws InputError if the directory
/// cannot be listed.
[[nodiscard]] std::vector<std::string> yaml_ids(const std::filesystem::path& directory,
                                                std::string_view kind);

/// Returns whether a word is a path rather than an id. A path has a slash, or ends in .yaml, .yml
/// or .json in upper or lower case.
[[nodiscard]] bool names_a_file(const std::string& word);

/// Returns the file ID.yaml in the directory, or `id` itself if it is a path. Throws InputError for
/// an unknown id, and lists the existing ids.
[[nodiscard]] std::filesystem::path yaml_file(const std::string& id,
                                              const std::filesystem::path& directory,
                                              std::string_view kind);

/// Joins a list's entries with commas, as on a command line. Returns a scalar's text unchanged.
[[nodiscard]] std::string list_text(const Node& node);

/// Like read_options(), but a numeric option may have a list of values. Returns every combination,
/// with the last option changing fastest. Throws InputError for more than 1,000.
[[nodiscard]] std::vector<Options> read_swept_options(const Node& node, const std::string& owner,
                                                      const std::vector<OptionSpec>& specs);

}  // namespace mergewise
