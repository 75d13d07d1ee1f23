// SPDX-License-Identifier: Apache-2.0
// Converts the values of a result whose JSON is no map of their members.
#pragma once

#include "bench/config/node.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/result/json_fields.hpp"
#include "bench/result/result.hpp"

#include <fmt/format.h>

namespace mergewise::stored {

using mergewise::name_of;

inline const char* name_of(Lane lane) {
  if (lane == Lane::kReplicas) return "replicas";
  return lane == Lane::kCompute ? "compute" : "communication";
}

/// An enum is stored as its name_of().
template <auto kFirst, auto... kOthers>
struct NameCodec {
  using Enum = decltype(kFirst);
  static json encode(Enum value) { return name_of(value); }
  static Enum decode(const json& in) {
    const auto& name = in.get_ref<const std::string&>();
    for (const Enum value : {kFirst, kOthers...}) {
      if (name == name_of(value)) return value;
    }
    throw InputError(fmt::format("it has the unknown name '{}' where one like '{}' is expected",
                                 excerpt(name), name_of(kFirst)));
  }
};

template <>
struct Codec<DType> : NameCodec<DType::kFloat32, DType::kBfloat16, DType::kFloat16> {};
template <>
struct Codec<Lane> : NameCodec<Lane::kCompute, Lane::kCommunication, Lane::kReplicas> {};
template <>
struct Codec<Activity> : NameCodec<Activity::kForward, Activity::kBackward, Activity::kPack,
                                   Activity::kTransfer, Activity::kUnpack, Activity::kUpdate> {};
template <>
struct Codec<PlanNeeds>
    : NameCodec<PlanNeeds::kDdp, PlanNeeds::kOtherRuntime, PlanNeeds::kNoClipping> {};
template <>
struct Codec<CaseStatus>
    : NameCodec<CaseStatus::kOk, CaseStatus::kPartial, CaseStatus::kFailed, CaseStatus::kSkipped> {
};

template <>
struct Codec<CommunicationStream> {
  static json encode(CommunicationStream stream) {
    return stream == CommunicationStream::kHighPriority;
  }
  static CommunicationStream decode(const json& in) {
    return in.get<bool>() ? CommunicationStream::kHighPriority : CommunicationStream::kCommon;
  }
};

template <>
struct Codec<Flags> {
  static json encode(const Flags& flags) { return flags.names(); }
  static Flags decode(const json& in) { return Flags(in.get<std::vector<std::string>>()); }
};

template <>
struct Codec<Options> {
  static json encode(const Options& options) { return to_json(options); }
  static Options decode(const json& in) {
    Options options;
    for (const auto& [name, value] : in.items()) {
      if (value.is_number_integer()) {
        options.set(name, value.get<std::int64_t>());
      } else if (value.is_number()) {
        options.set(name, value.get<double>());
      } else {
        options.set(name, value.get<std::string>());
      }
    }
    return options;
  }
};

template <>
struct Codec<JsonMember> {
  static json encode(const JsonMember& member) { return *member; }
  static JsonMember decode(const json& in) {
    JsonMember member;
    *member = in;
    return member;
  }
};

template <>
struct Codec<MergePlan> {
  static json encode(const MergePlan& plan) { return plan.groups.empty() ? json() : to_json(plan); }
  static MergePlan decode(const json& in) {
    return in.is_null() ? MergePlan() : plan_from_json(in, in.value("strategy", ""));
  }
};

template <>
struct Codec<decltype(Breakdown::labels_ns)> {
  using Times = decltype(Breakdown::labels_ns);
  static json encode(const Times& times) {
    json out = json::object();
    for (const auto& [label, time] : times) out[label] = stored::encode(time);
    return out;
  }
  static Times decode(const json& in) {
    Times times;
    for (const auto& [label, time] : in.items())
      times.emplace_back(label, stored::decode<Nanoseconds>(time));
    return times;
  }
};

template <typename T>
struct Codec<std::map<Collective, T>> {
  static json encode(const std::map<Collective, T>& values) {
    json out = json::object();
    for (const auto& [collective, value] : values) out[name_of(collective)] = stored::encode(value);
    return out;
  }
  static std::map<Collective, T> decode(const json& in) {
    std::map<Collective, T> values;
    for (const auto& [name, value] : in.items())
      values[collective_from(name)] = stored::decode<T>(value);
    return values;
  }
};

template <>
struct Codec<std::map<std::string, Profile>> {
  static json encode(const std::map<std::string, Profile>& profiles) {
    json out = json::object();
    for (const auto& [key, profile] : profiles) out[key] = to_json(profile);
    return out;
  }
  static std::map<std::string, Profile> decode(const json& in) {
    std::map<std::string, Profile> profiles;
    for (const auto& [key, profile] : in.items()) {
      const std::string name = fmt::format("profile '{}'", excerpt(key));
      profiles[key] = profile_from(parse_text(profile.dump(), name, kDataLimits));
    }
    return profiles;
  }
};

}  // namespace mergewise::stored
