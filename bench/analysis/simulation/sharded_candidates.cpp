// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/sharded_candidates.hpp"

#include "bench/analysis/sharding/peak_memory.hpp"
#include "bench/analysis/sharding/sharded_advice.hpp"
#include "bench/analysis/sharding/switches.hpp"
#include "bench/analysis/simulation/memory_fit.hpp"
#include "bench/analysis/simulation/memory_remedy.hpp"
#include "bench/core/quantity.hpp"
#include "bench/stats/comparison.hpp"
#include "bench/strategies/fsdp.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

namespace mergewise {
namespace {

class ShardingSearch {
 public:
  explicit ShardingSearch(std::span<const Scenario> scenarios)
      : scenario_(scenarios.front()), workload_(*scenario_.workload) {
    tried_ = {.accumulates = workload_.profile.accumulation > 1,
              .checkpointing = workload_.is_language_model()};
    const std::optional<Activations> activations = activations_of(workload_, false);
    std::set<int> meshes;
    for (int shard_ranks = 1; shard_ranks <= scenario_.ranks; ++shard_ranks) {
      if (scenario_.ranks % shard_ranks != 0) continue;
      memory_.try_emplace(shard_ranks, workload_.profile, activations, shard_ranks);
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

  // Returns what the user has first, or nothing if the cluster lacks the costs of FSDP.
  [[nodiscard]] std::vector<Candidate> candidates() const {
    const TimeModel& dense = models_.at("none");
    if (!dense.has_cost(Collective::kAllGather) || !dense.has_cost(Collective::kReduceScatter))
      return {};
    const Sharding current = sharding_of_user(dense);
    std::vector<Candidate> all{evaluate(current)};
    for (const char* compressor : {"none", "int8", "int4"}) {
      for (auto mesh = memory_.rbegin(); mesh != memory_.rend(); ++mesh) {
        const Sharding plain{.param_dtype = current.param_dtype,
                             .reduce_dtype = dense.grad_dtype(),
                             .shard_ranks = mesh->first,
                             .replicas = scenario_.ranks / mesh->first,
                             .compressor = compressor};
        if (!has_costs(plain)) continue;
        for (const Sharding& sharding : all_switches(plain, tried_)) {
          if (sharding != current) all.push_back(evaluate(sharding));
        }
      }
    }
    return all;
  }

  void add_timelines(SettingAdvice& advice) const {
    for (const auto index :
         {advice.question.baseline, advice.choice.lossless, advice.choice.advised}) {
      if (!index) continue;
      Candidate& one = advice.question.candidates[*index];
      if (!one.sharding) continue;
      const TimeModel& model = models_.at(one.sharding->compressor);
      one.ends = model.block_ends();
      one.timeline = predict(model, fsdp_plan(model, *one.sharding));
    }
  }

 private:
  // That is the default, unless all entries of `fsdp` name another setting. The first then counts.
  [[nodiscard]] Sharding sharding_of_user(const TimeModel& dense) const {
    Sharding usual = Fsdp().plan(dense, {}).sharding.value();
    std::vector<Sharding> named;
    for (const ChoiceConfig& strategy : *scenario_.strategies) {
      if (strategy.id != "fsdp") continue;
      const int shard_ranks = shard_ranks_of(strategy.options).value_or(scenario_.ranks);
      if (shard_ranks != scenario_.ranks && dense.mesh(shard_ranks) == nullptr) continue;
      const Sharding own = Fsdp().plan(dense, strategy.options).sharding.value();
      const bool has_times =
          !workload_.model || size_of(own.param_dtype) == size_of(usual.param_dtype);
      if (has_times) named.push_back(own);
    }
    return named.empty() || std::ranges::count(named, usual) > 0 ? usual : named.front();
  }

  [[nodiscard]] bool has_costs(const Sharding& sharding) const {
    const bool dense = sharding.compressor == "none";
    if (sharding.replicas == 1 || !models_.contains(sharding.compressor)) return dense;
    const MeshCosts* mesh = models_.at(sharding.compressor).mesh(sharding.shard_ranks);
    return mesh != nullptr && (dense || mesh->quantized.contains(sharding.compressor));
  }

  [[nodiscard]] Candidate evaluate(const Sharding& sharding) const {
    const TimeModel& model = models_.at(sharding.compressor);
    FsdpStep step = predict_fsdp(model, fsdp_plan(model, sharding), false);
    Candidate one = sharded_candidate(sharding, model.grad_dtype());
    one.step_ns = step.timeline.iteration_ns;
    one.traffic = std::move(step.traffic);
    one.buckets = model.block_ends().size();
    PeakMemory& memory = one.memory.emplace(memory_.at(sharding.shard_ranks).peak(sharding));
    memory.available = gpu_of(scenario_)->memory_bytes;
    one.fits = leaves_headroom(memory);
    return one;
  }

  const Scenario& scenario_;
  const SimulatedWorkload& workload_;
  SwitchesToTry tried_;
  std::map<std::string, TimeModel> models_;  // by compressor
  std::map<int, FsdpMemory> memory_;         // by shard ranks
};

// Keeps the first candidate, and those that no other of their kind equals or beats in time, memory
// and simplicity at once. The others can never be chosen.
std::vector<Candidate> without_dominated(const std::vector<Candidate>& all) {
  std::vector<Candidate> kept;
  for (const Candidate& one : all) {
    const auto dominates = [&](const Candidate& other) {
      if (other.step_ns > one.step_ns || other.complexity > one.complexity) return false;
      const double saved = one.memory.value().needed() - other.memory.value().needed();
      const bool differs =
          saved > 0 || other.step_ns < one.step_ns || other.complexity < one.complexity;
      return saved >= 0 && (differs || &other < &one) && other.compressor == one.compressor;
    };
    if (kept.empty() || std::ranges::none_of(all, dominates)) kept.push_back(one);
  }
  return kept;
}

// Returns the fraction that a sharded setting saves against the best DDP that loses no more.
double gain_over_ddp(const Candidate& sharded, std::span<const Candidate> ddp) {
  double gain = 1;
  for (const Candidate& one : ddp) {
    const bool as_exact = !one.lossy() || one.compressor_id() == sharded.compressor ||
                          (one.compressor == "fp16" && sharded.lossy());
    if (one.fits && as_exact) gain = std::min(gain, saving(sharded.step_ns, one.step_ns));
  }
  return gain;
}

// Leaving DDP changes the training loop and its numerics, so it must save as much as a lossy
// setting. Returns a sentence on a smaller gain, or "".
std::string add_rivals_of_ddp(std::vector<Candidate>& all, const std::vector<Candidate>& sharded) {
  const std::vector<Candidate> ddp = all;
  double largest = 0;
  for (const Candidate& one : sharded) {
    const double gain = one.fits && one.compressor != "int4" ? gain_over_ddp(one, ddp) : 0;
    if (gain >= kMinLossyGain) all.push_back(one);
    largest = std::max(largest, gain);
  }
  if (largest >= kMinLossyGain || largest <= kMinDifference) return "";
  return fmt::format("FSDP would gain only {}.", percent_text(largest));
}

SettingAdvice advise_on_ddp(Question question, const PeakMemory& memory) {
  SettingAdvice advice = advise(std::move(question));
  if (!memory.exceeds_gpu() && !leaves_headroom(memory)) {
    advice.notes.push_back(
        fmt::format("DDP needs {}{}, which leaves less than 10 % of the memory free.",
                    memory.lower_bound ? "at least " : "", gib_text(memory.needed())));
  }
  return advice;
}

}  // namespace

SettingAdvice advise_with_sharding(Question question, std::span<const Scenario> scenarios,
                                   bool detailed) {
  const Scenario& scenario = scenarios.front();
  const SimulatedWorkload& workload = *scenario.workload;
  const std::optional<PeakMemory> ddp = question.candidates[question.baseline.value()].memory;
  if (!ddp || scenario.network == nullptr) return advise(std::move(question));
  const bool may_gain =
      !leaves_headroom(*ddp) || (question.sends && workload.profile.param_dtype != DType::kFloat32);
  std::optional<ShardingSearch> search;
  std::vector<Candidate> sharded;
  if (ddp->exceeds_gpu() || (workload.is_language_model() && may_gain)) {
    sharded = without_dominated(search.emplace(scenarios).candidates());
  }
  // A tight DDP is still advised if nothing else is possible.
  if (leaves_headroom(*ddp) || choose(sharded, std::nullopt).advised) {
    for (Candidate& one : question.candidates) one.fits = leaves_headroom(one.memory.value());
  }
  if (!search || sharded.empty()) return advise_on_ddp(std::move(question), *ddp);

  const Sharding current = sharded.front().sharding.value();
  std::string small_gain;
  if (ddp->exceeds_gpu()) {
    question.candidates = std::move(sharded);
    question.baseline = 0;
  } else {
    small_gain = add_rivals_of_ddp(question.candidates, sharded);
  }
  const auto advised = choose(question.candidates, question.baseline).advised;
  SettingAdvice advice = advised && !question.candidates[*advised].sharding
                             ? advise_on_ddp(std::move(question), *ddp)
                             : sharded_advice(std::move(question), *ddp, workload.profile,
                                              workload.is_language_model());
  if (!small_gain.empty()) advice.notes.push_back(small_gain);
  if (!advised) advice.action = memory_remedy(scenario, current.param_dtype);
  if (!workload.model && current.param_dtype == DType::kFloat32) {
    advice.notes.emplace_back(
        "The file names no arithmetic, so this gathers fp32. A config can set `{fsdp: "
        "{param_dtype: bf16}}`.");
  }
  if (detailed) search->add_timelines(advice);
  return advice;
}

}  // namespace mergewise
