// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/simulated/simulated_advice.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/two_rounds.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/ddp_order.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/tools/advice/deferring_advice.hpp"
#include "bench/tools/advice/freezing_advice.hpp"
#include "bench/tools/advice/result_advice.hpp"
#include "bench/tools/advice/simulated/measured_advice.hpp"
#include "bench/tools/advice/simulated/memory_remedy.hpp"
#include "bench/tools/advice/simulated/plain_remedies.hpp"
#include "bench/tools/advice/simulated/reversal.hpp"
#include "bench/tools/advice/simulated/rule_advice.hpp"
#include "bench/tools/advice/simulated/sharded_candidates.hpp"
#include "bench/tools/simulator/assumed_links.hpp"
#include "bench/tools/simulator/assumptions.hpp"
#include "bench/tools/simulator/memory_fit.hpp"
#include "bench/tools/simulator/sharding/peak_memory.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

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

// Returns the compressors that are usually tried too, if the user has limited the advice to others.
std::vector<std::string> add_compressors(const Simulation& simulation, SimulatedSetting& setting,
                                         bool detailed) {
  static const ChoiceConfig kTried[] = {{"none", {}}, {"fp16", {}}, {"bf16", {}}, {"int8", {}}};
  Scenario scenario = setting.scenarios.front();
  const Training training = training_of(simulation, scenario);
  std::vector<std::string> left_out;
  for (const ChoiceConfig& compressor :
       std::span(kTried, training.keeps_rule ? 1 : std::size(kTried))) {
    const auto has_it = [&](const Scenario& known) {
      return known.compressor->id == compressor.id;
    };
    scenario.compressor = &compressor;
    if (std::ranges::any_of(setting.scenarios, has_it) || !has_compressor_costs(scenario)) continue;
    const Loss loss = loss_of(DdpSetting{.compressor = compressor.id});
    if (loss == Loss::kHalf && (compressor.id != training.half_compressor() ||
                                scenario.workload->profile.grad_dtype != DType::kFloat32))
      continue;
    if (simulation.tries_compressors || loss == Loss::kNone) {
      add_scenario(simulation, scenario, detailed || loss == Loss::kNone, setting);
    } else {
      left_out.push_back(compressor.id);
    }
  }
  std::ranges::stable_sort(setting.candidates, {}, &Candidate::loss);
  return left_out;
}

// Checkpoints are tried where memory is short, and left out where the job has them.
void add_other_checkpointing(const Simulation& simulation, const Job& job, bool searches,
                             SimulatedSetting& setting) {
  const std::optional<PeakMemory> memory = setting.candidates[0].peak;
  if (!memory || !job.workload.has_known_blocks() || job.training.keeps_rule ||
      (leaves_headroom(*memory) && !job.workload.profile.checkpointing))
    return;
  SimulatedWorkload other = job.workload;
  other.profile.checkpointing = !other.profile.checkpointing;
  for (Scenario scenario : setting.scenarios) {
    scenario.workload = &other;
    for (Candidate& candidate : candidates_of(simulation, scenario, TimeModel(profile_of(scenario)),
                                              {.search = searches})) {
      if (leaves_headroom(candidate.peak.value()))
        setting.candidates.push_back(std::move(candidate));
    }
  }
  std::ranges::stable_sort(setting.candidates, {}, &Candidate::loss);
}

void add_deferring(SettingAdvice& advice, const Job& job, std::span<const CaseRecord> cases,
                   std::span<const CaseRow> rows, bool detailed) {
  Question& question = advice.question;
  if (!advice.choice.advised || !may_defer(question) ||
      !deferring_pays(question, question.compute_ns.value()))
    return;
  show_predicted_deferring(advice, profile_of(job.scenario()), detailed);
  if (question.candidates.back().defers())
    link_cases(std::span(question.candidates).last(1), cases, rows, question.cases);
}

SettingAdvice advise_on_job(Question question, const Job& job, std::span<const Scenario> scenarios,
                            bool detailed) {
  return job.training.keeps_rule
             ? advise_on_rule(std::move(question), job, detailed)
             : advise_with_sharding(std::move(question), job, scenarios, detailed);
}

// Returns the advice for a changed job, if it has costs. All of its candidates are new.
std::optional<SettingAdvice> advice_for(const Simulation& simulation, const Job& job,
                                        std::span<const Scenario> compressors, bool searches) {
  SimulatedSetting other;
  for (const Scenario& known : compressors) {
    Scenario scenario = job.scenario();
    scenario.compressor = known.compressor;
    add_scenario(simulation, scenario, searches, other);
  }
  if (other.candidates.empty()) return std::nullopt;
  std::ranges::stable_sort(other.candidates, {}, &Candidate::loss);
  add_other_checkpointing(simulation, job, searches, other);
  Question question{.title = "",
                    .candidates = std::move(other.candidates),
                    .baseline = 0,
                    .training = job.training,
                    .sends = job.ranks > 1};
  return advise_on_job(std::move(question), job, other.scenarios, false);
}

// Describes training on one GPU or one node. The whole job has `times` as many.
struct FewerGpus {
  const char* unit;
  int times;
  Nanoseconds step_ns;  // for as many samples as a step of the whole job has
};

// Returns the faster of the two, with its own advised setting, if it beats `to_beat`.
std::optional<FewerGpus> fewer_gpus(const Simulation& simulation, const Job& job,
                                    std::span<const Scenario> scenarios, const Question& asked,
                                    Nanoseconds to_beat) {
  std::optional<FewerGpus> best;
  for (const int ranks : std::set{1, job.network.value().cluster.gpus_per_node}) {
    const int times = job.ranks / ranks;
    if (times < 2 || to_beat <= times * asked.compute_ns.value()) continue;
    Scenario fewer = job.scenario();
    fewer.ranks = ranks;
    std::optional<SettingAdvice> alone;
    try {
      alone = advice_for(simulation, resolve_job(simulation, fewer), scenarios, false);
    } catch (const InputError&) {
      continue;  // Published costs cover only some numbers of ranks.
    }
    if (!alone || !alone->choice.advised) continue;
    const Candidate& advised = alone->question.candidates[*alone->choice.advised];
    const Nanoseconds step = times * advised.step_ns;
    // Fewer shards need more memory, of which unknown activations may leave none.
    const bool shards = update_shards(job.scenario(), advised.setting) > 1 || advised.shards();
    if (step >= to_beat || (shards && (!advised.peak || advised.peak->lower_bound))) continue;
    best = FewerGpus{ranks == 1 ? "GPU" : "node", times, step};
    to_beat = step;
  }
  return best;
}

// Returns a finding if fewer GPUs beat the advised setting. If they beat only the present one, that
// is a note.
std::string compare_with_fewer_gpus(const Simulation& simulation, const Job& job,
                                    std::span<const Scenario> scenarios, SettingAdvice& advice) {
  const Question& asked = advice.question;
  const Nanoseconds advised = asked.candidates[advice.choice.advised.value()].step_ns;
  const Nanoseconds slowest = std::max(advised, asked.candidates[asked.baseline.value()].step_ns);
  const std::optional<FewerGpus> fewer = fewer_gpus(simulation, job, scenarios, asked, slowest);
  if (!fewer) return "";
  const std::string rate =
      asked.samples_per_step > 0 ? " (" + throughput_text(asked, fewer->step_ns) + ")" : "";
  if (advised <= fewer->step_ns) {
    advice.notes.push_back(
        fmt::format("Without the change, {0} {1}s train more slowly than one {1}{2}.", fewer->times,
                    fewer->unit, rate));
    return "";
  }
  const std::string all = fewer->times == 2 ? fmt::format("both {}s", fewer->unit)
                                            : fmt::format("all {} {}s", fewer->times, fewer->unit);
  advice.action.insert(
      0, fmt::format("Train on one {} if you can. The rest is for {}. ", fewer->unit, all));
  return fmt::format("One {} alone{} trains faster than {} with the advised setting.", fewer->unit,
                     rate, all);
}

// The headline has at most two sentences, and the others lead the notes.
void lead_with(std::vector<std::string> findings, SettingAdvice& advice) {
  findings.push_back(advice.headline);
  std::erase(findings, "");
  const auto rest = findings.begin() + std::min<std::ptrdiff_t>(std::ssize(findings), 2);
  advice.headline = join(std::vector(findings.begin(), rest), " ");
  advice.notes.insert(advice.notes.begin(), rest, findings.end());
}

// Says where the advice would change if an assumed link or the assumed arithmetic were another.
void note_reversals(const Simulation& simulation, const Job& job,
                    std::span<const Scenario> scenarios, SettingAdvice& advice) {
  const auto note = [&](const Job& changed, const std::string& condition) {
    const auto other = advice_for(simulation, changed, scenarios, true);
    if (other && reverses(advice, *other))
      advice.notes.push_back(reversal_text(advice, condition, *other));
  };
  for (const AssumedLink& link : job.network->assumed) {
    if (!is_used(link, job.ranks)) continue;
    Job changed = job;
    changed.network.value().cluster = link.cluster;
    note(changed, "On " + link_words(job, link.other));
  }
  // Nobody trains a larger language model in 32 bits.
  constexpr std::int64_t kMostParametersIn32Bits = 1'000'000'000;
  const Model* model = job.workload.model.get();
  Scenario scenario = job.scenario();
  scenario.workload = job.workload.other_arithmetic.get();
  if (scenario.workload == nullptr || job.training.shards ||
      (model->trains_in_bf16 &&
       model->total_parameters() + model->frozen_parameters() > kMostParametersIn32Bits))
    return;
  note(resolve_job(simulation, scenario),
       "With " + job.spelling(JobInput::kArithmetic, scenario.workload->arithmetic));
}

void add_findings(const Simulation& simulation, const Job& job, std::span<const Scenario> scenarios,
                  bool detailed, SettingAdvice& advice) {
  const bool has_unused = job.training.has_unused_parameters;
  const std::string freezing =
      has_unused ? advise_freezing(advice, profile_of(job.scenario())) : "";
  std::string fewer;
  if (job.network && advice.choice.advised) {
    if (detailed) {
      note_reversals(simulation, job, scenarios, advice);
      add_plain_remedies(job, scenarios, advice);
    }
    fewer = compare_with_fewer_gpus(simulation, job, scenarios, advice);
    std::erase(advice.notes, "");
  }
  std::vector<std::string> findings = measured_findings(job, simulation.fit, advice);
  findings.insert(findings.begin(), fewer);
  std::erase(findings, "");
  // In the notes, it would come after a lossy advice.
  findings.insert(findings.begin() + (findings.empty() ? 0 : 1), freezing);
  lead_with(std::move(findings), advice);
}

void note_scaled_costs(const Scenario& scenario, std::span<const CaseRecord> cases,
                       SettingAdvice& advice) {
  const auto scaled = [&](std::size_t i) {
    return cases[i].predicted.within_optimal && cases[i].outcome.flags.has(Flag::kCostsScaled);
  };
  const bool measured =
      scenario.network != nullptr && !scenario.network->cluster.measurements.empty();
  if (measured &&
      (advice.outcome == AdviceOutcome::kCompress || advice.outcome == AdviceOutcome::kShard ||
       std::ranges::any_of(advice.question.cases, scaled))) {
    advice.notes.emplace_back(
        "Costs that the cluster's logs lack are scaled from the nearest ones.");
  }
}

std::string why_untried(const Simulation& simulation, const Scenario& scenario) {
  if (!simulation.tries_compressors) return "";
  if (gpu_of(scenario) != nullptr)
    return "int8 was not tried, since its collectives have no costs here.";
  return simulation.uses_flags ? "To try compression, name your GPU with `--gpu`."
                               : "To try compression, name one GPU in `accelerators`.";
}

}  // namespace

std::vector<Candidate> candidates_of(const Simulation& simulation, const Scenario& scenario,
                                     const TimeModel& model, KnownPlans known) {
  if (!model.has_transfer_cost()) return {};
  Training training = training_of(simulation, scenario);
  if (training.keeps_rule) return rule_candidates(simulation, scenario, model);
  const std::optional<PeakMemory> memory = memory_under_ddp(scenario, model);
  const bool fits = !memory || !memory->exceeds_gpu();
  known.search = known.search && fits;
  if (training.current.rule && resolve_job(simulation, scenario).training.shards)
    training.current.rule.reset();
  const std::string compressor = label_of(*scenario.compressor);
  std::vector<Candidate> candidates;
  try {
    if (!training.current.find_unused || training.current.rule)
      candidates = predicted_candidates(model, compressor, training.current, known);
  } catch (const UnsupportedError&) {
    if (!training.current.rule) throw;
    return {};  // The rule's own case says which cost it lacks.
  }
  if (training.current.find_unused) {
    // The rule sends in ready order, and DDP in its own.
    std::erase_if(candidates, [](const Candidate& candidate) { return !candidate.ddp().rule; });
    const TimeModel ordered(in_ddp_order(profile_of(scenario), true));
    std::ranges::move(
        predicted_candidates(ordered, compressor, {training.current.caps, true}, known),
        std::back_inserter(candidates));
  }
  if (training.rules().finds_unused && training.current.find_unused &&
      !training.has_unused_parameters) {
    // Candidates without find_unused_parameters show what plain PyTorch could save.
    std::ranges::move(predicted_candidates(model, compressor, {training.current.caps}, known),
                      std::back_inserter(candidates));
  }
  for (Candidate& candidate : candidates) {
    candidate.fits = fits;
    candidate.peak = memory;
    candidate.compute_ns = model.accumulating() + model.forward() +
                           model.ready(model.tensor_count() - 1) + model.optimizer() +
                           scenario.workload->profile.update(model.bytes(0, model.tensor_count()));
  }
  return candidates;
}

std::optional<SettingAdvice> simulated_advice(const Simulation& simulation,
                                              SimulatedSetting setting, const Result& result,
                                              bool detailed) {
  const std::span<const CaseRecord> cases = result.cases;
  const std::span<const CaseRow> rows = result.verdict.rows;
  const auto has_time = [&](std::size_t i) { return cases[i].predicted.step_ns.has_value(); };
  if (std::ranges::none_of(setting.cases, has_time)) return std::nullopt;
  const std::vector<std::string> left_out = add_compressors(simulation, setting, detailed);
  if (setting.candidates.empty()) return std::nullopt;
  link_cases(setting.candidates, cases, rows, setting.cases);

  const Scenario& scenario = setting.scenarios.front();
  const Job job = resolve_job(simulation, scenario);
  add_other_checkpointing(simulation, job, detailed, setting);
  const CaseRecord& first = cases[setting.cases.front()];
  Question question{setting_label(as_described(first, job, simulation.fit)) +
                        actual_ratio_text(first, rows[setting.cases.front()]),
                    std::move(setting.cases)};
  if (job.network)
    question.assumptions = assumptions_of(job, simulation.fit) + " " + present_setting_text(job);
  question.candidates = std::move(setting.candidates);
  question.baseline = 0;
  question.training = job.training;
  // Layer times that were scaled to a ratio match no batch size, so there is no throughput.
  if (!first.job.ratio_fit) question.samples_per_step = samples_per_step(first, question.training);
  question.artificial = first.job.ratio_fit && first.job.ratio_fit->is_artificial();
  question.sequence_length = scenario.workload->sequence_length;
  question.compute_ns = question.candidates[0].compute_ns;
  question.sends = scenario.ranks > 1;
  question.untried = why_untried(simulation, scenario);
  question.is_limited = !left_out.empty();

  SettingAdvice advice = advise_on_job(std::move(question), job, setting.scenarios, detailed);
  *advice.job = to_json(job);
  explain_memory(advice, job);
  if (!left_out.empty() && leaves_a_gain(advice)) {
    advice.notes.push_back(
        fmt::format("Only the named compressors were compared: without `--compressor`, the advice "
                    "also tries {}.",
                    join_with_and(left_out)));
  }
  if (const std::string doubt = doubt_of(simulation, *scenario.workload); !doubt.empty())
    advice.doubt = advice.doubt.empty() ? doubt : doubt + " " + advice.doubt;
  respect_measurements(job, simulation.fit, advice);
  add_lossless_buckets(advice);
  add_deferring(advice, job, cases, rows, detailed);
  add_compressed_horovod(advice, simulation, setting.scenarios);
  add_findings(simulation, job, setting.scenarios, detailed, advice);
  note_scaled_costs(scenario, cases, advice);
  if (!detailed) {
    keep_shown_candidates(advice);
    return advice;
  }
  add_timelines(advice, [&](const std::string& compressor) {
    return profile_of(*std::ranges::find(setting.scenarios, compressor, [](const Scenario& known) {
      return label_of(*known.compressor);
    }));
  });
  return advice;
}

}  // namespace mergewise
