// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/assumptions.hpp"

#include "bench/analysis/simulation/assumed_links.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

namespace mergewise {
namespace {

std::string open_flags(const SimulationQuery& query, const SimulatedWorkload& workload,
                       const Cluster& cluster, int ranks, const StepFit& fit) {
  std::vector<std::string> assumed;
  const auto add = [&](bool open, const char* flag, const auto& value) {
    if (open) assumed.push_back(fmt::format("`{} {}`", flag, value));
  };
  const auto rounded = [](double value) { return fmt::format("{:.6g}", value); };
  const bool modeled = !workload.arithmetic.empty();
  add(modeled && query.batch == 0, "--batch", workload.batch);
  add(workload.sequence_length > 0 && query.sequence_length == 0, "--sequence-length",
      workload.sequence_length);
  add(query.accumulation == 0, "--accumulation", workload.profile.accumulation);
  add(modeled && query.accelerator.empty() && cluster.accelerator.empty(), "--gpu",
      workload.accelerator);
  add(modeled && query.arithmetic.empty(), "--arithmetic", workload.arithmetic);
  add(modeled && !query.grad_dtype, "--grad-dtype", name_of(workload.profile.grad_dtype));
  add(query.nodes.empty() && query.ranks.empty(), "--nodes", 1);
  if (!cluster.published() && cluster.measurements.empty()) {
    const HardwareConfig& given = query.hardware;
    const int gpus = cluster.gpus_per_node;
    add(!given.gpus_per_node && (query.nodes.empty() || query.ranks.empty()), "--gpus-per-node",
        gpus);
    if (cluster.node && gpus > 1 && ranks > 1) {
      add(!given.node_gbps && !fit.node_rate, "--node-gbps",
          rounded(8 / cluster.node->beta_ns_per_byte));
    }
    add(ranks > gpus && !given.network_latency_us, "--network-latency-us",
        rounded(cluster.network.alpha_ns / 1e3));
  }
  std::vector<std::string> sentences;
  if (!assumed.empty()) sentences.push_back("Assumed: " + join(assumed) + ".");
  if (!modeled && !query.accelerator.empty()) {
    sentences.emplace_back("The layer times are the file's, whatever the GPU.");
  }
  if (workload.unfitted)
    sentences.emplace_back("This GPU's speed is not fitted to published runs.");
  return join(sentences, " ");
}

std::string parameters_text(std::int64_t count) {
  const auto number = static_cast<double>(count);
  for (const auto& [unit, word] :
       {std::pair{1e12, "trillion"}, {1e9, "billion"}, {1e6, "million"}}) {
    if (number >= 0.9995 * unit) return fmt::format("{:.3g} {}", number / unit, word);
  }
  return std::to_string(count);
}

std::string trained_text(const SimulatedWorkload& workload) {
  std::int64_t trained = 0;
  for (const ProfileTensor& tensor : workload.profile.tensors)
    trained += tensor.bytes / size_of(workload.profile.grad_dtype);
  std::string count = parameters_text(trained);
  if (workload.model) {
    const std::int64_t frozen = workload.model->frozen_parameters();
    count = frozen == 0 ? "All " + count : count + " of " + parameters_text(trained + frozen);
  }
  std::string text = count + " parameters are trained.";
  if (const auto bits = workload.memory.frozen_bits) {
    text += fmt::format(
        " The frozen linear layers have {} bits, and the time to convert them is not counted.",
        *bits);
  }
  return text;
}

}  // namespace

std::string doubt_of(const Simulation& simulation, const SimulatedWorkload& workload) {
  if (!workload.profile.measured_on_cpu || simulation.networks.empty()) return simulation.fit.doubt;
  const std::string warning =
      "The layer times were measured on a CPU, so this does not hold for GPUs. Use `mergewise "
      "export --shapes`, or measure on a GPU.";
  return simulation.fit.doubt.empty() ? warning : warning + " " + simulation.fit.doubt;
}

std::string assumptions_of(const Simulation& simulation, const SimulatedWorkload& workload,
                           const SimulatedNetwork& network, int ranks) {
  std::vector<std::string> sentences{
      simulation.query
          ? open_flags(*simulation.query, workload, network.cluster, ranks, simulation.fit)
          : "",
      links_text(simulation, network, ranks), simulation.fit.text};
  if (workload.profile.includes_slowdown && ranks > 1) {
    sentences.emplace_back(
        "The layer times were measured during communication, so no slowdown is added.");
  }
  sentences.push_back(trained_text(workload));
  sentences.push_back(workload.model_warning);
  if (workload.model && workload.model->recorded)
    sentences.push_back(join(workload.model->recorded->assumptions, " "));
  std::erase(sentences, "");
  return join(sentences, " ");
}

}  // namespace mergewise
