// SPDX-License-Identifier: Apache-2.0
// Builds short lists that have each value once, in the order of first appearance.
#pragma once

#include <algorithm>
#include <type_traits>
#include <utility>
#include <vector>

namespace mergewise {

/// Appends `value` unless the list has it, and returns whether it was new. It takes linear time.
template <typename Value>
bool add_if_new(std::vector<Value>& values, std::type_identity_t<Value> value) {
  const bool is_new = !std::ranges::contains(values, value);
  if (is_new) values.push_back(std::move(value));
  return is_new;
}

}  // namespace mergewise
