// SPDX-License-Identifier: Apache-2.0
// Reads and writes a struct from one list of its keys. A type takes part by a function
//   void fields(auto& io, Is<Type> auto& value) { io("key", value.member); ... }
// in this namespace. The macros of nlohmann-json cannot do that for a file that flattens nested
// structs, and tells a missing key from null. The parameter Json defers the need for the complete
// type to the caller's source.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include <cmath>
#include <concepts>
#include <limits>
#include <optional>
#include <vector>

namespace mergewise::stored {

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
template <typename T, typename Json = nlohmann::json>
struct Codec;

template <typename T, typename Json = nlohmann::json>
Json encode(const T& value) {
  return Codec<T, Json>::encode(value);
}

/// Throws nlohmann::json::exception for a missing key or a wrong type.
template <typename T, typename Json>
T decode(const Json& in) {
  return Codec<T, Json>::decode(in);
}

template <typename Json>
struct Writer {
  Json& out;

  template <typename T>
  void operator()(const char* key, const T& value, Presence presence = Presence::kRequired) {
    Json written = encode(value);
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

template <typename Json>
struct Reader {
  const Json& in;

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
concept HasFields = requires(Reader<nlohmann::json>& io, T& value) { fields(io, value); };

template <typename T, typename Json>
struct Codec {
  static Json encode(const T& value) {
    if constexpr (HasFields<T>) {
      Json out = Json::object();
      Writer<Json> writer{out};
      fields(writer, value);
      return out;
    } else {
      return value;
    }
  }
  static T decode(const Json& in) {
    if constexpr (HasFields<T>) {
      static_cast<void>(
          in.template get_ref<const typename Json::object_t&>());  // Its keys may all be optional.
      T value{};
      Reader<Json> reader{in};
      fields(reader, value);
      return value;
    } else {
      return in.template get<T>();
    }
  }
};

/// JSON has no NaN and no infinity, so what is not defined is null.
template <typename Json>
struct Codec<double, Json> {
  static Json encode(double value) { return std::isfinite(value) ? Json(value) : Json(); }
  static double decode(const Json& in) {
    return in.is_null() ? std::numeric_limits<double>::quiet_NaN() : in.template get<double>();
  }
};

template <typename T, typename Json>
struct Codec<std::optional<T>, Json> {
  static Json encode(const std::optional<T>& value) {
    return value ? stored::encode(*value) : Json();
  }
  static std::optional<T> decode(const Json& in) {
    return in.is_null() ? std::nullopt : std::optional(stored::decode<T>(in));
  }
};

template <typename T, typename Json>
struct Codec<std::vector<T>, Json> {
  static Json encode(const std::vector<T>& values) {
    Json out = Json::array();
    for (const T& value : values) out.push_back(stored::encode(value));
    return out;
  }
  static std::vector<T> decode(const Json& in) {
    std::vector<T> values;
    for (const Json& value : in.template get_ref<const typename Json::array_t&>())
      values.push_back(stored::decode<T>(value));
    return values;
  }
};

}  // namespace mergewise::stored
