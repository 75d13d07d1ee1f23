// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/sharding/sharded_advice.hpp"

#include "bench/core/quantity.hpp"
#include "bench/core/text.hpp"
#include "bench/settings/step_text.hpp"
#include "bench/stats/comparison.hpp"
#include "bench/tools/advice/sharding/fsdp_settings.hpp"
#include "bench/tools/advice/sharding/switches.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

std::string need_text(const PeakMemory& memory) {
  return (memory.lower_bound ? "at least " : "") + gib_text(memory.needed());
}

std::string parts_text(const PeakMemory& memory) {
  std::vector<std::string> parts;
  for (const auto& [name, bytes] : {std::pair{"state", memory.state},
                                    {"gathered parameters", memory.gathered_parameters},
                                    {"unsharded gradients", memory.unsharded_gradients},
                                    {"activations", memory.activations},
                                    {"logits", memory.logits}}) {
    if (parts.empty() || bytes >= 0.05 * (1 << 30))
      parts.push_back(fmt::format("{} {}", name, fixed(bytes / (1 << 30), 1)));
  }
  return fmt::format("{} of {}: {}", need_text(memory),
                     gib_text(static_cast<double>(memory.available.value())), join(parts));
}

// A job that is only assumed to shard may not be set up yet, so it needs the setting spelled out.
bool keeps_setting(const SettingAdvice& advice) {
  return advice.choice.advised == advice.question.baseline &&
         !advice.question.training.assumes_sharding;
}

class ShardedWriter {
 public:
  explicit ShardedWriter(SettingAdvice& advice)
      : advice_(advice),
        choice_(advice.choice),
        training_(advice.question.training),
        all_(advice.question.candidates),
        baseline_(all_[advice.question.baseline.value()]) {}

  void write(const PeakMemory& ddp) {
    if (choice_.advised) {
      const Candidate& best = all_[*choice_.advised];
      write_table(advice_, shown());
      advice_.outcome = AdviceOutcome::kShard;
      advice_.headline = headline(best);
      advice_.action = action(best);
      add_notes(best);
    } else {
      write_too_large();
    }
    if (baseline_.shards()) notes_.push_back(fmt::format("DDP needs {}.", need_text(ddp)));
    advice_.notes.insert_range(advice_.notes.begin(), notes_);
  }

 private:
  [[nodiscard]] bool sums_too_many(const Candidate& candidate) const {
    return hazard_of(candidate.setting, training_) == Hazard::kWideBf16Sum;
  }

  [[nodiscard]] std::vector<std::size_t> shown() const {
    const std::size_t lossless = choice_.lossless.value();
    std::vector<std::size_t> rows{advice_.question.baseline.value(), lossless};
    for (const std::size_t index : choice_.lossy) {
      const auto gains = [&](const Candidate& candidate) {
        return candidate.fits && candidate.compressor() == all_[index].compressor() &&
               (1 + kMinDifference) * candidate.step_ns < all_[lossless].step_ns;
      };
      if (std::ranges::any_of(all_, gains)) rows.push_back(index);
    }
    rows.push_back(choice_.advised.value());
    return rows;
  }

  [[nodiscard]] std::string headline(const Candidate& best) const {
    const std::string name = setting_subject(best.setting, training_);
    const std::string step = "the step is predicted to take " + step_text(best.step_ns, true);
    if (&best == &baseline_) return fmt::format("With {}, {}.", name, step);
    if (baseline_.fits && (best.step_ns < baseline_.step_ns || !sums_too_many(baseline_))) {
      return fmt::format("{} is predicted to save {} of the step.", name,
                         percent_text(saving(best.step_ns, baseline_.step_ns)));
    }
    std::string fault = memory_fault(baseline_.peak.value());
    if (baseline_.fits) fault = fmt::format("sums more than {} ranks in bf16", kMaxBf16Ranks);
    return fmt::format("{} {}; with {}, {}.", setting_subject(baseline_.setting, training_), fault,
                       name, step);
  }

  // The caller ends this sentence, because only it knows whether code follows.
  [[nodiscard]] std::string action(const Candidate& best) const {
    if (keeps_setting(advice_)) {
      return best.peak.value().lower_bound
                 ? "Keep this setting: the activations are unknown, so a faster one may exceed the "
                   "memory"
                 : "Keep this setting, since no switch that the memory allows saves enough";
    }
    if (best.peak.value().lower_bound)
      return "The activations are unknown, so the memory may not suffice. Start with this setting, "
             "and measure it";
    std::vector<std::string> lossy;
    for (const SwitchName& named : switches_of(best.fsdp(), training_)) {
      if (named.lossy) lossy.push_back(named.name);
    }
    if (best.lossy() && best.compressor() != baseline_.compressor())
      return fmt::format("The numerics change with {} (lossy), so check your loss",
                         join(lossy, " and "));
    if (&best == &baseline_)
      return "No switch that the memory allows saves enough, so shard with the default";
    if (best.lossy())
      return fmt::format("This keeps the {} (lossy) that you have", join(lossy, " and "));
    if (baseline_.lossy()) return "This setting also makes the reduction lossless";
    if (!baseline_.shards() && best.sharding().param_dtype != DType::kFloat32) {
      return fmt::format("FSDP keeps the residuals in {} too, which changes the numerics slightly",
                         name_of(best.sharding().param_dtype));
    }
    return "These switches change the numerics only by the order of sums";
  }

  void add_notes(const Candidate& best) {
    notes_.push_back(fmt::format("It needs {}.", parts_text(best.peak.value())));
    // The user may have run out of memory under that very stage of ZeRO.
    if (baseline_.fits) notes_.back() += " " + zero_stage_text(best.sharding());
    if (baseline_.shards() && is_default(baseline_.setting, training_)) {
      if (const auto switches = switches_of(baseline_.fsdp(), training_); !switches.empty())
        notes_.push_back(fmt::format("The default is \"{}\".", switches_text(switches)));
    }
    if (!training_.rules().sets_reduce_dtype && best.sharding().param_dtype != DType::kFloat32) {
      notes_.push_back(fmt::format("{} reduces in 16 bits, and has no key for a reduction in fp32.",
                                   training_.rules().name));
    }
    if (sums_too_many(best)) {
      notes_.push_back(
          fmt::format("Sums in bf16 over more than {} ranks are inexact.", kMaxBf16Ranks));
    }
  }

  void write_too_large() {
    const auto smallest = std::ranges::min_element(all_, {}, [](const Candidate& candidate) {
      return std::pair(candidate.loss(), candidate.peak.value().needed());
    });
    write_table(advice_, {advice_.question.baseline.value(),
                          static_cast<std::size_t>(smallest - all_.begin())});
    advice_.outcome = AdviceOutcome::kTooLarge;
    advice_.headline = "This job does not fit into the GPU's memory with 10 % to spare.";
    notes_.push_back(fmt::format("The smallest {}setting needs {}.",
                                 smallest->lossy() ? "" : "lossless ",
                                 parts_text(smallest->peak.value())));
  }

  SettingAdvice& advice_;
  const Choice& choice_;
  const Training& training_;
  const std::vector<Candidate>& all_;
  const Candidate& baseline_;
  std::vector<std::string> notes_;
};

}  // namespace

SettingAdvice sharded_advice(Question question, const PeakMemory& ddp, const ShardedModel& model) {
  SettingAdvice advice = decide(std::move(question));
  const Question& asked = advice.question;
  ShardedWriter(advice).write(ddp);
  if (!advice.choice.advised) return advice;
  if (model.weights != DType::kFloat32)
    advice.notes.emplace_back("The bf16 weights that you asked for are lossy.");
  if (keeps_setting(advice)) {
    advice.action += '.';
    return advice;
  }
  const Sharding& sharding = asked.candidates[*advice.choice.advised].sharding();
  const Framework framework = asked.training.framework();
  if (const std::string reason = why_no_fsdp_code(model, sharding, framework); reason.empty()) {
    advice.action += ':';
    advice.code = fsdp_code(model, sharding, framework);
    std::ranges::move(fsdp_code_notes(model, framework), std::back_inserter(advice.notes));
  } else {
    advice.action += fmt::format(". There is no code, because {}. Set these yourself:", reason);
    advice.fsdp_settings = fsdp_settings(model.profile, sharding, model.weights, framework);
  }
  return advice;
}

}  // namespace mergewise
