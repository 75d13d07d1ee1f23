// SPDX-License-Identifier: Apache-2.0
// Parses YAML and JSON files into a tree. Every value in the tree records its line and column, so
// that error messages can point at it.
#pragma once

#include "bench/core/error.hpp"
#include "bench/core/units.hpp"

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace mergewise {

/// One value of a parsed file: null, a scalar, a list or a map. A node is immutable, so many
/// threads may read it at once.
///
/// A copy of a node shares the parsed tree and keeps it alive. The references that as_list(),
/// as_map() and text() return are valid only while such a copy exists, so keep the root in a
/// variable while you loop over them.
///
/// text(), the as_*() functions and the lookups by key throw InputError if the value has the wrong
/// type or is out of range. The message has the form "FILE:LINE:COLUMN: 'TEXT' ..., expected ...".
class Node {
 public:
  enum class Kind { kNull, kScalar, kList, kMap };

  [[nodiscard]] Kind kind() const;
  [[nodiscard]] bool is_null() const { return kind() == Kind::kNull; }
  [[nodiscard]] bool is_scalar() const { return kind() == Kind::kScalar; }
  [[nodiscard]] bool is_list() const { return kind() == Kind::kList; }
  [[nodiscard]] bool is_map() const { return kind() == Kind::kMap; }

  [[nodiscard]] const std::string& text() const;  ///< Returns a scalar's text without its quotes.
  /// Returns whether a scalar was quoted. It is then text, and counts as a number only if it has a
  /// unit, as in "25MiB".
  [[nodiscard]] bool quoted() const;
  [[nodiscard]] std::string as_string() const;  ///< Returns a copy of any scalar's text.
  [[nodiscard]] bool as_bool() const;           ///< Takes unquoted true or false, in any case.
  /// Returns a decimal integer in [minimum, maximum]. A whole number such as 1e6 is accepted too.
  /// If the key's name implies a unit, as in cap_bytes or a_us, the value may be written with
  /// another unit of that dimension (25MiB, 10ms). It is then converted to the key's unit.
  [[nodiscard]] std::int64_t as_integer(std::int64_t minimum = INT64_MIN,
                                        std::int64_t maximum = INT64_MAX) const;
  /// Returns a finite number in [minimum, maximum]. Units are converted as in as_integer().
  [[nodiscard]] double as_number(double minimum, double maximum) const;
  /// Returns the entries of a list in file order.
  [[nodiscard]] const std::vector<Node>& as_list() const;
  /// Returns the keys and values of a map in file order. The parser has rejected duplicate keys.
  [[nodiscard]] const std::vector<std::pair<Node, Node>>& as_map() const;

  /// Returns the value of a key in a map. Throws InputError, naming the key, if it is missing.
  [[nodiscard]] Node at(std::string_view key) const;
  /// Returns the value of a key in a map, or nullopt if the key is missing.
  [[nodiscard]] std::optional<Node> find(std::string_view key) const;
  /// Throws InputError for the first key of this map that is not in `keys`. The message lists the
  /// valid keys and suggests the nearest one.
  void allow_keys(const std::vector<std::string>& keys) const;

  /// Returns the location of this value as "FILE:LINE:COLUMN".
  [[nodiscard]] std::string where() const;
  /// Throws InputError with the text "FILE:LINE:COLUMN: MESSAGE".
  [[noreturn]] void fail(const std::string& message) const;

  struct Data;  // Opaque. Get nodes from parse_file() or parse_text().
  explicit Node(std::shared_ptr<const Data> data) : data_(std::move(data)) {}
  Node(const Node& other);
  Node& operator=(const Node& other);
  Node(Node&&) noexcept = default;
  Node& operator=(Node&&) noexcept = default;
  ~Node() = default;

 private:
  // This pointer shares ownership of the tree, except in the nodes that are stored in the tree.
  std::shared_ptr<const Data> data_;
};

/// Limits on the size and the nesting depth of a file. The parser rejects larger or deeper input
/// before it uses much time or memory.
struct ParseLimits {
  Bytes max_bytes = Bytes{1} << 20;
  int max_depth = 64;
};
/// The limits for configs, which are small files.
inline constexpr ParseLimits kConfigLimits{};
/// The limits for profiles and results, which may have a million tensors. A file above 8 MiB must
/// be JSON, because parsing it as YAML would take minutes.
inline constexpr ParseLimits kDataLimits{Bytes{1} << 30, 64};

/// Returns the contents of a file. Throws InputError, naming the file, if it is unreadable, a
/// directory or larger than limits.max_bytes. Reading stops as soon as the limit is exceeded.
[[nodiscard]] std::string read_file(const std::filesystem::path& file, const ParseLimits& limits);

/// Parses a file and returns its root, which is null for an empty file. The file is read as JSON if
/// its name ends in .json, or if it starts with '{' or '[' and is valid JSON. Otherwise it must be
/// one YAML document in UTF-8, without anchors or tags. Lines and columns start at 1, and columns
/// count bytes.
/// Throws InputError if the file is unreadable, exceeds a limit, or has a duplicate key or a syntax
/// error. The message has the line and column where they apply.
[[nodiscard]] Node parse_file(const std::filesystem::path& file, const ParseLimits& limits);
/// Parses text as parse_file() parses a file. `name` takes the role of the file's name, in messages
/// too.
[[nodiscard]] Node parse_text(std::string_view text, const std::string& name,
                              const ParseLimits& limits);

}  // namespace mergewise
