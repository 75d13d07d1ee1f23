// SPDX-License-Identifier: Apache-2.0
#include "bench/config/config_readers.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace mergewise {

using nlohmann::json;

namespace detail {

json workload_json(const WorkloadConfig& workload) {
  json object = {{"model", workload.model}, {"batch", workload.batch}};
  if (!workload.profile.empty()) object = {{"profile", workload.profile.string()}};
  if (!workload.file.empty()) object = {{"file", workload.file.string()}};
  if (workload.comm_ratio) object["comm_ratio"] = *workload.comm_ratio;
  if (!object.contains("model")) return object;
  if (workload.batch_on_gpus > 0) object["batch_on_gpus"] = workload.batch_on_gpus;
  const BatchRule rule = workload.comm_ratio ? workload.batch_rule : BatchRule::kSearched;
  if (rule != BatchRule::kSearched) object.emplace("batch_on_gpus", workload.batch);
  if (rule == BatchRule::kFixed) object["keep_batch"] = true;
  if (workload.image_size > 0) object["image_size"] = workload.image_size;
  if (workload.sequence_length > 0) object["sequence_length"] = workload.sequence_length;
  if (!workload.arithmetic.empty()) object["arithmetic"] = workload.arithmetic;
  if (workload.lora > 0) object["lora"] = workload.lora;
  return object;
}

json choice_json(const ChoiceConfig& choice) {
  if (choice.options.values().empty()) return choice.id;
  json options = json::object();
  for (const auto& [name, value] : choice.options.values()) {
    std::visit([&options, &key = name](const auto& held) { options[key] = held; },
               in_own_unit(name, value));
  }
  return {{choice.id, options}};
}

json link_json(const RunConfig::Link& link) {
  json object = {{"a_us", link.a_us}, {"gbps", link.gbps}};
  if (link.scope == LinkScope::kOneHost) object["only_on_one_host"] = true;
  if (link.scope == LinkScope::kOneGpu) object["only_on_one_gpu"] = true;
  if (link.follows_batch) object["follows_batch"] = true;
  return object;
}

json link_json(const NamedNetworks& networks) {
  json object = json::object();
  if (!networks.clusters.empty()) object["clusters"] = networks.clusters;
  if (!networks.bandwidths_gbps.empty()) object["bandwidths_gbps"] = networks.bandwidths_gbps;
  if (!networks.latencies_us.empty()) object["network_latency_us"] = networks.latencies_us;
  return object;
}

void add_ratio_rule(json& config, const RatioRule& rule) {
  if (rule.min_backward_ns > 0)
    config["min_backward"] = fmt::format("{}ms", rule.min_backward_ns / 1e6);
  if (rule.min_latency_ns > 0)
    config["min_latency"] = fmt::format("{}us", rule.min_latency_ns / 1e3);
  if (rule.of_compressed) config["ratio_of"] = "compressed";
}

}  // namespace detail

namespace {

std::string duration_text(Nanoseconds duration) { return fmt::format("{}ms", duration / 1e6); }

// Later defaults are omitted, because older results lack the keys and --resume compares the
// configs.
json compute_json(const RunConfig::Compute& compute) {
  json object = {{"mode", name_of(compute.mode)},
                 {"accelerator", compute.accelerator},
                 {"precision", name_of(compute.precision)},
                 {"priority", name_of(compute.priority)}};
  if (compute.host) object["host"] = name_of(*compute.host);
  if (compute.simulated_compressors) object["compressors"] = "simulated";
  if (compute.convolutions != RunConfig::Compute().convolutions)
    object["convolutions"] = name_of(compute.convolutions);
  if (!compute.compressor_costs.empty())
    object["compressor_costs"] = json::parse(compute.compressor_costs);
  return object;
}

json nccl_json(const RunConfig::Nccl& nccl) {
  return {{"min_ctas", nccl.min_ctas},
          {"max_ctas", nccl.max_ctas},
          {"cta_policy", name_of(nccl.cta_policy)},
          {"register_buffers", nccl.register_buffers},
          {"uneven_shards", name_of(nccl.uneven_shards)},
          {"merge", name_of(nccl.merge)}};
}

}  // namespace

std::string changes_of(const RunConfig::Nccl& setting, const RunConfig::Nccl& base) {
  const json before = nccl_json(base);
  const json after = nccl_json(setting);
  std::string text;
  for (const auto& [key, value] : after.items()) {
    if (value == before.at(key)) continue;
    // This follows from the change of `merge`.
    if (key == "uneven_shards" && setting.merge != base.merge &&
        (setting.merge == MergeMode::kGroupCall ? base : setting).uneven_shards ==
            UnevenShards::kInPlace)
      continue;
    text += fmt::format("{}{}={}", text.empty() ? "" : " ", key,
                        value.is_string() ? value.get<std::string>() : value.dump());
  }
  return text;
}

json to_json(const RunConfig& config) {
  json object = {
      {"name", config.name},
      {"workloads", detail::json_list(config.workloads, detail::workload_json)},
      {"strategies", detail::json_list(config.strategies, detail::choice_json)},
      {"compressors", detail::json_list(config.compressors, detail::choice_json)},
      {"ranks", config.ranks},
      {"placement", name_of(config.placement)},
      {"device", name_of(config.device)},
      {"collective", collective_library(config.device)},
      {"compute", compute_json(config.compute)},
      {"accumulation", config.accumulation},
      {"grad_dtype", name_of(config.grad_dtype)},
      {"buffers", name_of(config.buffers)},
      {"iterations",
       {{"block", config.iterations.block},
        {"max", config.iterations.max},
        {"target", config.iterations.target}}},
      {"seed", config.seed},
      {"deadline", duration_text(config.deadline_ns)},
      {"nvtx", name_of(config.nvtx)},
      {"graphs", config.graphs},
      {"activity", config.activity},
  };
  // These defaults are omitted, because older results lack the keys and --resume compares the
  // configs.
  if (config.search != RunConfig().search) object["search"] = name_of(config.search);
  detail::add_ratio_rule(object, config.ratio_rule);
  for (const auto& [id, strategies] : config.strategies_by_compressor) {
    object["strategies_by_compressor"][id] = detail::json_list(strategies, detail::choice_json);
  }
  if (config.link) object["link"] = detail::link_json(*config.link);
  if (config.link && config.emulates_peers()) {
    object["ranks"] = json::array({1});
    object["link"]["ranks"] = config.ranks.front();
  }
  if (config.networks) object["link"] = detail::link_json(*config.networks);
  if (config.nccl) object["nccl"] = nccl_json(*config.nccl);
  if (!config.nccl_sweep.empty()) {
    object["nccl_sweep"] = detail::json_list(config.nccl_sweep, nccl_json);
  }
  if (config.budget_ns > 0) object["budget"] = duration_text(config.budget_ns);
  return object;
}

}  // namespace mergewise
