// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/device_rules.hpp"

#include "bench/core/error.hpp"
#include "bench/loaders/compressor_choice.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

// Only max_ctas and merge have an effect on a single GPU with an emulated link.
bool can_be_emulated(const RunConfig::Nccl& nccl) {
  // Stored configs have the earlier default, "grouped".
  return nccl.uneven_shards != UnevenShards::kPadded &&
         nccl == RunConfig::Nccl{.max_ctas = nccl.max_ctas,
                                 .uneven_shards = nccl.uneven_shards,
                                 .merge = nccl.merge};
}

std::vector<RuleCheck> check_cpu_rules(const RunConfig& config) {
  return {
      {config.compute.precision != Precision::kFp32,
       fmt::format("'precision: {}' does not go with 'device: cpu', expected fp32",
                   name_of(config.compute.precision))},
      {config.compute.priority == StreamPriority::kHigh,
       "'priority: high' does not go with 'device: cpu', expected normal"},
      {config.nccl.has_value(),
       "'nccl' does not go with 'device: cpu', which has Gloo: leave it out"},
      {!config.nccl_sweep.empty(),
       "'nccl_sweep' does not go with 'device: cpu', which has Gloo: leave it out"},
      {config.graphs, "'graphs' does not go with 'device: cpu': leave it out"},
      {config.activity, "'activity' does not go with 'device: cpu': leave it out"},
  };
}

std::vector<RuleCheck> check_gpu_settings(const RunConfig& config) {
  const RunConfig::Nccl nccl = config.nccl.value_or(RunConfig::Nccl{});
  const bool group_call = nccl.merge == MergeMode::kGroupCall;
  const bool has_one_network =
      !config.networks ||
      std::max({config.networks->clusters.size(), config.networks->bandwidths_gbps.size(),
                config.networks->latencies_us.size()}) == 1;
  const std::size_t sets =
      config.workloads.size() * config.ranks.size() * config.compressors.size();
  return {
      {config.link && config.ranks == std::vector{1},
       "in 'link', 'ranks' says for how many a single GPU stands: give it with 'ranks: [1]', as in "
       "'ranks: 8', and leave it out on several GPUs"},
      {config.holds_collectives() && config.emulates_peers() && !can_be_emulated(nccl),
       "over an emulated 'link' NCCL sends nothing: of 'nccl' only max_ctas and merge can be set"},
      {config.compute.mode == ComputeMode::kTimed && config.compute.precision != Precision::kFp32,
       "'precision' applies only to real GEMMs: add 'mode: gemm' to 'compute', or leave it out"},
      {nccl.cta_policy != CtaPolicy::kDefault && !nccl.register_buffers,
       fmt::format("'cta_policy: {}' changes nothing without 'register_buffers: true': add it",
                   name_of(nccl.cta_policy))},
      {group_call && config.buffers == BufferMode::kCopy,
       "'merge: group_call' sends tensors from where they are, which 'buffers: copy' is to "
       "prevent: leave one of them out"},
      {group_call && nccl.uneven_shards == UnevenShards::kPadded,
       "'merge: group_call' has no room to pad in: leave it or 'uneven_shards: padded' out"},
      {group_call && compresses(config.compressors),
       "'merge: group_call' has no effect on compressed gradients, which are one message: leave it "
       "or the compressors out"},
      {config.graphs && compresses(config.compressors),
       "'graphs' repeat the same work, but that of compressors changes with each iteration: leave "
       "one of them out"},
      {config.activity && (sets > 1 || !has_one_network),
       "'activity' slows down what is measured after it: leave it out, or run a single model, "
       "number of ranks and compressor at a time"},
  };
}

std::vector<RuleCheck> check_gpu_rules(const RunConfig& config) {
  std::vector<RuleCheck> all = check_gpu_settings(config);
  RunConfig swept = config;
  swept.link.reset();  // Sweep settings that an emulated link lacks are skipped, not rejected.
  for (std::size_t i = 0; i < config.nccl_sweep.size(); ++i) {
    swept.nccl = config.nccl_sweep[i];
    for (const auto& [violated, text] : check_gpu_settings(swept)) {
      all.push_back({violated, fmt::format("in setting {} of 'nccl_sweep', {}", i + 1, text)});
    }
  }
  return all;
}

}  // namespace

bool can_be_swept(const RunConfig& config, const RunConfig::Nccl& nccl, int ranks) {
  return config.emulates_peers() ? can_be_emulated(nccl) : ranks > 1;
}

std::int64_t swept_settings(const RunConfig& config, int ranks) {
  return 1 + std::ranges::count_if(config.nccl_sweep, [&](const auto& nccl) {
           return can_be_swept(config, nccl, ranks);
         });
}

const std::vector<DeviceRules>& device_rules() {
  static const std::vector<DeviceRules> kRules{
      {"cpu", "the host's CPU", collective_library(DeviceKind::kCpu), "Gloo over TCP",
       check_cpu_rules},
      {"cuda", "NVIDIA's GPUs", collective_library(DeviceKind::kCuda), "NCCL", check_gpu_rules},
  };
  return kRules;
}

std::vector<std::string> device_ids() {
  std::vector<std::string> ids;
  for (const DeviceRules& device : device_rules()) ids.emplace_back(device.id);
  return ids;
}

void check_device_rules(const RunConfig& config) {
  for (const DeviceRules& device : device_rules()) {
    if (config.device != device_kind(device.id)) continue;
    for (const auto& [violated, message] : device.check_rules(config)) {
      if (violated) throw InputError(fmt::format("{}: {}", config.source.string(), message));
    }
  }
}

}  // namespace mergewise
