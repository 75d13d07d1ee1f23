// SPDX-License-Identifier: Apache-2.0
// Writes the headline, the action, the code and the notes for a choice among settings of DDP.
#include "bench/core/text.hpp"
#include "bench/settings/step_text.hpp"
#include "bench/settings/strategy_names.hpp"
#include "bench/stats/comparison.hpp"
#include "bench/tools/advice/advice.hpp"
#include "bench/tools/advice/training_code.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

namespace mergewise {
namespace {

class DdpAdviceWriter {
 public:
  DdpAdviceWriter(SettingAdvice& advice, RatioInterval ratio_interval)
      : advice_(advice),
        ratio_interval_(std::move(ratio_interval)),
        question_(advice.question),
        training_(advice.question.training),
        choice_(advice.choice),
        all_(advice.question.candidates) {}

  void write() {
    write_table(advice_, shown());
    if (!question_.baseline) return write_unknown();
    if (!choice_.advised) return write_too_large();
    if (choice_.advised == question_.baseline) {
      write_keep();
    } else {
      write_change();
    }
    if (!advised().ddp().rule) advice_.code = training_code(advised().ddp(), training_);
    if (question_.sends) write_notes();
  }

  [[nodiscard]] std::string best_buckets_note(const Candidate& candidate) const {
    return "Among bucket sizes, the best lossless setting is " + described(candidate);
  }

 private:
  [[nodiscard]] const Candidate& baseline() const { return all_[question_.baseline.value()]; }
  [[nodiscard]] const Candidate& advised() const { return all_[choice_.advised.value()]; }
  [[nodiscard]] bool keeps_buckets(const Candidate& candidate) const {
    return !candidate.shards() && !changes_buckets(candidate.ddp(), training_);
  }

  [[nodiscard]] std::vector<std::size_t> shown() const {
    std::vector<std::size_t> rows;
    if (question_.baseline) rows.push_back(*question_.baseline);
    if (!question_.sends) return rows;
    // A measured time may be lower than the chosen one and still be within the noise.
    const auto add_with_fastest = [&](std::size_t chosen) {
      std::size_t fastest = rows.emplace_back(chosen);
      for (std::size_t i = 0; i < all_.size(); ++i) {
        if (all_[i].fits && all_[i].compressor() == all_[chosen].compressor() &&
            all_[i].step_ns < all_[fastest].step_ns)
          fastest = i;
      }
      if (!all_[chosen].predicted &&
          all_[chosen].step_ns > (1 + kMinDifference) * all_[fastest].step_ns)
        rows.push_back(fastest);
    };
    if (choice_.lossless) add_with_fastest(*choice_.lossless);
    for (const std::size_t index : choice_.lossy) {
      // The reader can then tell the gain of the compressor from that of its buckets.
      for (std::size_t i = 0; index == choice_.advised && i < all_.size(); ++i) {
        if (all_[i].compressor() == all_[index].compressor() && keeps_buckets(all_[i]) &&
            all_[i].checkpoints() == all_[index].checkpoints())
          rows.push_back(i);
      }
      rows.push_back(index);
      if (index == choice_.advised) add_with_fastest(index);
    }
    return rows;
  }

  void write_unknown() {
    advice_.outcome = AdviceOutcome::kUnknown;
    advice_.headline = "DDP's default has no time here, so no gain is known.";
    advice_.action =
        "To get advice, run `ddp` next to the other strategies, with a budget that reaches it.";
  }

  void write_too_large() {
    advice_.outcome = AdviceOutcome::kTooLarge;
    advice_.headline = "Under DDP, this job does not fit into the GPU's memory.";
    advice_.action = "Shard the model with FSDP, or take a GPU with more memory.";
  }

  [[nodiscard]] std::string why_buckets_stay() const {
    const Candidate& kept = baseline();
    const FrameworkRules& rules = training_.rules();
    if (kept.predicted) {
      return fmt::format("no cap is predicted to save 2 %{}",
                         rules.takes_any_caps ? ", and no list 2 % more" : "");
    }
    if (std::ranges::count(all_, kept.compressor(), &Candidate::compressor) == 1) {
      return fmt::format("no other buckets that {} can use were measured",
                         rules.takes_any_caps ? "DDP" : rules.name);
    }
    return rules.takes_any_caps ? "no other buckets are measurably faster"
                                : "no single cap is measurably faster";
  }

  // Returns a text such as " with topk", or "" if no other compressor could save more.
  [[nodiscard]] std::string compared_compressors() const {
    const bool has_int8 = std::ranges::contains(all_, Loss::kInt8, &Candidate::loss);
    if ((has_int8 && !question_.is_limited) || !leaves_a_gain(advice_)) return "";
    std::vector<std::string> names;
    for (const std::size_t index : choice_.lossy) names.emplace_back(all_[index].compressor());
    return " with " + join(names, " or ");
  }

  void write_keep() {
    advice_.outcome = AdviceOutcome::kKeep;
    const Candidate& kept = baseline();
    write_keep_headline(advice_);
    std::string reason = question_.sends ? why_buckets_stay() : "a single rank sends nothing";
    const auto saves_little = [&](std::size_t i) {
      return saving(all_[i].step_ns, kept.step_ns) < kMinLossyGain;
    };
    const auto is_gaining_int8 = [&](std::size_t i) {
      return all_[i].loss() == Loss::kInt8 && !saves_little(i) &&
             hazard_of(all_[i].setting, training_) == Hazard::kNone;
    };
    if (!choice_.lossy.empty() && std::ranges::all_of(choice_.lossy, saves_little)) {
      reason += fmt::format(". Compression{} saves less than 10 %", compared_compressors());
    } else if (training_.has_unsure_compute &&
               std::ranges::any_of(choice_.lossy, is_gaining_int8)) {
      reason += ". 16-bit gradients save less than 10 %, and int8 not much more";
    }
    const char* what = kept.lossy() ? "the default buckets" : "the default";
    advice_.action = fmt::format(
        "Keep {}: {}.", is_default(kept.setting, training_) ? what : "your setting", reason);
  }

  [[nodiscard]] std::string subject(const Candidate& candidate) const {
    if (candidate.named_after.empty()) return setting_subject(candidate.setting, training_);
    return candidate.lossy() ? candidate_name(candidate, training_)
                             : strategy_name(candidate.named_after);
  }

  [[nodiscard]] std::string interval_text() const {
    if (!ratio_interval_) return "";
    const Interval ratio = ratio_interval_(advised(), baseline());
    return fmt::format(" ({} to {})", fixed(100 * (1 - ratio.high), 1),
                       percent_text(1 - ratio.low));
  }

  // A prediction's table follows its headline, and has the default in its header.
  [[nodiscard]] std::string baseline_text() const {
    if (baseline().predicted && is_default(baseline().setting, training_)) return "";
    return " against " + setting_name(baseline().setting, training_);
  }

  void write_change() {
    const Candidate& best = advised();
    advice_.headline = fmt::format("{} {} {} of the step{}{}.", subject(best),
                                   best.predicted ? "is predicted to save" : "saves",
                                   saved_by(best), interval_text(), baseline_text());
    if (!baseline().fits && baseline().peak) {
      advice_.headline =
          fmt::format("{} {}; with {}, the step is predicted to take {}.", subject(baseline()),
                      memory_fault(*baseline().peak), setting_name(best.setting, training_),
                      step_text(best.step_ns, true));
    }
    if (best.lossy() && (best.compressor() != baseline().compressor() || baseline().shards())) {
      advice_.outcome = AdviceOutcome::kCompress;
      advice_.action = "Compression is lossy, so check your loss:";
      return;
    }
    if (baseline().shards() || best.checkpoints() != baseline().checkpoints()) {
      advice_.outcome = AdviceOutcome::kDdp;
      advice_.action = baseline().shards() ? "The job fits without sharding, so use DDP:"
                                           : "Change the checkpointing of activations:";
      return;
    }
    advice_.outcome = AdviceOutcome::kBuckets;
    if (training_.current.rule && !needs_tune(best.ddp(), training_)) {
      advice_.action = "Use DDP with these buckets:";
      return;
    }
    advice_.action = needs_tune(best.ddp(), training_)
                         ? "The list is too long to paste, so let your training find its buckets:"
                         : "Set DDP's buckets:";
  }

  [[nodiscard]] std::string origin_note() const {
    const Candidate& candidate = advised();
    if (keeps_buckets(candidate) || candidate.ddp().caps.empty()) return "";
    if (!candidate.named_after.empty() && candidate.labels.size() == 1) return "";
    if (!candidate.labels.empty())
      return fmt::format("The buckets are those of {}.", strategy_names(candidate.labels));
    if (candidate.derived_from.empty()) return "";
    return fmt::format("The buckets are derived from {}.", strategy_name(candidate.derived_from));
  }

  // Returns the fastest setting with the compressor of `chosen`, if its time is visibly shorter.
  [[nodiscard]] const Candidate* faster_than(const Candidate& chosen) const {
    Nanoseconds limit = (1 - (chosen.predicted ? kMinDifference : 0.001)) * chosen.step_ns;
    const Candidate* fastest = nullptr;
    for (const Candidate& other : all_) {
      if (!other.fits || other.shards() || other.compressor() != chosen.compressor() ||
          other.step_ns >= limit)
        continue;
      fastest = &other;
      limit = other.step_ns;
    }
    return fastest;
  }

  [[nodiscard]] const char* why_passed_over(const Candidate& faster,
                                            const Candidate& chosen) const {
    const bool is_large = saving(faster.step_ns, chosen.step_ns) > kMaxOverlooked;
    const bool is_doubted = !faster.doubts.empty() || !chosen.doubts.empty();
    if (!faster.predicted && (is_large || is_doubted))
      return "but the samples are too few or too uneven to confirm that";
    if (complexity_of(chosen.setting, training_) < complexity_of(faster.setting, training_))
      return "which is too little to give up the simpler setting";
    return faster.predicted ? "which is too little for a change" : "which is within the noise";
  }

  [[nodiscard]] std::string preference_note(const Candidate& chosen) const {
    const Candidate* const faster = faster_than(chosen);
    if (faster == nullptr) return "";
    return fmt::format("{} {} {} faster{}, {}.", subject(*faster),
                       faster->predicted ? "would be" : "was",
                       percent_text(saving(faster->step_ns, chosen.step_ns)),
                       &chosen == &advised() ? "" : " than that", why_passed_over(*faster, chosen));
  }

  [[nodiscard]] std::string lossless_note() const {
    if (baseline().lossy() && !baseline().shards()) {
      return fmt::format(
          "This compares with {}, which is lossy, since uncompressed DDP has no time here.",
          baseline().compressor());
    }
    if (!advised().lossy())
      return advised().predicted || &advised() == &baseline() ? "" : preference_note(advised());
    const Candidate& candidate = all_[choice_.lossless.value()];
    const std::string preference = preference_note(candidate);
    if (candidate.shards()) return "Without compression, the advice is " + described(candidate);
    if (!preference.empty())
      return fmt::format("Without compression, the advice is {} {}", described(candidate),
                         preference);
    if (has_only_own_buckets()) return "No other lossless setting of DDP was measured.";
    return best_buckets_note(candidate);
  }

  [[nodiscard]] bool has_only_own_buckets() const {
    return !baseline().predicted && std::ranges::count(all_, false, &Candidate::lossy) == 1;
  }

  [[nodiscard]] std::string saved_by(const Candidate& candidate) const {
    return percent_text(saving(candidate.step_ns, baseline().step_ns));
  }

  // Returns the end of a sentence.
  [[nodiscard]] std::string described(const Candidate& candidate) const {
    const std::size_t caps = candidate.shards() ? 0 : candidate.ddp().caps.size();
    if (!candidate.named_after.empty()) {
      return fmt::format(
          "{}, which saves {}{}.", subject(candidate), saved_by(candidate),
          caps > 0 && caps <= kMaxPastedCaps ? " with " + caps_argument(candidate.ddp().caps) : "");
    }
    return fmt::format("{}{}.",
                       caps > 0 && caps <= kMaxPastedCaps
                           ? caps_argument(candidate.ddp().caps)
                           : setting_name(candidate.setting, training_),
                       keeps_buckets(candidate) || candidate.labels.empty()
                           ? ""
                           : ", from " + strategy_names(candidate.labels));
  }

  [[nodiscard]] std::string int8_note() const {
    if (baseline().lossy() || !leaves_a_gain(advice_)) return "";
    const auto int8 = std::ranges::find(all_, Loss::kInt8, &Candidate::loss);
    if (int8 == all_.end()) return question_.untried;
    return int8->fits ? "" : "The buffers of int8 would exceed the GPU's memory.";
  }

  void write_notes() {
    std::vector<std::string>& notes = advice_.notes;
    advice_.requirements = caps_requirements(advised().ddp(), training_);
    notes.insert(notes.begin(),
                 {origin_note(), advice_.requirements, lossless_note(), int8_note()});
    std::erase(notes, "");
  }

  SettingAdvice& advice_;
  RatioInterval ratio_interval_;
  const Question& question_;
  const Training& training_;
  const Choice& choice_;
  const std::vector<Candidate>& all_;
};

}  // namespace

SettingAdvice advise(Question question, RatioInterval ratio_interval) {
  SettingAdvice advice = decide(std::move(question));
  DdpAdviceWriter(advice, std::move(ratio_interval)).write();
  return advice;
}

void add_lossless_buckets(SettingAdvice& advice) {
  const Question& asked = advice.question;
  const Choice& choice = advice.choice;
  if (!choice.advised || asked.training.shards) return;
  const Candidate& advised = asked.candidates[*choice.advised];
  if (!advised.lossy() || !(advised.shards() || asked.candidates[choice.lossless.value()].shards()))
    return;
  std::vector<Candidate> under_ddp = asked.candidates;
  for (Candidate& candidate : under_ddp) candidate.fits = candidate.fits && !candidate.shards();
  const std::optional<std::size_t> best =
      choose(under_ddp, asked.baseline, asked.training).lossless;
  if (!best || under_ddp[*best].step_ns >= under_ddp[asked.baseline.value()].step_ns) return;
  show_candidate(advice, *best);
  advice.notes.push_back(DdpAdviceWriter(advice, {}).best_buckets_note(under_ddp[*best]));
}

}  // namespace mergewise
