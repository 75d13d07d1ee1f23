// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/job_fields.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace mergewise {
namespace {

struct InputNames {
  JobInput input;
  const char* flag;
  const char* key;
};

// A config gives its nodes by its ranks.
constexpr std::array<InputNames, 13> kInputNames{
    {{JobInput::kAccumulation, "--accumulation", "accumulation"},
     {JobInput::kArithmetic, "--arithmetic", "arithmetic"},
     {JobInput::kBatch, "--batch", "batch"},
     {JobInput::kCluster, "--cluster", "clusters"},
     {JobInput::kGpu, "--gpu", "accelerators"},
     {JobInput::kGpusPerNode, "--gpus-per-node", "gpus_per_node"},
     {JobInput::kGradDtype, "--grad-dtype", "grad_dtype"},
     {JobInput::kImageSize, "--image-size", "image_size"},
     {JobInput::kNetworkLatency, "--network-latency-us", "network_latency_us"},
     {JobInput::kNodeGbps, "--node-gbps", "node_gbps"},
     {JobInput::kNodes, "--nodes", "nodes"},
     {JobInput::kRanks, "--ranks", "ranks"},
     {JobInput::kSequenceLength, "--sequence-length", "sequence_length"}}};

const InputNames& names_of(JobInput input) {
  return *std::ranges::find(kInputNames, input, &InputNames::input);
}

}  // namespace

std::set<JobInput> given_inputs(const SimulateConfig& config, const WorkloadConfig& workload) {
  if (config.flags) return *config.flags;
  const HardwareConfig hardware = config.hardware.value_or(HardwareConfig{});
  std::set<JobInput> given{JobInput::kBatch, JobInput::kRanks};
  const auto add = [&](JobInput input, bool has_key) {
    if (has_key) given.insert(input);
  };
  add(JobInput::kSequenceLength, workload.sequence_length > 0);
  add(JobInput::kImageSize, workload.image_size > 0);
  add(JobInput::kAccumulation, config.accumulation.has_value());
  add(JobInput::kGpu, !config.accelerator_names.empty());
  add(JobInput::kArithmetic, !workload.arithmetic.empty());
  add(JobInput::kGradDtype, config.grad_dtype.has_value());
  add(JobInput::kCluster, !config.clusters.empty());
  add(JobInput::kGpusPerNode, hardware.gpus_per_node.has_value());
  add(JobInput::kNodeGbps, hardware.node_gbps.has_value());
  add(JobInput::kNetworkLatency, hardware.network_latency_us.has_value());
  return given;
}

JobFields fields_of(const Scenario& scenario) {
  const SimulatedWorkload& workload = *scenario.workload;
  const std::set<JobInput>& given = workload.given;
  JobFields fields;
  for (const InputNames& names : kInputNames)
    fields[names.input].origin = given.contains(names.input) ? Origin::kGiven : Origin::kImplied;
  const auto set = [&](JobInput input, const auto& value, bool is_open) {
    JobField& field = fields.at(input);
    field.value = fmt::format("{}", value);
    if (is_open && field.origin != Origin::kGiven) field.origin = Origin::kAssumed;
  };
  const bool modeled = !workload.arithmetic.empty();
  const bool takes_images =
      workload.model && !workload.model->recorded && workload.sequence_length == 0;
  set(JobInput::kBatch, workload.batch, modeled);
  set(JobInput::kSequenceLength, workload.sequence_length, workload.sequence_length > 0);
  set(JobInput::kImageSize, "", takes_images);
  set(JobInput::kAccumulation, workload.profile.accumulation, true);
  set(JobInput::kArithmetic, workload.arithmetic, modeled);
  set(JobInput::kGradDtype, name_of(workload.profile.grad_dtype), modeled);
  set(JobInput::kRanks, scenario.ranks, false);
  if (scenario.network == nullptr) return fields;

  const SimulatedNetwork& network = *scenario.network;
  const Cluster& cluster = network.cluster;
  const int gpus = cluster.gpus_per_node;
  const bool has_formulas = !cluster.published() && cluster.measurements.empty();
  const auto rounded = [](double value) { return fmt::format("{:.6g}", value); };
  set(JobInput::kGpu, workload.accelerator, modeled && cluster.accelerator.empty());
  set(JobInput::kNodes, (scenario.ranks + gpus - 1) / gpus, !given.contains(JobInput::kRanks));
  set(JobInput::kGpusPerNode, gpus,
      has_formulas && !(given.contains(JobInput::kNodes) && given.contains(JobInput::kRanks)));
  if (cluster.node) {
    set(JobInput::kNodeGbps, rounded(8 / cluster.node->beta_ns_per_byte),
        has_formulas && gpus > 1 && scenario.ranks > 1 && !network.fitted_node);
  }
  set(JobInput::kNetworkLatency, rounded(cluster.network.alpha_ns / 1e3),
      has_formulas && scenario.ranks > gpus);
  return fields;
}

const char* flag_of(JobInput input) { return names_of(input).flag; }

const char* key_of(JobInput input) { return names_of(input).key; }

std::vector<std::string> flag_names(const std::set<JobInput>& inputs) {
  std::vector<std::string> flags;
  for (const InputNames& names : kInputNames) {
    if (inputs.contains(names.input)) flags.emplace_back(names.flag);
  }
  return flags;
}

std::set<JobInput> inputs_of_flags(const std::vector<std::string>& flags) {
  std::set<JobInput> inputs;
  for (const InputNames& names : kInputNames) {
    if (std::ranges::contains(flags, std::string(names.flag))) inputs.insert(names.input);
  }
  return inputs;
}

}  // namespace mergewise
