// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/simulated/sharded_candidates.hpp"

#include "bench/core/error.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/text.hpp"
#include "bench/plan/messages.hpp"
#include "bench/settings/step_text.hpp"
#include "bench/stats/comparison.hpp"
#include "bench/strategies/fsdp.hpp"
#include "bench/tools/advice/sharding/checkpointing_code.hpp"
#include "bench/tools/advice/sharding/sharded_advice.hpp"
#include "bench/tools/advice/sharding/switches.hpp"
#include "bench/tools/simulator/memory_fit.hpp"
#include "bench/tools/simulator/sharding/peak_memory.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

namespace mergewise {
namespace {

class ShardingSearch {
 public:
  // A job that `must_shard` gets its framework's reduction even if the user allows no compressor.
  ShardingSearch(std::span<const Scenario> scenarios, Training training, bool must_shard)
      : scenario_(scenarios.front()),
        workload_(*scenario_.workload),
        training_(std::move(training)) {
    tried_ = {.accumulates = workload_.profile.accumulation > 1,
              .checkpointing = workload_.has_known_blocks(),
              .half_reduction = must_shard && training_.rules().shards_with_accelerate};
    const std::optional<Activations> activations = activations_of(workload_, false);
    std::set<int> meshes;
    for (int shard_ranks = 1; shard_ranks <= scenario_.ranks; ++shard_ranks) {
      if (scenario_.ranks % shard_ranks != 0) continue;
      memory_.try_emplace(shard_ranks, workload_.profile, activations, shard_ranks,
                          workload_.memory.sharded_weights());
      if (shard_ranks < scenario_.ranks) meshes.insert(shard_ranks);
    }
    for (Scenario scenario : scenarios) {
      // The lines to paste give a compressor no options.
      const ChoiceConfig compressor{scenario.compressor->id, {}};
      scenario.compressor = &compressor;
      if (compressor.id == "fp16" || compressor.id == "bf16") tried_.half_reduction = true;
      const bool quantizes = compressor.id == "int8" || compressor.id == "int4";
      if (compressor.id == "none" || (quantizes && has_compressor_costs(scenario))) {
        models_.try_emplace(compressor.id, profile_of(scenario, meshes));
      }
    }
  }

  // Returns first what the user has, if that is FSDP. Returns nothing if the cluster lacks the
  // costs of FSDP.
  [[nodiscard]] std::vector<Candidate> candidates(const Setting& present) const {
    const TimeModel& dense = models_.at("none");
    if (!dense.has_cost(Collective::kAllGather) || !dense.has_cost(Collective::kReduceScatter))
      return {};
    const auto* own = std::get_if<FsdpSetting>(&present);
    const DType param_dtype =
        own != nullptr ? own->sharding.param_dtype : dense.param_dtype().value();
    std::vector<Candidate> all;
    if (own != nullptr) all.push_back(evaluate(own->sharding));
    for (const char* compressor : {"none", "int8", "int4"}) {
      for (auto mesh = memory_.rbegin(); mesh != memory_.rend(); ++mesh) {
        const Sharding plain{
            .param_dtype = param_dtype,
            .reduce_dtype = dense.grad_dtype(),
            .shard_ranks = mesh->first,
            .replicas = scenario_.ranks / mesh->first,
            .checkpointing = !tried_.checkpointing && training_.current.checkpointing,
            .compressor = compressor};
        if (!has_costs(plain)) continue;
        for (const Sharding& sharding : all_switches(plain, tried_)) {
          if (own == nullptr || sharding != own->sharding) all.push_back(evaluate(sharding));
        }
      }
    }
    return all;
  }

  void add_timelines(SettingAdvice& advice) const {
    for (const auto index :
         {advice.question.baseline, advice.choice.lossless, advice.choice.advised}) {
      if (!index) continue;
      Candidate& candidate = advice.question.candidates[*index];
      if (!candidate.shards()) continue;
      const TimeModel& model = models_.at(candidate.sharding().compressor);
      const MergePlan plan = fsdp_plan(model, candidate.sharding());
      candidate.ends = plan.ends();
      candidate.timeline = predict(model, plan);
    }
  }

 private:
  [[nodiscard]] bool has_costs(const Sharding& sharding) const {
    const bool dense = sharding.compressor == "none";
    if (sharding.replicas == 1 || !models_.contains(sharding.compressor)) return dense;
    const MeshCosts* mesh = models_.at(sharding.compressor).mesh(sharding.shard_ranks);
    return mesh != nullptr && (dense || mesh->quantized.contains(sharding.compressor));
  }

  [[nodiscard]] Candidate evaluate(const Sharding& sharding) const {
    const TimeModel& model = models_.at(sharding.compressor);
    const MergePlan plan = fsdp_plan(model, sharding);
    FsdpStep step = predict_fsdp(model, plan, false);
    Candidate candidate{FsdpSetting{sharding, model.grad_dtype()}, step.timeline.iteration_ns};
    candidate.compute_ns = step.timeline.compute_ns;
    candidate.traffic = std::move(step.traffic);
    candidate.buckets = bucket_count(plan);
    PeakMemory& memory = candidate.peak.emplace(
        sharding.unit_bytes > 0 ? fsdp_memory(workload_, sharding)
                                : memory_.at(sharding.shard_ranks).peak(sharding));
    memory.available = gpu_of(scenario_)->memory_bytes;
    candidate.fits = leaves_headroom(memory);
    return candidate;
  }

  const Scenario& scenario_;
  const SimulatedWorkload& workload_;
  Training training_;
  SwitchesToTry tried_;
  std::map<std::string, TimeModel> models_;  // by compressor
  std::map<int, FsdpMemory> memory_;         // by shard ranks
};

bool can_be_advised(const Candidate& candidate, const Training& training) {
  return can_set(candidate.setting, training) &&
         hazard_of(candidate.setting, training) == Hazard::kNone;
}

// Keeps the first candidate, the framework's default, and those that no other of their kind equals
// or beats in time, memory and simplicity at once. The others can never be chosen.
std::vector<Candidate> without_dominated(const std::vector<Candidate>& all,
                                         const Training& training) {
  const auto kind_of = [&](const Candidate& candidate) {
    return std::tuple(candidate.compressor(), can_set(candidate.setting, training),
                      hazard_of(candidate.setting, training));
  };
  std::vector<Candidate> kept;
  for (const Candidate& candidate : all) {
    const Complexity own = complexity_of(candidate.setting, training);
    const auto dominates = [&](const Candidate& other) {
      if (other.step_ns > candidate.step_ns) return false;
      const double saved = candidate.peak.value().needed() - other.peak.value().needed();
      if (saved < 0) return false;
      const Complexity theirs = complexity_of(other.setting, training);
      const bool differs = saved > 0 || other.step_ns < candidate.step_ns || theirs < own;
      return theirs <= own && (differs || &other < &candidate) &&
             kind_of(other) == kind_of(candidate);
    };
    if (kept.empty() || is_default(candidate.setting, training) ||
        std::ranges::none_of(all, dominates))
      kept.push_back(candidate);
  }
  return kept;
}

// Returns the fraction that a sharded setting saves against the best DDP that loses no more.
double gain_over_ddp(const Candidate& sharded, std::span<const Candidate> ddp,
                     const Training& training) {
  double gain = 1;
  for (const Candidate& candidate : ddp) {
    if (candidate.fits && candidate.loss() <= sharded.loss() && can_be_advised(candidate, training))
      gain = std::min(gain, saving(sharded.step_ns, candidate.step_ns));
  }
  return gain;
}

// Leaving DDP changes the training loop and its numerics, so it must save as much as a lossy
// setting. Returns a sentence on a smaller gain, or "".
std::string add_rivals_of_ddp(Question& question, const std::vector<Candidate>& sharded) {
  const std::vector<Candidate> ddp = question.candidates;
  double largest = 0;
  for (const Candidate& candidate : sharded) {
    if (!candidate.fits || candidate.loss() > Loss::kInt8) continue;
    const double gain = gain_over_ddp(candidate, ddp, question.training);
    if (gain >= kMinLossyGain) question.candidates.push_back(candidate);
    if (can_be_advised(candidate, question.training)) largest = std::max(largest, gain);
  }
  if (largest >= kMinLossyGain || largest <= kMinDifference) return "";
  return fmt::format("FSDP would gain only {}.", percent_text(largest));
}

// FSDP's faster settings spend memory, of which unknown activations may leave none.
void keep_default_if_it_fits(std::vector<Candidate>& sharded, const Training& training) {
  const auto usual = std::ranges::find_if(sharded, [&](const Candidate& candidate) {
    return candidate.fits && is_default(candidate.setting, training);
  });
  if (usual != sharded.end()) sharded = {Candidate(*usual)};
}

// The lines for DDP's buckets and hooks follow those that leave FSDP or change the checkpoints.
SettingAdvice advise_on_ddp(Question question, const SimulatedWorkload& workload) {
  SettingAdvice advice = advise(std::move(question));
  if (!advice.choice.advised) return advice;
  const Training& training = advice.question.training;
  const Candidate& advised = advice.question.candidates[*advice.choice.advised];
  std::string code =
      training.shards ? "# Remove your setup of FSDP, and compute under autocast.\n" : "";
  if (advised.checkpoints() != training.current.checkpointing) {
    code += advised.checkpoints()
                ? checkpointing_code(workload.profile, workload.is_of_transformers())
                : "# Remove your checkpointing of activations.\n";
  }
  if (!code.empty() && advice.code.empty()) code.pop_back();
  advice.code.insert(0, code);
  if (advised.peak && !leaves_headroom(*advised.peak)) {
    advice.notes.push_back(fmt::format(
        "DDP needs {}{}, which leaves less than 10 % of the memory free.",
        advised.peak->lower_bound ? "at least " : "", gib_text(advised.peak->needed())));
  }
  return advice;
}

ShardedModel sharded_model(const SimulatedWorkload& workload) {
  const Model* model = workload.model.get();
  return {workload.profile, model != nullptr ? model->architecture : "",
          model != nullptr && model->frozen_parameters() > 0, workload.memory.sharded_weights(),
          model != nullptr && model->recorded && model->recorded->adapts_tied_weight};
}

// Every switch of FSDP trades memory for time, so none can be advised without the GPU.
SettingAdvice without_a_gpu(Question question, const Job& job) {
  question.candidates = {{job.present, step_of(job.scenario(), job.present).iteration_ns}};
  SettingAdvice advice{std::move(question)};
  write_table(advice, {0});
  advice.headline = fmt::format("With {}, the step is predicted to take {}.",
                                setting_subject(job.present, job.training),
                                step_text(advice.question.candidates[0].step_ns, true));
  advice.action = "To compare other settings, name your GPU and its memory.";
  return advice;
}

bool is_roomy(const Candidate& candidate) { return leaves_headroom(candidate.peak.value()); }

}  // namespace

SettingAdvice advise_with_sharding(Question question, const Job& job,
                                   std::span<const Scenario> scenarios, bool detailed) {
  const SimulatedWorkload& workload = job.workload;
  const Training& training = job.training;
  std::vector<Candidate>& all = question.candidates;
  const std::optional<PeakMemory> ddp = all[0].peak;
  if (!ddp && training.shards) return without_a_gpu(std::move(question), job);
  if (!ddp || !job.network) return advise(std::move(question));
  // If DDP fits, FSDP competes only for a job that nearly fills the GPU, or for a language model
  // that computes in 16 bits. The search never varies the units or the prefetch depth.
  const bool must_shard = training.shards || !leaves_headroom(*ddp);
  const bool may_gain = must_shard || (workload.is_language_model() && question.sends &&
                                       workload.profile.param_dtype != DType::kFloat32);
  std::optional<ShardingSearch> search;
  std::vector<Candidate> sharded;
  if (training.shards || ddp->exceeds_gpu() || (workload.has_known_blocks() && may_gain))
    sharded = without_dominated(
        search.emplace(scenarios, training, must_shard).candidates(job.present), training);
  // DDP with little spare memory is still advised if no other setting fits.
  if (training.shards || std::ranges::any_of(all, is_roomy) ||
      choose(sharded, std::nullopt, training).advised) {
    for (Candidate& candidate : all) candidate.fits = is_roomy(candidate);
  }
  Candidate& present = training.shards ? sharded.at(0) : all[0];
  if (training.is_running) present.fits = !present.peak.value().exceeds_gpu();
  std::string small_gain;
  if (!training.shards) {
    if (ddp->lower_bound) keep_default_if_it_fits(sharded, training);
    small_gain = add_rivals_of_ddp(question, sharded);
    // The answer then says what the smallest setting needs.
    if (std::ranges::none_of(all, &Candidate::fits)) all.append_range(sharded);
  } else {
    // With unknown activations, DDP may only seem to fit.
    std::erase_if(all, [&](const Candidate& candidate) {
      return !candidate.fits || (ddp->lower_bound && present.fits);
    });
    // A job that must change anyway stays with DDP unless FSDP gains much.
    if (!present.fits && !all.empty()) {
      small_gain = add_rivals_of_ddp(question, sharded);
      sharded.resize(1);
    }
    all.insert_range(all.begin(), sharded);
  }
  const bool gathers_fp32 = !workload.model && must_shard && !sharded.empty() &&
                            sharded[0].sharding().param_dtype == DType::kFloat32;
  const auto advised = choose(all, question.baseline, training).advised;
  SettingAdvice advice =
      (advised ? all[*advised].shards() : std::ranges::any_of(all, &Candidate::shards))
          ? sharded_advice(std::move(question), *ddp, sharded_model(workload))
          : advise_on_ddp(std::move(question), workload);
  if (!small_gain.empty()) advice.notes.push_back(small_gain);
  if (gathers_fp32) {
    advice.notes.emplace_back(
        "The file names no arithmetic, so this gathers fp32. A config can set `{fsdp: "
        "{param_dtype: bf16}}`.");
  }
  if (detailed && search) search->add_timelines(advice);
  return advice;
}

}  // namespace mergewise
