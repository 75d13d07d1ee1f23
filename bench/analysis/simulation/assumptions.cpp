// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/assumptions.hpp"

#include "bench/analysis/simulation/assumed_links.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

namespace mergewise {
namespace {

std::string open_flags(const GivenFlags& given, const SimulatedWorkload& workload,
                       const SimulatedNetwork& network, int ranks) {
  const Cluster& cluster = network.cluster;
  std::vector<std::string> assumed;
  const auto add = [&](bool matters, const char* flag, const auto& value) {
    if (matters && !given.contains(flag)) assumed.push_back(fmt::format("`{} {}`", flag, value));
  };
  const auto rounded = [](double value) { return fmt::format("{:.6g}", value); };
  const bool modeled = !workload.arithmetic.empty();
  add(modeled, "--batch", workload.batch);
  add(workload.sequence_length > 0, "--sequence-length", workload.sequence_length);
  add(true, "--accumulation", workload.profile.accumulation);
  add(modeled && cluster.accelerator.empty(), "--gpu", workload.accelerator);
  add(modeled, "--arithmetic", workload.arithmetic);
  add(modeled, "--grad-dtype", name_of(workload.profile.grad_dtype));
  add(!given.contains("--ranks"), "--nodes", 1);
  if (!cluster.published() && cluster.measurements.empty()) {
    const int gpus = cluster.gpus_per_node;
    add(!given.contains("--nodes") || !given.contains("--ranks"), "--gpus-per-node", gpus);
    if (cluster.node && gpus > 1 && ranks > 1)
      add(!network.fitted_node, "--node-gbps", rounded(8 / cluster.node->beta_ns_per_byte));
    add(ranks > gpus, "--network-latency-us", rounded(cluster.network.alpha_ns / 1e3));
  }
  std::vector<std::string> sentences;
  if (!assumed.empty()) sentences.push_back("Assumed: " + join(assumed) + ".");
  if (!modeled && given.contains("--gpu")) {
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
      &network == simulation.networks.data() ? simulation.fit.link : "", simulation.fit.layers,
      simulation.flags ? open_flags(*simulation.flags, workload, network, ranks) : "",
      links_text(simulation, network, ranks)};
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
