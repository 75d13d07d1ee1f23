// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/simulated/rule_advice.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/error.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/plan/messages.hpp"
#include "bench/settings/bucket_caps.hpp"
#include "bench/settings/step_text.hpp"
#include "bench/strategies/deepspeed.hpp"
#include "bench/strategies/horovod.hpp"
#include "bench/strategies/megatron.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/tools/plan_export/framework_rules.hpp"
#include "bench/tools/simulator/memory_fit.hpp"
#include "bench/tools/simulator/sharding/peak_memory.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <set>

namespace mergewise {
namespace {

constexpr Bytes kTriedFusionMebibytes[] = {128, 32, 8};
constexpr double kRoundCyclesMs[] = {1, 2, 3, 5, 7, 10, 15, 20, 30, 50};
constexpr double kCycleTolerance = 0.05;

ChoiceConfig with_option(ChoiceConfig rule, const char* name, OptionValue value) {
  rule.options.set(name, std::move(value));
  std::erase(rule.inherited, name);
  return rule;
}

Options complete_options(const ChoiceConfig& rule) {
  return resolve(make_strategy(rule.id)->options(), rule.options);
}

// Returns the present setting with each stated size, and with other thresholds of Horovod.
std::vector<ChoiceConfig> starting_points(const std::vector<ChoiceConfig>& stated) {
  const ChoiceConfig& present = stated.front();
  const char* const tuned = framework_rule(present.id)->tuned;
  std::vector<ChoiceConfig> points;
  const auto add = [&](const ChoiceConfig& rule) {
    if (!std::ranges::contains(points, complete_options(rule), complete_options))
      points.push_back(rule);
  };
  for (const ChoiceConfig& entry : stated) {
    ChoiceConfig rule = present;
    for (const char* name : {tuned, kHorovodFusion}) {
      if (!entry.options.contains(name) || entry.options.is_word(name, "auto")) continue;
      if (&entry != &present) rule = with_option(rule, name, entry.options.values().at(name));
    }
    add(rule);
  }
  if (present.id != Horovod().id()) return points;
  for (const Bytes size : kTriedFusionMebibytes)
    add(with_option(present, kHorovodFusion, size * kMebibyte));
  return points;
}

Candidate candidate_with(const ChoiceConfig& rule, const Scenario& scenario,
                         const TimeModel& model) {
  DdpSetting setting{.checkpointing = model.checkpointing(), .rule = rule};
  const MergePlan plan = plan_of(model, setting);
  for (const auto& [name, value] : plan.tuned.values()) setting.rule->options.set(name, value);
  Candidate candidate{
      .setting = setting, .step_ns = predict_iteration(model, plan), .buckets = bucket_count(plan)};
  candidate.compute_ns = model.accumulating() + model.forward() +
                         model.ready(model.tensor_count() - 1) + update_time(model, plan) +
                         scenario.workload->profile.update(model.bytes(0, model.tensor_count()));
  if (const KernelDevice* gpu = gpu_of(scenario); gpu != nullptr && gpu->memory_bytes) {
    candidate.peak = rule_memory(*scenario.workload, plan, scenario.ranks, *gpu);
    candidate.fits = !candidate.peak->exceeds_gpu();
  }
  return candidate;
}

double cycle_of(const ChoiceConfig& rule) {
  return static_cast<double>(complete_options(rule).integer(kHorovodCycle));
}

ChoiceConfig with_cycle(const ChoiceConfig& rule, double cycle_ns) {
  return with_option(rule, kHorovodCycle, std::max<std::int64_t>(std::llround(cycle_ns), 1));
}

// The best cycle often ends just after the last gradient, so a slightly shorter one loses a whole
// cycle.
bool gains_around_its_cycle(const ChoiceConfig& rule, const TimeModel& model, Nanoseconds to_beat) {
  return std::ranges::all_of(std::array{-1.0, -0.5, 0.5, 1.0}, [&](double share) {
    const DdpSetting near{.rule = with_cycle(rule, cycle_of(rule) * (1 + share * kCycleTolerance))};
    return predict_iteration(model, plan_of(model, near)) < to_beat;
  });
}

// Replaces the candidates that gain only at their exact cycle. The first is the present setting.
void replace_fragile_cycles(std::vector<Candidate>& candidates, const Scenario& scenario,
                            const TimeModel& model) {
  const Candidate present = candidates.front();
  const auto is_fragile = [&](const Candidate& candidate) {
    return candidate.step_ns < present.step_ns &&
           !gains_around_its_cycle(candidate.ddp().rule.value(), model, present.step_ns);
  };
  const Candidate best = std::ranges::min(candidates, {}, &Candidate::step_ns);
  if (is_fragile(best)) {
    const ChoiceConfig& rule = best.ddp().rule.value();
    std::set<double> cycles{1e5 * std::ceil(cycle_of(rule) / (1 - kCycleTolerance) / 1e5)};
    for (const double milliseconds : kRoundCyclesMs) cycles.insert(1e6 * milliseconds);
    for (const double cycle : cycles) {
      Candidate other = candidate_with(with_cycle(rule, cycle), scenario, model);
      if (other.step_ns < present.step_ns) candidates.push_back(std::move(other));
    }
  }
  std::erase_if(candidates, is_fragile);
}

class RuleWriter {
 public:
  RuleWriter(SettingAdvice& advice, const Job& job)
      : advice_(advice),
        job_(job),
        model_(profile_of(job.scenario())),
        present_(job.training.current.rule.value()),
        rule_(*framework_rule(present_.id)),
        baseline_(advice.question.candidates[advice.question.baseline.value()]) {}

  void write(bool detailed) {
    std::vector<std::size_t> rows{advice_.question.baseline.value()};
    if (advice_.choice.advised) rows.push_back(*advice_.choice.advised);
    write_table(advice_, rows);
    if (!advice_.choice.advised) return write_too_large();
    Candidate& best = advice_.question.candidates[*advice_.choice.advised];
    &best == &baseline_ ? write_keep() : write_change(best);
    if (advice_.question.sends) write_notes();
    if (!detailed || !best.cases.empty()) return;
    const MergePlan plan = plan_of(model_, best.ddp());
    best.ends = plan.ends();
    best.timeline = predict(model_, plan);
  }

 private:
  [[nodiscard]] std::string need() const {
    const PeakMemory& peak = baseline_.peak.value();
    return fmt::format("{}{} of {}", peak.lower_bound ? "at least " : "", gib_text(peak.needed()),
                       gib_text(static_cast<double>(peak.available.value())));
  }

  [[nodiscard]] std::string how_to_name(const char* option, const char* value) const {
    return fmt::format(fmt::runtime(job_.uses_flags ? "`--option {}={}`" : "`{}: {}`"), option,
                       value);
  }

  [[nodiscard]] const char* how_to_leave() const {
    return job_.uses_flags ? "leave out `--strategy` and `--option`" : "add `ddp` to `strategies`";
  }

  [[nodiscard]] bool fits_with_distributed_optimizer() const {
    if (present_.id != Megatron().id() || !model_.has_cost(Collective::kAllGather) ||
        !model_.has_cost(Collective::kReduceScatter))
      return false;
    const ChoiceConfig sharded = with_option(present_, kDistributedOptimizer, std::string("true"));
    return candidate_with(sharded, job_.scenario(), model_).fits;
  }

  void write_too_large() {
    advice_.outcome = AdviceOutcome::kTooLarge;
    advice_.headline = fmt::format(
        "Under {}, this job does not fit into the GPU's memory: it needs {}.", rule_.name, need());
    advice_.action = fits_with_distributed_optimizer()
                         ? fmt::format(
                               "It fits with Megatron's `--use-distributed-optimizer`: to simulate "
                               "that, add {}.",
                               how_to_name(kDistributedOptimizer, "true"))
                         : fmt::format(
                               "Tensor and pipeline parallelism and offloading are not modeled. To "
                               "see whether it "
                               "fits with checkpointing or FSDP, {}.",
                               how_to_leave());
  }

  void write_keep() {
    advice_.outcome = AdviceOutcome::kKeep;
    advice_.headline =
        fmt::format("No other {} is worth a change: the step is predicted to take {}.",
                    rule_.meaning, step_text(baseline_.step_ns, true));
    advice_.action = advice_.question.sends
                         ? "Keep your setting: no value is predicted to save 2 %."
                         : "Keep your setting: a single rank sends nothing.";
    if (!advice_.question.sends) return;
    if (present_.id == Horovod().id()) {
      advice_.action =
          "Keep your setting: no value is predicted to save 2 % and to gain with a cycle that is 5 "
          "% off.";
      return;
    }
    advice_.notes.push_back(fmt::format("This assumes that you overlap communication with {}.",
                                        present_.id == Deepspeed().id() ? "`overlap_comm`"
                                        : present_.options.is_word(kDistributedOptimizer, "true")
                                            ? "`--overlap-grad-reduce --overlap-param-gather`"
                                            : "`--overlap-grad-reduce`"));
  }

  void write_change(const Candidate& best) {
    const Options options = complete_options(best.ddp().rule.value());
    advice_.outcome = AdviceOutcome::kBuckets;
    advice_.headline = fmt::format("{} is predicted to save {} of the step.",
                                   setting_subject(best.setting, job_.training),
                                   percent_text(saving(best.step_ns, baseline_.step_ns)));
    advice_.action = fmt::format("Set these {}:", rule_.place);
    advice_.code = framework_settings_text(rule_, options);
    if (options.contains(kHorovodCycle)) note_cycle(options.integer(kHorovodCycle), best);
    if (options.contains(kDeepspeedSize) &&
        options.integer(kDeepspeedSize) > complete_options(present_).integer(kDeepspeedSize))
      advice_.notes.emplace_back(
          "DeepSpeed's buffers grow with that size, and the memory leaves them out.");
  }

  // The best cycle ends just after the last gradient, which a free-running loop cannot promise.
  void note_cycle(std::int64_t cycle_ns, const Candidate& best) {
    const std::string text =
        "The prediction starts a cycle with the backward pass. Horovod's cycles run freely, so a "
        "step can take up to one cycle longer";
    if (static_cast<double>(cycle_ns) < baseline_.step_ns - best.step_ns) {
      advice_.notes.push_back(text + ".");
    } else {
      advice_.doubt = text + ", which is more than this gain.";
    }
  }

  void write_notes() {
    std::vector<std::string>& notes = advice_.notes;
    const MergePlan plan = plan_of(model_, baseline_.ddp());
    if (lacks_zero_waits(plan))
      notes.emplace_back(
          "The step leaves out ZeRO's waits and its all-gather, which has no cost here.");
    if (baseline_.peak && (plan.sharded_update || !leaves_headroom(*baseline_.peak)))
      notes.push_back(fmt::format("It needs {}{}.", need(),
                                  plan.sharded_update ? " with its sharded optimizer" : ""));
    if (leaves_a_gain(advice_))
      notes.push_back(
          fmt::format("Only {}'s {} was varied. To try other frameworks and compression, {}.",
                      rule_.name, rule_.meaning, how_to_leave()));
  }

  SettingAdvice& advice_;
  const Job& job_;
  TimeModel model_;
  const ChoiceConfig& present_;
  const FrameworkRule& rule_;
  const Candidate& baseline_;
};

std::vector<Candidate> tried_values(const Simulation& simulation, const Scenario& scenario,
                                    const TimeModel& model) {
  std::vector<Candidate> candidates;
  std::vector<ChoiceConfig> searches;
  try {
    for (const ChoiceConfig& rule : starting_points(stated_rules(simulation, scenario))) {
      candidates.push_back(candidate_with(rule, scenario, model));
      const ChoiceConfig search =
          with_option(rule, framework_rule(rule.id)->tuned, std::string(kTuned));
      add_if_new(searches, search);
    }
  } catch (const UnsupportedError&) {
    return {};  // The rule's own case says which cost it lacks.
  }
  const Candidate present = candidates.front();
  if (!present.fits || saving(present.compute_ns.value(), present.step_ns) < kMinBucketGain)
    return candidates;
  for (const ChoiceConfig& search : searches)
    candidates.push_back(candidate_with(search, scenario, model));
  if (present.ddp().rule.value().id == Horovod().id())
    replace_fragile_cycles(candidates, scenario, model);
  return candidates;
}

}  // namespace

std::vector<Candidate> rule_candidates(const Simulation& simulation, const Scenario& scenario,
                                       const TimeModel& model) {
  return model.wire().dense() ? tried_values(simulation, scenario, model)
                              : std::vector<Candidate>();
}

void add_compressed_horovod(SettingAdvice& advice, const Simulation& simulation,
                            std::span<const Scenario> scenarios) {
  const Question& asked = advice.question;
  const Training& training = asked.training;
  if (!advice.choice.advised || !training.keeps_rule ||
      training.current.rule.value().id != Horovod().id())
    return;
  for (const Scenario& scenario : scenarios) {
    const TimeModel model(profile_of(scenario));
    if (model.wire().dense() || !model.has_transfer_cost()) continue;
    const std::vector<Candidate> tried = tried_values(simulation, scenario, model);
    if (tried.empty()) continue;
    const Candidate& present = tried.front();
    const Candidate& best = tried[choose(tried, 0, training).advised.value_or(0)];
    const std::string change =
        &best == &present
            ? "no other value pays"
            : fmt::format("{} would save another {}", setting_name(best.setting, training),
                          percent_text(saving(best.step_ns, present.step_ns)));
    advice.headline +=
        fmt::format(" With the lossy {}, your setting takes {} instead of {}, and {}.",
                    label_of(*scenario.compressor), step_text(present.step_ns, true),
                    step_text(asked.candidates[asked.baseline.value()].step_ns, true), change);
  }
}

SettingAdvice advise_on_rule(Question question, const Job& job, bool detailed) {
  question.is_limited = true;
  SettingAdvice advice = decide(std::move(question));
  RuleWriter(advice, job).write(detailed);
  return advice;
}

}  // namespace mergewise
