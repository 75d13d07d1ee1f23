// SPDX-License-Identifier: Apache-2.0
#include "bench/config/json_member.hpp"

#include <nlohmann/json.hpp>

namespace mergewise {

JsonMember::JsonMember() = default;
JsonMember::JsonMember(const JsonMember& other)
    : value_(other.value_ ? std::make_unique<nlohmann::json>(*other.value_) : nullptr) {}
JsonMember::JsonMember(JsonMember&& other) noexcept = default;
JsonMember& JsonMember::operator=(JsonMember&& other) noexcept = default;
JsonMember::~JsonMember() = default;

JsonMember& JsonMember::operator=(const JsonMember& other) {
  if (this != &other) *this = JsonMember(other);
  return *this;
}

const nlohmann::json& JsonMember::operator*() const {
  static const nlohmann::json kNull;
  return value_ ? *value_ : kNull;
}

nlohmann::json& JsonMember::operator*() {
  if (!value_) value_ = std::make_unique<nlohmann::json>();
  return *value_;
}

}  // namespace mergewise
