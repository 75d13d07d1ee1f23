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

}  // namespace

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
  std::erase(sentences, "");
  return join(sentences, " ");
}

}  // namespace mergewise
