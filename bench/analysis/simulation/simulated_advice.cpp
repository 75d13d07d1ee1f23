// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/simulated_advice.hpp"

#include "bench/analysis/advice/result_advice.hpp"
#include "bench/analysis/sharding/peak_memory.hpp"
#include "bench/analysis/simulation/assumed_links.hpp"
#include "bench/analysis/simulation/assumptions.hpp"
#include "bench/analysis/simulation/memory_fit.hpp"
#include "bench/analysis/simulation/memory_remedy.hpp"
#include "bench/analysis/simulation/sharded_candidates.hpp"
#include "bench/core/error.hpp"
#include "bench/cost/two_rounds.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/measure/result/case_labels.hpp"
#include "bench/strategies/ddp.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

// Returns what a communication hook allocates next to DDP. docs/pytorch-limits.md has these
// figures.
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
  const bool nvlink = node_link_of(cluster) == LinkKind::kNvlink;
  const Bytes peers = nvlink ? std::min(scenario.ranks, cluster.gpus_per_node) - 1 : 0;
  const bool in_nodes = is_hierarchical(wire.spec(), cluster, scenario.ranks);
  return peers * kNvlinkBuffersPerPeer + (in_nodes ? gradients + 3 * message / 2 : 2 * message);
}

std::optional<PeakMemory> memory_under_ddp(const Scenario& scenario, const TimeModel& model) {
  const KernelDevice* gpu = gpu_of(scenario);
  if (gpu == nullptr || !gpu->memory_bytes) return std::nullopt;
  PeakMemory memory = ddp_memory(*scenario.workload);
  memory.unsharded_gradients += static_cast<double>(hook_bytes(scenario, model));
  memory.available = gpu->memory_bytes;
  return memory;
}

void add_scenario(const Simulation& simulation, const Scenario& scenario, bool searches,
                  SimulatedSetting& setting) {
  std::ranges::move(
      candidates_of(simulation, scenario, TimeModel(profile_of(scenario)), {.search = searches}),
      std::back_inserter(setting.candidates));
  setting.scenarios.push_back(scenario);
}

void add_compressors(const Simulation& simulation, SimulatedSetting& setting, bool detailed) {
  static const ChoiceConfig kTried[] = {{"none", {}}, {"fp16", {}}, {"bf16", {}}, {"int8", {}}};
  Scenario scenario = setting.scenarios.front();
  const Training training = training_of(simulation, scenario);
  for (const ChoiceConfig& compressor :
       std::span(kTried, simulation.tries_compressors ? std::size(kTried) : 1)) {
    const auto has_it = [&](const Scenario& one) { return one.compressor->id == compressor.id; };
    scenario.compressor = &compressor;
    if (std::ranges::any_of(setting.scenarios, has_it) || !has_compressor_costs(scenario)) continue;
    const Loss loss = loss_of(DdpSetting{.compressor = compressor.id});
    if (loss == Loss::kHalf && (compressor.id != training.half_compressor() ||
                                scenario.workload->profile.grad_dtype != DType::kFloat32))
      continue;
    add_scenario(simulation, scenario, detailed || loss == Loss::kNone, setting);
  }
  std::ranges::stable_sort(setting.candidates, {}, &Candidate::loss);
}

// Returns the advice for the same batch on each GPU of one node, if that has costs.
std::optional<SettingAdvice> advice_for_one_node(const Simulation& simulation,
                                                 const Question& asked,
                                                 std::span<const Scenario> scenarios) {
  const Cluster& cluster = scenarios.front().network->cluster;
  SimulatedSetting node;
  for (Scenario scenario : scenarios) {
    scenario.ranks = cluster.gpus_per_node;
    try {
      add_scenario(simulation, scenario, false, node);
    } catch (const InputError&) {
      return std::nullopt;  // Published costs cover only some numbers of ranks.
    }
  }
  if (node.candidates.empty()) return std::nullopt;
  std::ranges::stable_sort(node.candidates, {}, &Candidate::loss);
  Question question = asked;
  question.candidates = std::move(node.candidates);
  question.baseline = 0;
  question.training.ranks = cluster.gpus_per_node;
  question.sends = cluster.gpus_per_node > 1;
  question.samples_per_step *= static_cast<double>(cluster.gpus_per_node) / asked.training.ranks;
  return advise_with_sharding(std::move(question), node.scenarios, false);
}

// Returns a sentence if all nodes together train more slowly than one of them, or else "".
std::string one_node_note(const Simulation& simulation, const SettingAdvice& advice,
                          std::span<const Scenario> scenarios) {
  const Scenario& scenario = scenarios.front();
  const Question& asked = advice.question;
  if (scenario.network == nullptr || !advice.choice.advised) return "";
  const int nodes = scenario.ranks / scenario.network->cluster.gpus_per_node;
  const Nanoseconds advised = asked.candidates[*advice.choice.advised].step_ns;
  const Nanoseconds slowest = std::max(advised, asked.candidates[asked.baseline.value()].step_ns);
  if (nodes < 2 || slowest <= nodes * asked.compute_ns.value()) return "";
  const std::optional<SettingAdvice> alone = advice_for_one_node(simulation, asked, scenarios);
  if (!alone || !alone->choice.advised) return "";
  const Nanoseconds step = alone->question.candidates[*alone->choice.advised].step_ns;
  if (slowest <= nodes * step) return "";
  return fmt::format(
      "{} {} nodes train more slowly than one node{}.",
      advised > nodes * step ? "These" : "Without the change,", nodes,
      asked.samples_per_step > 0 ? " (" + throughput_text(alone->question, step) + ")" : "");
}

std::string why_untried(const Simulation& simulation, const Scenario& scenario) {
  if (!simulation.tries_compressors) return "";
  if (gpu_of(scenario) != nullptr)
    return "int8 was not tried, since its collectives have no costs here.";
  return simulation.query ? "To try compression, name your GPU with `--gpu`."
                          : "To try compression, name one GPU in `accelerators`.";
}

// Returns the advice for the same job on another cluster. All of its candidates are new.
SettingAdvice advice_on(const Cluster& cluster, const Simulation& simulation, Question question,
                        std::span<const Scenario> scenarios) {
  const SimulatedNetwork network{cluster, 0, scenarios.front().network->kernels};
  SimulatedSetting other;
  for (Scenario scenario : scenarios) {
    scenario.network = &network;
    add_scenario(simulation, scenario, true, other);
  }
  std::ranges::stable_sort(other.candidates, {}, &Candidate::loss);
  question.candidates = std::move(other.candidates);
  return advise_with_sharding(std::move(question), other.scenarios, false);
}

void note_other_links(const Simulation& simulation, const Question& asked,
                      std::span<const Scenario> scenarios, SettingAdvice& advice) {
  const Scenario& scenario = scenarios.front();
  if (scenario.network == nullptr || !advice.choice.advised) return;
  for (const AssumedLink& link : scenario.network->assumed) {
    if (!is_used(link, scenario.ranks)) continue;
    const SettingAdvice other = advice_on(link.cluster, simulation, asked, scenarios);
    if (reverses(advice, other))
      advice.notes.push_back(reversal_text(simulation, advice, link.other, other));
  }
}

}  // namespace

Training training_of(const Simulation& simulation, const Scenario& scenario) {
  const Profile& profile = scenario.workload->profile;
  Training training{.named_framework = simulation.framework,
                    .ranks = scenario.ranks,
                    .micro_batches = profile.accumulation,
                    .has_loss_scale = profile.param_dtype == DType::kFloat16};
  std::vector<Options> options;
  bool names_find_unused = false;
  for (const ChoiceConfig& strategy : *scenario.strategies) {
    if (strategy.id != kDdpBaseline) continue;
    options.push_back(Ddp().recorded(strategy.options));
    names_find_unused = names_find_unused || strategy.options.contains(kFindUnused);
  }
  const FrameworkRules& rules = training.rules();
  training.current = current_setting(options, rules);
  if (!names_find_unused) training.current.find_unused = rules.finds_unused;
  if (!rules.takes_any_caps && training.current.caps.size() > 1) {
    throw InputError(
        fmt::format("--framework: {} takes a single cap, but your setting of `ddp` has a list: "
                    "give it as bucket_cap_mb",
                    rules.name));
  }
  return training;
}

std::vector<Candidate> candidates_of(const Simulation& simulation, const Scenario& scenario,
                                     const TimeModel& model, KnownPlans known) {
  if (!model.has_transfer_cost()) return {};
  const std::optional<PeakMemory> memory = memory_under_ddp(scenario, model);
  const bool fits = !memory || !memory->exceeds_gpu();
  known.search = known.search && fits;
  const Training training = training_of(simulation, scenario);
  const std::string compressor = label_of(*scenario.compressor);
  std::vector<Candidate> candidates =
      predicted_candidates(model, compressor, training.current, known);
  if (training.rules().finds_unused && training.current.find_unused) {
    // These show what plain PyTorch could save.
    std::ranges::move(predicted_candidates(model, compressor, {training.current.caps}, known),
                      std::back_inserter(candidates));
  }
  for (Candidate& one : candidates) {
    one.fits = fits;
    one.peak = memory;
  }
  return candidates;
}

std::optional<SettingAdvice> simulated_advice(const Simulation& simulation,
                                              SimulatedSetting setting,
                                              std::span<const CaseRecord> cases, bool detailed) {
  const auto has_time = [&](std::size_t i) { return cases[i].predicted_ns.has_value(); };
  if (std::ranges::none_of(setting.cases, has_time)) return std::nullopt;
  add_compressors(simulation, setting, detailed);
  if (setting.candidates.empty()) return std::nullopt;
  link_cases(setting.candidates, cases, setting.cases);

  const Scenario& scenario = setting.scenarios.front();
  const CaseRecord& first = cases[setting.cases.front()];
  Question question{setting_label(first), std::move(setting.cases)};
  if (scenario.network != nullptr) {
    question.assumptions =
        assumptions_of(simulation, *scenario.workload, *scenario.network, scenario.ranks);
  }
  question.candidates = std::move(setting.candidates);
  question.baseline = 0;
  question.training = training_of(simulation, scenario);
  question.samples_per_step = samples_per_step(first, question.training);
  question.sequence_length = scenario.workload->sequence_length;
  const Profile& profile = scenario.workload->profile;
  Bytes gradients = 0;
  for (const ProfileTensor& tensor : profile.tensors) gradients += tensor.bytes;
  question.compute_ns = first.compute_alone_ns.value() + profile.update(gradients);
  question.sends = scenario.ranks > 1;
  question.untried = why_untried(simulation, scenario);

  SettingAdvice advice = advise_with_sharding(question, setting.scenarios, detailed);
  explain_memory(advice, scenario, simulation.query);
  advice.doubt = doubt_of(simulation, *scenario.workload);
  if (detailed) note_other_links(simulation, question, setting.scenarios, advice);
  if (std::string note = one_node_note(simulation, advice, setting.scenarios); !note.empty())
    advice.notes.push_back(std::move(note));
  const auto scaled = [&](std::size_t i) {
    return cases[i].within_optimal && std::ranges::count(cases[i].flags, "costs_scaled") > 0;
  };
  const bool measured =
      scenario.network != nullptr && !scenario.network->cluster.measurements.empty();
  if (measured &&
      (advice.outcome == AdviceOutcome::kCompress || advice.outcome == AdviceOutcome::kShard ||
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
