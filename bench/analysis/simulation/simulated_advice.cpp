// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/simulated_advice.hpp"

#include "bench/analysis/advice/result_advice.hpp"
#include "bench/analysis/sharding/peak_memory.hpp"
#include "bench/analysis/simulation/assumptions.hpp"
#include "bench/analysis/simulation/memory_fit.hpp"
#include "bench/analysis/simulation/sharded_candidates.hpp"
#include "bench/cost/two_rounds.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/measure/result/case_labels.hpp"
#include "bench/strategies/ddp.hpp"

#include <algorithm>

namespace mergewise {
namespace {

DdpSetting setting_of_user(const Scenario& scenario) {
  std::vector<Options> options;
  for (const ChoiceConfig& strategy : *scenario.strategies) {
    if (strategy.id == kDdpBaseline) options.push_back(Ddp().recorded(strategy.options));
  }
  return current_setting(options);
}

// Returns what a communication hook allocates next to DDP. docs/pytorch.md has these figures.
Bytes hook_bytes(const Scenario& scenario, const TimeModel& model) {
  constexpr Bytes kNvlinkBuffersPerPeer = 32 * (Bytes{12} << 20);
  const WireFormat& wire = model.wire();
  if (wire.dense()) return 0;
  const Bytes gradients = model.bytes(0, model.tensor_count());
  const Bytes message = model.wire_bytes(0, model.tensor_count());
  if (wire.compressor() == "fp16" || wire.compressor() == "bf16") return message;
  if (wire.spec().bits == 0) return message + 4 * (gradients / wire.element_bytes());
  if (scenario.network == nullptr) return 2 * message;
  const Cluster& cluster = scenario.network->cluster;
  const bool nvlink = cluster.node && 8 / cluster.node->beta_ns_per_byte > kFastestPcieGbps;
  const Bytes peers = nvlink ? std::min(scenario.ranks, cluster.gpus_per_node) - 1 : 0;
  const bool in_nodes = is_hierarchical(wire.spec(), cluster, scenario.ranks);
  return peers * kNvlinkBuffersPerPeer + (in_nodes ? gradients + 3 * message / 2 : 2 * message);
}

std::optional<PeakMemory> memory_under_ddp(const Scenario& scenario, const TimeModel& model) {
  const KernelDevice* gpu = gpu_of(scenario);
  if (gpu == nullptr || !gpu->memory_bytes) return std::nullopt;
  PeakMemory memory =
      ddp_memory(scenario.workload->profile, activations_of(*scenario.workload, true));
  memory.unsharded_gradients += static_cast<double>(hook_bytes(scenario, model));
  memory.available = gpu->memory_bytes;
  return memory;
}

void add_compressors(SimulatedSetting& setting, bool lossy, bool detailed) {
  static const ChoiceConfig kTried[] = {{"none", {}}, {"fp16", {}}, {"int8", {}}, {"int4", {}}};
  for (const ChoiceConfig& compressor : std::span(kTried, lossy ? std::size(kTried) : 1)) {
    const auto has_it = [&](const Scenario& one) { return one.compressor->id == compressor.id; };
    Scenario scenario = setting.scenarios.front();
    scenario.compressor = &compressor;
    if (std::ranges::any_of(setting.scenarios, has_it) || !has_compressor_costs(scenario)) continue;
    if (compressor.id == "fp16" && scenario.workload->profile.grad_dtype != DType::kFloat32)
      continue;
    const KnownPlans known{.search = detailed || compressor.id == "none"};
    std::ranges::move(candidates_of(scenario, TimeModel(profile_of(scenario)), known),
                      std::back_inserter(setting.candidates));
    setting.scenarios.push_back(scenario);
  }
  std::ranges::stable_sort(setting.candidates, {}, [](const Candidate& one) {
    return std::ranges::find(kTried, one.compressor_id(), &ChoiceConfig::id);
  });
}

std::string why_untried(const Simulation& simulation, const Scenario& scenario) {
  if (!simulation.tries_compressors) return "";
  if (gpu_of(scenario) != nullptr)
    return "int8 was not tried, since its collectives have no costs here.";
  return simulation.query ? "To try compression, name your GPU with `--gpu`."
                          : "To try compression, name one GPU in `accelerators`.";
}

}  // namespace

std::vector<Candidate> candidates_of(const Scenario& scenario, const TimeModel& model,
                                     KnownPlans known) {
  if (!model.has_transfer_cost()) return {};
  const std::optional<PeakMemory> memory = memory_under_ddp(scenario, model);
  const bool fits = !memory || !memory->exceeds_gpu();
  known.search = known.search && fits;
  std::vector<Candidate> candidates = predicted_candidates(
      model, label_of(*scenario.compressor), setting_of_user(scenario), std::move(known));
  for (Candidate& one : candidates) {
    one.fits = fits;
    one.memory = memory;
  }
  return candidates;
}

std::optional<SettingAdvice> simulated_advice(const Simulation& simulation,
                                              SimulatedSetting setting,
                                              std::span<const CaseRecord> cases, bool detailed) {
  const auto has_time = [&](std::size_t i) { return cases[i].predicted_ns.has_value(); };
  if (std::ranges::none_of(setting.cases, has_time)) return std::nullopt;
  add_compressors(setting, simulation.tries_compressors, detailed);
  if (setting.candidates.empty()) return std::nullopt;
  link_cases(setting.candidates, cases, setting.cases);

  const Scenario& scenario = setting.scenarios.front();
  const CaseRecord& first = cases[setting.cases.front()];
  Question question{setting_label(first), std::move(setting.cases)};
  if (simulation.query) {
    question.assumptions = assumptions_of(*simulation.query, *scenario.workload,
                                          scenario.network->cluster, scenario.ranks);
  }
  question.candidates = std::move(setting.candidates);
  question.baseline = 0;
  question.current = setting_of_user(scenario);
  const Profile& profile = scenario.workload->profile;
  Bytes gradients = 0;
  for (const ProfileTensor& tensor : profile.tensors) gradients += tensor.bytes;
  question.compute_ns = first.compute_alone_ns.value() + profile.update(gradients);
  question.sends = scenario.ranks > 1;
  question.untried = why_untried(simulation, scenario);

  SettingAdvice advice = advise_with_sharding(std::move(question), setting.scenarios, detailed);
  const auto scaled = [&](std::size_t i) {
    return cases[i].within_optimal && std::ranges::count(cases[i].flags, "costs_scaled") > 0;
  };
  const bool measured =
      scenario.network != nullptr && !scenario.network->cluster.measurements.empty();
  if (measured && (advice.outcome == "compress" || advice.outcome == "shard" ||
                   std::ranges::any_of(advice.question.cases, scaled))) {
    advice.notes.emplace_back(
        "Costs that the cluster's logs lack are scaled from the nearest ones.");
  }
  if (!detailed) {
    keep_shown_candidates(advice);
    return advice;
  }
  add_timelines(advice, [&](const std::string& compressor) {
    return profile_of(*std::ranges::find(setting.scenarios, compressor, [](const Scenario& one) {
      return label_of(*one.compressor);
    }));
  });
  return advice;
}

}  // namespace mergewise
