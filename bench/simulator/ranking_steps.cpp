// SPDX-License-Identifier: Apache-2.0
#include "bench/simulator/ranking_steps.hpp"

#include "bench/result/memory_flags.hpp"
#include "bench/simulator/job.hpp"
#include "bench/verdict/baseline.hpp"

namespace mergewise {

SimulatedNetwork without_slowdown(SimulatedNetwork network) {
  network.network_slowdown = 0;
  network.node_slowdown = 0;
  return network;
}

void add_hook_steps(std::span<CaseRecord> records, const Simulation& simulation,
                    const Scenario& scenario) {
  const Profile& profile = scenario.workload->profile;
  const ChoiceConfig hook{training_of(simulation, scenario).half_compressor(), {}};
  const SimulatedNetwork network = without_slowdown(*scenario.network);
  Scenario unslowed = scenario;
  unslowed.network = &network;
  unslowed.compressor = &hook;
  if (profile.grad_dtype != DType::kFloat32 || !has_compressor_costs(unslowed)) return;
  const DdpSetting usual{.find_unused = profile.find_unused_parameters,
                         .checkpointing = profile.checkpointing};
  for (CaseRecord& record : records) {
    if (!record.predicted_ns || !is_default_ddp(record) || !profile_of(unslowed).all_reduce)
      continue;
    record.with_hook = HookStep{hook.id, step_of(scenario, usual, hook).iteration_ns,
                                step_of(unslowed, usual, hook).iteration_ns};
  }
}

void flag_missing_mixed_precision(std::span<CaseRecord> records, const Simulation& simulation,
                                  const Scenario& scenario) {
  const SimulatedWorkload& workload = *scenario.workload;
  // Without a config, such an option states what the user runs. A profile may not know its
  // arithmetic.
  const bool compares = simulation.ranks_clusters || (!simulation.uses_flags && workload.model);
  if (!compares || scenario.network == nullptr ||
      workload.profile.param_dtype.value_or(DType::kFloat32) != DType::kFloat32)
    return;
  for (CaseRecord& record : records) {
    if (gathers_16_bit_weights(record)) record.flags.emplace_back(kNeedsMixedPrecision);
  }
}

}  // namespace mergewise
