// SPDX-License-Identifier: Apache-2.0
// Reads and checks the names, shapes and times that occur in every file of models or measured
// times. Only this directory uses it.
#pragma once

#include "bench/config/node.hpp"
#include "bench/core/units.hpp"
#include "workloads/model.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace mergewise::detail {

// These limits exceed any real model, and are small enough that no sum or product overflows.
inline constexpr std::int64_t kMaxElements = std::int64_t{1} << 40;  // of one tensor
inline constexpr Bytes kMaxTotalBytes = Bytes{1} << 50;
inline constexpr Nanoseconds kMaxTime = 1e15;

/// Returns `keys` and the top-level keys that only a file of shapes may have.
[[nodiscard]] std::vector<std::string> with_shape_keys(std::vector<std::string> keys = {});
/// Throws InputError unless the key `schema` is that of a model file.
void check_model_schema(const Node& root);
/// Reads a name, which must not be empty or contain control characters.
[[nodiscard]] std::string name_from(const Node& node);
/// Reads a list of non-negative sizes whose product is at most kMaxElements.
[[nodiscard]] std::vector<std::int64_t> shape_from(const Node& node);
/// "layer1.conv2.weight" belongs to "layer1.conv2"; a name without a dot is its own layer.
[[nodiscard]] std::string layer_of(const std::string& tensor);
/// Throws InputError at the list `tensors` if all tensors of the model are unused.
void require_a_gradient(const Node& tensors, const Model& model);

/// A time as a file gives it under KEY_ns, KEY_us or KEY_ms, with the nanoseconds in its unit.
struct Timed {
  Node value;
  double unit_ns;
};
/// Looks for KEY_ns, KEY_us and KEY_ms. Throws InputError if more than one is present.
[[nodiscard]] std::optional<Timed> find_timed(const Node& node, const std::string& key);
/// Converts a value to nanoseconds. Throws InputError unless it is between 0 and kMaxTime.
[[nodiscard]] Nanoseconds time_of(const Node& value, double unit_ns);
[[nodiscard]] std::optional<Nanoseconds> find_time(const Node& node, const std::string& key);
/// Reads KEY_ns, KEY_us or KEY_ms. Throws InputError if none is present.
[[nodiscard]] Nanoseconds time_from(const Node& node, const std::string& key);

}  // namespace mergewise::detail
