// SPDX-License-Identifier: Apache-2.0
// Lets a struct hold JSON without its header including the JSON library, which is slow to compile.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include <memory>

namespace mergewise {

/// Owns a JSON value, which is null at first and after a move. Copies are deep. Access through a
/// non-const object may allocate, so threads that share one must use a const reference.
class JsonMember {
 public:
  JsonMember();
  JsonMember(const JsonMember& other);
  JsonMember(JsonMember&& other) noexcept;
  JsonMember& operator=(const JsonMember& other);
  JsonMember& operator=(JsonMember&& other) noexcept;
  ~JsonMember();

  [[nodiscard]] const nlohmann::json& operator*() const;
  [[nodiscard]] nlohmann::json& operator*();
  [[nodiscard]] const nlohmann::json* operator->() const { return &**this; }
  [[nodiscard]] nlohmann::json* operator->() { return &**this; }

 private:
  std::unique_ptr<nlohmann::json> value_;
};

}  // namespace mergewise
