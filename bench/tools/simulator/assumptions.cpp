// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/assumptions.hpp"

#include "bench/core/text.hpp"
#include "bench/tools/simulator/assumed_links.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace mergewise {
namespace {

std::vector<std::string> assumed_values(const Job& job) {
  std::vector<std::string> assumed;
  for (const auto& [input, field] : job.fields) {
    if (field.origin == Origin::kAssumed && !field.value.empty())
      assumed.push_back(job.spelling(input, field.value));
  }
  return assumed;
}

// Some of the sentences may be empty.
std::vector<std::string> hardware_remarks(const Job& job) {
  const SimulatedWorkload& workload = job.workload;
  std::vector<std::string> sentences;
  if (workload.arithmetic.empty() && job.is_given(JobInput::kGpu))
    sentences.emplace_back("The layer times are the file's, whatever the GPU.");
  if (workload.unfitted)
    sentences.emplace_back("This GPU's speed is not fitted to published runs.");
  sentences.push_back(links_text(job));
  if (workload.profile.includes_slowdown && job.ranks > 1) {
    sentences.emplace_back(
        "The layer times were measured during communication, so no slowdown is added.");
  }
  return sentences;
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
  std::int64_t unused = 0;
  for (const ProfileTensor& tensor : workload.profile.tensors)
    (tensor.unused ? unused : trained) += tensor.bytes / size_of(workload.profile.grad_dtype);
  std::string count = parameters_text(trained);
  if (workload.model) {
    const std::int64_t others = workload.model->frozen_parameters() + unused;
    count = others == 0 ? "All " + count : count + " of " + parameters_text(trained + others);
  }
  std::string text = count + " parameters are trained.";
  if (unused > 0)
    text += fmt::format(" DDP also sends the {} that are unused.", parameters_text(unused));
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

CaseRecord as_described(CaseRecord record, const Job& job, const StepFit& fit) {
  if (job.network && job.network->is_measured && job.network->fitted_network && fit.finds_rate)
    record.job.gbps = 0;
  return record;
}

std::string present_setting_text(const Job& job) {
  return fmt::format("The present setting is {}{}.", setting_subject(job.present, job.training),
                     job.training.assumes_sharding ? ", as DDP is too large" : "");
}

Assumptions open_assumptions(const Job& job, const Simulation& simulation) {
  Assumptions assumed{.values = assumed_values(job), .remarks = hardware_remarks(job)};
  assumed.remarks.push_back(doubt_of(simulation, job.workload));
  std::erase(assumed.remarks, "");
  return assumed;
}

std::string assumptions_of(const Job& job, const StepFit& fit) {
  const SimulatedWorkload& workload = job.workload;
  const std::vector<std::string> values = assumed_values(job);
  std::vector<std::string> sentences{fit.layers};
  if (!values.empty()) sentences.push_back("Assumed: " + join(values) + ".");
  std::ranges::move(hardware_remarks(job), std::back_inserter(sentences));
  sentences.push_back(trained_text(workload));
  if (workload.model && workload.model->recorded)
    sentences.push_back(join(workload.model->recorded->assumptions, " "));
  std::erase(sentences, "");
  return join(sentences, " ");
}

}  // namespace mergewise
