// SPDX-License-Identifier: Apache-2.0
// Reads and writes a struct from one list of its keys. A type takes part by a function
//   void fields(auto& io, Is<Type> auto& value) { io("key", value.member); ... }
// in this namespace. The macros of nlohmann-json cannot do that for a file that flattens nested
// structs, and tells a missing key from null.
#pragma once

#include <nlohmann/json.hpp>

#include <cmath>
#include <concepts>
#include <limits>
#include <optional>
#include <vector>

namespace mergewise::stored {

using nlohmann::json;

template <typename Given, typename Type>
concept Is = std::same_as<std::remove_cvref_t<Given>, Type>;

/// A member is empty if it equals the default of its type. A key that may be missing leaves its
/// member as it is.
enum class Presence {
  kRequired,  ///< The key is always written, and a file without it is damaged.
  kOptional,  ///< It is always written, but may be missing.
  kNull,      ///< It is null for an empty member, and may be missing.
  kOmit       ///< It is left out for an empty member.
};

/// Specialize this for a type whose JSON is no map of its members.
template <typename T>
struct Codec;

template <typename T>
json encode(const T& value) {
  return Codec<T>::encode(value);
}

/// Throws nlohmann::json::exception for a missing key or a wrong type.
template <typename T>
T decode(const json& in) {
  return Codec<T>::decode(in);
}

struct Writer {
  json& out;

  template <typename T>
  void operator()(const char* key, const T& value, Presence presence = Presence::kRequired) {
    json written = encode(value);
    const bool is_always_written =
        presence == Presence::kRequired || presence == Presence::kOptional;
    if (is_always_written || written != encode(T{})) {
      out[key] = std::move(written);
    } else if (presence == Presence::kNull) {
      out[key] = nullptr;
    }
  }
  /// Writes a key for other programs, which follows from the members and is never read.
  void derived(const char* key, const auto& value, Presence presence = Presence::kRequired) {
    (*this)(key, value, presence);
  }
  /// Returns the writer of a nested map.
  Writer inside(const char* key) { return {out[key]}; }
  /// Puts the keys of `value` beside the others. `key` is one that it always has.
  template <typename T>
  void flattened(const char* /*key*/, const std::optional<T>& value) {
    if (value) fields(*this, *value);
  }
};

struct Reader {
  const json& in;

  template <typename T>
  void operator()(const char* key, T& value, Presence presence = Presence::kRequired) {
    if (presence == Presence::kRequired) {
      value = decode<T>(in.at(key));
    } else if (const auto found = in.find(key); found != in.end()) {
      if (!found->is_null() || presence == Presence::kOptional) value = decode<T>(*found);
    }
  }
  void derived(const char* /*key*/, const auto& /*value*/, Presence = Presence::kRequired) {}
  Reader inside(const char* key) { return {in.at(key)}; }
  template <typename T>
  void flattened(const char* key, std::optional<T>& value) {
    if (in.contains(key)) fields(*this, value.emplace());
  }
};

template <typename T>
concept HasFields = requires(Reader& io, T& value) {
  fields(io, value);
};

template <typename T>
struct Codec {
  static json encode(const T& value) {
    if constexpr (HasFields<T>) {
      json out = json::object();
      Writer writer{out};
      fields(writer, value);
      return out;
    } else {
      return value;
    }
  }
  static T decode(const json& in) {
    if constexpr (HasFields<T>) {
      static_cast<void>(in.get_ref<const json::object_t&>());  // Its keys may all be optional.
      T value{};
      Reader reader{in};
      fields(reader, value);
      return value;
    } else {
      return in.get<T>();
    }
  }
};

/// JSON has no NaN and no infinity, so what is not defined is null.
template <>
struct Codec<double> {
  static json encode(double value) { return std::isfinite(value) ? json(value) : json(); }
  static double decode(const json& in) {
    return in.is_null() ? std::numeric_limits<double>::quiet_NaN() : in.get<double>();
  }
};

template <typename T>
struct Codec<std::optional<T>> {
  static json encode(const std::optional<T>& value) {
    return value ? stored::encode(*value) : json();
  }
  static std::optional<T> decode(const json& in) {
    return in.is_null() ? std::nullopt : std::optional(stored::decode<T>(in));
  }
};

template <typename T>
struct Codec<std::vector<T>> {
  static json encode(const std::vector<T>& values) {
    json out = json::array();
    for (const T& value : values) out.push_back(stored::encode(value));
    return out;
  }
  static std::vector<T> decode(const json& in) {
    std::vector<T> values;
    for (const json& value : in.get_ref<const json::array_t&>())
      values.push_back(stored::decode<T>(value));
    return values;
  }
};

}  // namespace mergewise::stored
