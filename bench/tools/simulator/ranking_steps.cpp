// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/ranking_steps.hpp"

#include "bench/result/memory_flags.hpp"
#include "bench/tools/simulator/assumptions.hpp"
#include "bench/tools/simulator/job.hpp"
#include "bench/verdict/baseline.hpp"

#include <algorithm>
#include <tuple>

namespace mergewise {
namespace {

// The smaller one is safer. A plan that does not fit is of no use, however fast it is.
std::tuple<bool, double> risk_of(const CaseRecord& record, const StepPair& baseline) {
  const StepPair own = steps_of(record);
  return {exceeds_memory(record), std::max(own.predicted_ns / baseline.predicted_ns,
                                           own.without_slowdown_ns / baseline.without_slowdown_ns)};
}

// Returns a case that was planned without the slowdown as a case of the model that has it, like
// `slowed`. Its memory, bytes and flags follow from the plan alone.
CaseRecord under_slowdown(CaseRecord record, const CaseRecord& slowed, const TimeModel& model) {
  record.predicted.without_slowdown_ns = record.predicted.step_ns;
  record.predicted.set_timeline(predict(model, record.planned.plan));
  if (slowed.predicted.spans.empty()) record.predicted.spans = std::vector<Span>();
  record.predicted.optimal_ns = slowed.predicted.optimal_ns;
  record.predicted.optimal_ends = slowed.predicted.optimal_ends;
  record.predicted.bound_ns = slowed.predicted.bound_ns;
  return record;
}

std::optional<HookStep> hook_step(const Simulation& simulation, const Scenario& scenario) {
  const Profile& profile = scenario.workload->profile;
  const ChoiceConfig hook{training_of(simulation, scenario).half_compressor(), {}};
  const UnslowedScenario without_slowdown(scenario);
  Scenario unslowed = without_slowdown.scenario();
  unslowed.compressor = &hook;
  if (profile.grad_dtype != DType::kFloat32 || !has_compressor_costs(unslowed) ||
      !profile_of(unslowed).all_reduce)
    return std::nullopt;
  const DdpSetting usual{.find_unused = profile.find_unused_parameters,
                         .checkpointing = profile.checkpointing};
  const auto steps_with = [&](const ChoiceConfig& compressor) {
    return StepPair{.predicted_ns = step_of(scenario, usual, compressor).iteration_ns,
                    .without_slowdown_ns = step_of(unslowed, usual, compressor).iteration_ns};
  };
  HookStep step{.compressor = hook.id, .steps = steps_with(hook)};
  if (scenario.compressor->id != "none") step.uncompressed = steps_with({"none", {}});
  return step;
}

}  // namespace

UnslowedScenario::UnslowedScenario(const Scenario& slowed)
    : network_(*slowed.network), scenario_(slowed) {
  network_.network_slowdown = 0;
  network_.node_slowdown = 0;
  scenario_.network = &network_;
}

void keep_safer_plans(std::span<CaseRecord> records, std::span<const CaseRecord> unslowed,
                      const Scenario& scenario) {
  const auto is_planned = [](const CaseRecord& record) {
    return record.predicted.step_ns.has_value();
  };
  if (std::ranges::none_of(records, is_planned)) return;
  const TimeModel slowed_model(profile_of(scenario));
  const TimeModel unslowed_model(profile_of(UnslowedScenario(scenario).scenario()));
  std::vector<std::size_t> with_two_plans;
  std::optional<StepPair> baseline;
  for (std::size_t i = 0; i < records.size(); ++i) {
    CaseRecord& record = records[i];
    if (!is_planned(record)) continue;
    // DDP's buckets may be ranges of another order of the tensors than the models here have, but
    // they never depend on times.
    const bool has_one_plan = record.planned.plan == unslowed[i].planned.plan;
    record.predicted.without_slowdown_ns =
        has_one_plan ? unslowed[i].predicted.step_ns
                     : predict_iteration(unslowed_model, record.planned.plan);
    if (!has_one_plan && is_planned(unslowed[i])) with_two_plans.push_back(i);
    if (!baseline && is_default_ddp(record.choice)) baseline = steps_of(record);
  }
  for (const std::size_t i : with_two_plans) {
    CaseRecord other = under_slowdown(unslowed[i], records[i], slowed_model);
    const StepPair against = baseline.value_or(steps_of(records[i]));
    if (risk_of(other, against) < risk_of(records[i], against)) records[i] = std::move(other);
  }
}

void complete_baseline(std::span<CaseRecord> records, const Simulation& simulation,
                       const Scenario& scenario) {
  for (CaseRecord& record : records) {
    if (!record.predicted.step_ns || !is_default_ddp(record.choice)) continue;
    record.predicted.with_hook = hook_step(simulation, scenario);
    record.predicted.assumed = open_assumptions(resolve_job(simulation, scenario), simulation);
  }
}

void flag_unequal_cases(std::span<CaseRecord> records, const Simulation& simulation,
                        const Scenario& scenario) {
  const SimulatedWorkload& workload = *scenario.workload;
  const Profile& profile = workload.profile;
  // Without a config, such an option states what the user runs. A profile may not know its
  // arithmetic.
  const bool compares = simulation.ranks_clusters || (!simulation.uses_flags && workload.model);
  if (!compares || scenario.network == nullptr) return;
  const bool computes_in_fp32 = profile.param_dtype.value_or(DType::kFloat32) == DType::kFloat32;
  for (CaseRecord& record : records) {
    if (computes_in_fp32 && gathers_16_bit_weights(record))
      record.outcome.flags.add(Flag::kNeedsMixedPrecision);
    const bool is_ranked_fsdp = simulation.ranks_clusters && record.planned.plan.sharding;
    if (!is_ranked_fsdp) continue;
    const Sharding& sharding = *record.planned.plan.sharding;
    if (size_of(sharding.reduce_dtype) < size_of(record.job.grad_dtype))
      record.outcome.flags.add(Flag::kRoundsGradients);
    if (profile.accumulation > 1 && sharding.gradient_sync != GradientSync::kLast)
      record.outcome.flags.add(Flag::kSendsEachMicroBatch);
  }
}

}  // namespace mergewise
