// SPDX-License-Identifier: Apache-2.0
// Writes bucketing plans as JSON, and reads what was written.
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/plan/merge_plan.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <initializer_list>
#include <utility>

namespace mergewise {
namespace {

nlohmann::json to_json(const Release& release) {
  if (const auto* forward = std::get_if<BeforeForward>(&release)) {
    if (!forward->issued_with) return "before_forward";
    return {{"before_forward", {{"issued_with_group", *forward->issued_with}}}};
  }
  if (const auto* time = std::get_if<NotBefore>(&release)) {
    return {{"not_before_ns", time->after_backward_start}};
  }
  return "when_ready";
}

Release release_from(const nlohmann::json& release) {
  if (release.contains("not_before_ns")) return NotBefore{release.at("not_before_ns")};
  if (release.contains("before_forward"))
    return BeforeForward{release["before_forward"].at("issued_with_group").get<std::size_t>()};
  return release == "when_ready" ? Release{WhenReady{}} : Release{BeforeForward{}};
}

/// Returns whether all buckets use the same collective and are sent as soon as they are ready.
bool is_simple(const MergePlan& plan) {
  return std::ranges::all_of(plan.groups, [&](const Group& group) {
    return std::holds_alternative<WhenReady>(group.release) &&
           group.collective == plan.groups.front().collective;
  });
}

template <typename Enum>
Enum enumerator_named(const std::string& name, const char* kind, std::initializer_list<Enum> all) {
  std::vector<std::string> names;
  for (const Enum value : all) {
    if (name == names.emplace_back(name_of(value))) return value;
  }
  throw InputError(unknown_name(kind, name, names));
}

DType dtype_named(const std::string& name) {
  return enumerator_named(name, "type", {DType::kFloat32, DType::kBfloat16, DType::kFloat16});
}

Sharding sharding_from(const nlohmann::json& document) {
  Sharding sharding{
      dtype_named(document.at("param_dtype")),
      dtype_named(document.at("reduce_dtype")),
      document.at("shard_ranks"),
      document.at("replicas"),
      document.at("reshard_after_forward"),
      document.at("reshard_after_backward"),
      enumerator_named(document.at("gradient_sync"), "gradient_sync",
                       {GradientSync::kAlways, GradientSync::kAllReduceLast, GradientSync::kLast}),
      document.at("checkpointing"),
      document.at("compressor"),
      document.value("unit_bytes", Bytes{0}),
      document.value("prefetches_all", false)};
  const nlohmann::json buffers = document.value("reduce_scatter_buffers", nlohmann::json(1));
  sharding.reduce_scatter_buffers =
      buffers == "all" ? std::nullopt : std::optional(buffers.get<std::int64_t>());
  return sharding;
}

}  // namespace

nlohmann::json to_json(const Sharding& sharding) {
  nlohmann::json document = {{"param_dtype", name_of(sharding.param_dtype)},
                             {"reduce_dtype", name_of(sharding.reduce_dtype)},
                             {"shard_ranks", sharding.shard_ranks},
                             {"replicas", sharding.replicas},
                             {"reshard_after_forward", sharding.reshard_after_forward},
                             {"reshard_after_backward", sharding.reshard_after_backward},
                             {"gradient_sync", name_of(sharding.gradient_sync)},
                             {"checkpointing", sharding.checkpointing},
                             {"compressor", sharding.compressor}};
  if (sharding.unit_bytes > 0) document["unit_bytes"] = sharding.unit_bytes;
  if (sharding.prefetches_all) document["prefetches_all"] = true;
  if (const auto buffers = sharding.reduce_scatter_buffers; buffers != 1)
    document["reduce_scatter_buffers"] = buffers ? nlohmann::json(*buffers) : "all";
  return document;
}

nlohmann::json to_json(const MergePlan& plan) {
  nlohmann::json document = {
      {"schema", kPlanSchema}, {"strategy", plan.strategy}, {"groups", plan.ends()}};
  if (plan.groups.empty()) return document;
  if (plan.chunking) {
    document["chunking"] = {{"partition_bytes", plan.chunking->partition},
                            {"credit_bytes", plan.chunking->credit}};
  }
  if (is_simple(plan)) {
    document["collective"] = name_of(plan.groups.front().collective);
    return document;
  }
  if (plan.sharded) document["sharded"] = true;
  if (plan.sharded_update) document["sharded_update"] = true;
  if (plan.zero_waits) document["zero_waits"] = true;
  if (plan.gather_dtype) document["gather_dtype"] = name_of(*plan.gather_dtype);
  if (plan.sharding) document["sharding"] = to_json(*plan.sharding);
  nlohmann::json& sends = document["sends"];
  for (const Group& group : plan.groups) {
    sends.push_back({{"begin", group.begin},
                     {"end", group.end},
                     {"collective", name_of(group.collective)},
                     {"release", to_json(group.release)}});
    if (group.padding > 0) sends.back()["padding_bytes"] = group.padding;
    if (group.again_in_backward) sends.back()["again_in_backward"] = true;
    if (is_norm(group)) sends.back()["norm"] = true;
    if (group.in_root) sends.back()["in_root"] = true;
  }
  return document;
}

MergePlan plan_from_json(const nlohmann::json& document, std::string strategy) {
  if (!document.contains("sends")) {
    return plan_from_ends(std::move(strategy),
                          document.at("groups").get<std::vector<std::size_t>>(),
                          collective_from(document.value("collective", "all_reduce")));
  }
  MergePlan plan{std::move(strategy), {}, {}, document.value("sharded", false)};
  if (const auto chunking = document.find("chunking"); chunking != document.end())
    plan.chunking = {chunking->at("partition_bytes"), chunking->at("credit_bytes")};
  if (document.contains("sharding")) plan.sharding = sharding_from(document["sharding"]);
  if (document.contains("gather_dtype")) plan.gather_dtype = dtype_named(document["gather_dtype"]);
  plan.sharded_update = document.value("sharded_update", false);
  plan.zero_waits = document.value("zero_waits", false);
  for (const nlohmann::json& send : document.at("sends")) {
    plan.groups.push_back({send.at("begin"), send.at("end"), collective_from(send.at("collective")),
                           release_from(send.at("release")), send.value("padding_bytes", Bytes{0}),
                           send.value("again_in_backward", false), send.value("in_root", false)});
  }
  return plan;
}

}  // namespace mergewise
