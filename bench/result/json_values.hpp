// SPDX-License-Identifier: Apache-2.0
// Converts optional values to JSON. All our documents write an unknown value as null.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include <optional>
#include <string_view>

namespace mergewise {

// The parameter Json defers the need for the complete type to the caller's source.
template <typename T, typename Json = nlohmann::json>
[[nodiscard]] Json or_null(const std::optional<T>& value) {
  return value ? Json(*value) : Json(nullptr);
}

/// Returns null for an empty string.
template <typename Json = nlohmann::json>
[[nodiscard]] Json text_or_null(std::string_view text) {
  return text.empty() ? Json(nullptr) : Json(text);
}

}  // namespace mergewise
