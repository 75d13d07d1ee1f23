// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/scenario.hpp"

#include "bench/core/error.hpp"
#include "bench/cost/slowed_costs.hpp"
#include "bench/cost/two_rounds.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/tools/simulator/sharded_case.hpp"

#include <fmt/format.h>

#include <cmath>

namespace mergewise {
namespace {

// The `rounds` of a profile include its own network, so they say nothing about a cluster.
bool has_kernel_costs(const Scenario& scenario) {
  const auto& costs = scenario.workload->profile.compressors;
  const auto found = costs.find(scenario.compressor->id);
  return found != costs.end() && !(found->second.rounds && scenario.network != nullptr);
}

// Returns the GPU on which the compressor's costs are modeled, or null if they are given.
const KernelDevice* modeled_on(const Scenario& scenario) {
  const bool given = scenario.compressor->id == "none" || has_kernel_costs(scenario);
  return given ? nullptr : gpu_of(scenario);
}

Nanoseconds compute_alone(const Profile& profile) {
  Nanoseconds backward = 0;
  for (const ProfileTensor& tensor : profile.tensors) backward += tensor.backward_ns;
  return profile.accumulation * (profile.forward_ns + backward);
}

// TCP costs the host the same for each byte, however long it waits for the line.
void follow_tcp_bytes(Profile& profile, const Cluster& cluster, int ranks) {
  profile.slowdown = slowdown_of(LinkKind::kTcp, kFastestTcpGbps);
  // A line may be faster than what TCP achieves on it, which then keeps the host busy throughout.
  const double achieved =
      cluster.published() ? 8 / line_gbps_of(cluster) : cluster.network.beta_ns_per_byte;
  const double per_byte = slowdown_on(cluster, ranks) * achieved;
  const WireFormat wire(compressor_of(profile), size_of(profile.grad_dtype));
  double copies = bus_factor(Collective::kAllReduce, ranks / cluster.gpus_per_node);
  if (wire.collective() == Collective::kAllGather) copies = ranks - 1;
  if (wire.spec().bits != 0 && !is_hierarchical(wire.spec(), cluster, ranks))
    copies *= cluster.gpus_per_node;
  profile.slowdown_ns_per_byte = per_byte * copies;
  profile.slowdown_ns_per_sharded_byte = per_byte * bus_factor(Collective::kReduceScatter, ranks);
}

void add_slowdown(Profile& profile, const SimulatedNetwork& network, int ranks) {
  const Cluster& cluster = network.cluster;
  profile.slowdown = network.slowdown(ranks).value_or(slowdown_on(cluster, ranks));
  if (!network.slowdown(ranks) && ranks > cluster.gpus_per_node &&
      transport_of(cluster) == LinkKind::kTcp)
    follow_tcp_bytes(profile, cluster, ranks);
  for (auto& [shard_ranks, mesh] : profile.meshes) {
    mesh.slowdown = shard_ranks > cluster.gpus_per_node
                        ? profile.slowdown
                        : network.slowdown(shard_ranks).value_or(slowdown_on(cluster, shard_ranks));
  }
}

void add_overlap_costs(Profile& profile, const Scenario& scenario) {
  // In PyTorch's own benchmark of DDP, a further bucket costs 40 to 140 us.
  constexpr Nanoseconds kDdpBucketLatencyNs = 75'000;
  const bool sends = scenario.ranks > 1;
  profile.slowdown = profile.slowdown_ns_per_byte = profile.slowdown_ns_per_sharded_byte = 0;
  if (!profile.includes_slowdown) add_slowdown(profile, *scenario.network, scenario.ranks);
  profile.bucket_overhead_ns = 0;
  profile.queueing_ns = 0;
  profile.has_idle_costs = false;
  profile.all_reduce_measured_bytes = 0;
  profile.bucket_latency_ns = sends ? kDdpBucketLatencyNs : 0;
  const KernelDevice* gpu = gpu_of(scenario);
  const bool has_copies =
      profile.includes_slowdown || !profile.pack.is_zero() || !profile.unpack.is_zero();
  // A copy reads and writes each byte.
  if (gpu != nullptr && !has_copies) profile.bucket_copy_ns_per_byte = 2e9 / gpu->bytes_per_s;
  if (!sends) profile.bucket_copy_ns_per_byte = 0;
}

int ranks_per_node(const Scenario& scenario) {
  if (scenario.network == nullptr) return 1;
  return std::min(scenario.ranks, scenario.network->cluster.gpus_per_node);
}

Profile with_waits(Profile profile, const Scenario& scenario) {
  if (const auto& fit = scenario.workload->ratio; fit && fit->slowed)
    slow_down(profile, fit->slowed->waits, ranks_per_node(scenario));
  return profile;
}

}  // namespace

const KernelDevice* gpu_of(const Scenario& scenario) {
  const SimulatedWorkload& workload = *scenario.workload;
  const std::optional<KernelDevice>& device = workload.kernels || scenario.network == nullptr
                                                  ? workload.kernels
                                                  : scenario.network->kernels;
  return device ? &*device : nullptr;
}

Nanoseconds optimizer_time(const Scenario& scenario) {
  // Fused Adam passes over the weights 7 times. Published profiles, with clipping, show about 10.
  constexpr double kPasses = 10;
  const SimulatedWorkload& workload = *scenario.workload;
  const Profile& profile = workload.profile;
  if (workload.optimizer_ns) return *workload.optimizer_ns;
  const KernelDevice* gpu = gpu_of(scenario);
  if (gpu == nullptr || !profile.update.is_zero() || profile.optimizer_ns > 0)
    return profile.optimizer_ns;
  Bytes bytes = 0;
  for (const ProfileTensor& tensor : profile.tensors) {
    if (tensor.unused) continue;
    bytes += tensor.bytes / size_of(profile.grad_dtype) *
             size_of(workload.memory.ddp_weights(profile.grad_dtype));
  }
  return 1e9 * kPasses * static_cast<double>(bytes) / gpu->bytes_per_s;
}

bool has_compressor_costs(const Scenario& scenario) {
  return scenario.compressor->id == "none" || has_kernel_costs(scenario) ||
         gpu_of(scenario) != nullptr;
}

Profile profile_of(const Scenario& scenario, std::set<int> meshes) {
  Profile profile = scenario.workload->profile;
  set_compressor(profile, scenario.compressor->id, scenario.compressor->options);
  if (const KernelDevice* device = modeled_on(scenario)) {
    profile.compressors[profile.compressor] =
        modeled_cost(compressor_of(profile), profile.grad_dtype, scenario.ranks, *device);
  } else if (profile.compressors.contains(profile.compressor) && !has_kernel_costs(scenario) &&
             profile.compressor != "none") {
    throw InputError(fmt::format(
        "profile '{}' has the `rounds` of '{}' on its own network, but not the costs of the "
        "kernels alone: name one GPU to model them on, such as `accelerators: [a100]`",
        profile.name, profile.compressor));
  }
  if (scenario.network == nullptr) return with_waits(std::move(profile), scenario);
  place_on_cluster(profile, scenario.network->cluster, scenario.ranks);
  profile.param_dtype = profile.param_dtype.value_or(profile.grad_dtype);
  for (const ChoiceConfig& strategy : *scenario.strategies) {
    const auto own = replica_size(strategy.id, strategy.options, scenario.ranks);
    if (own) meshes.insert(*own);
  }
  for (const int shard_ranks : meshes) {
    add_mesh(profile, *scenario.workload, scenario.network->cluster, shard_ranks,
             modeled_on(scenario));
  }
  add_overlap_costs(profile, scenario);
  profile.optimizer_ns = optimizer_time(scenario);
  return with_waits(std::move(profile), scenario);
}

SimulatedWorkload at_requested_ratio(Scenario scenario, const RatioRule& rule) {
  const ChoiceConfig uncompressed{"none", {}};
  SimulatedWorkload scaled = *scenario.workload;
  RatioFit& fit = scaled.ratio.value();
  if (rule.of_compressed) {
    fit.compressor = label_of(*scenario.compressor);
  } else {
    scenario.compressor = &uncompressed;
  }
  try {
    const auto& real = scaled.real_layers;
    // A searched batch is unknown, so scaled times on the config's own link stand for it.
    const bool has_own_batch = real && rule.keeps(real->batch_rule);
    fit = has_own_batch
              ? predicted_fit(fit, profile_of(scenario), rule, *real)
              : fit_simulated_layers(fit, profile_of(scenario), rule, ranks_per_node(scenario));
    fit.by_batch = has_own_batch && std::abs(fit.time_scale - 1) < 1e-6;
  } catch (const InputError&) {
    return scaled;  // Its cases are skipped with this error, when they ask for their profile.
  }
  scale_layer_times(scaled.profile, fit.time_scale);
  scaled.other_arithmetic.reset();
  scaled.profile.measured_on_cpu = false;
  return scaled;
}

CaseRecord blank_record(const Scenario& scenario, const ChoiceConfig& strategy) {
  CaseRecord record;
  const SimulatedWorkload& workload = *scenario.workload;
  record.job.model = workload.profile.name;
  record.job.batch = workload.batch;
  record.job.ratio_fit = workload.ratio;
  record.job.grad_dtype = workload.profile.grad_dtype;
  record.job.times = workload.times;
  record.job.times_from = workload.times_from;
  record.choice.strategy = strategy.id;
  const auto planner = make_strategy(strategy.id);
  record.choice.options = planner->recorded(strategy.options);
  record.choice.named_options = strategy.named_options();
  record.predicted.within_optimal = planner->within_optimal(record.choice.options);
  record.set.compressor = label_of(*scenario.compressor);
  record.job.ranks = scenario.ranks;
  record.job.accumulation = workload.profile.accumulation;
  record.job.accelerator = workload.accelerator;
  if (scenario.network != nullptr) {
    record.job.cluster = scenario.network->cluster.name;
    record.job.gbps = scenario.network->gbps;
    if (record.job.gbps > 0)
      record.job.latency_us = scenario.network->cluster.network.alpha_ns / 1e3;
    record.job.one_node = scenario.ranks <= scenario.network->cluster.gpus_per_node;
  } else if (workload.link) {
    const NetworkName& link = workload.link->name;
    record.job.cluster = link.cluster;
    record.job.gbps = link.gbps;
    record.job.latency_us = link.latency_us;
    const bool is_named = !link.cluster.empty() && link.cluster != kLinkOfARun;
    record.job.one_node = workload.link->one_node;
    if (is_named) record.outcome.flags.add(Flag::kLinkEmulated);
  }
  if (const KernelDevice* device = modeled_on(scenario)) {
    record.set.compression_modelled_on = device->name;
    record.outcome.flags.add(Flag::kCompressionModeled);
  }
  record.compute_alone_ns = compute_alone(workload.profile);
  return record;
}

}  // namespace mergewise
