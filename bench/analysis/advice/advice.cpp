// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/advice/advice.hpp"

#include "bench/analysis/advice/strategy_names.hpp"
#include "bench/analysis/advice/training_code.hpp"
#include "bench/core/text.hpp"
#include "bench/stats/comparison.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

std::string origin_of_buckets(const Candidate& one) {
  if (one.complexity == 0 || one.caps.empty()) return "";
  if (!one.strategies.empty())
    return fmt::format("The buckets are those of {}.", strategy_names(one.strategies));
  if (one.derived_from.empty()) return "The cap comes from a search over caps.";
  return fmt::format("The buckets are derived from {}.", strategy_name(one.derived_from));
}

class AdviceWriter {
 public:
  explicit AdviceWriter(SettingAdvice& advice)
      : advice_(advice),
        question_(advice.question),
        choice_(advice.choice),
        all_(advice.question.candidates) {}

  void write() {
    write_table();
    if (!question_.baseline) return write_unknown();
    if (!choice_.advised) return write_too_large();
    if (choice_.advised == question_.baseline) {
      write_keep();
    } else {
      write_change();
    }
    write_notes();
  }

 private:
  [[nodiscard]] const Candidate& baseline() const { return all_[question_.baseline.value()]; }
  [[nodiscard]] const Candidate& advised() const { return all_[choice_.advised.value()]; }
  [[nodiscard]] const Candidate& lossless() const { return all_[choice_.lossless.value()]; }
  [[nodiscard]] bool has_default() const { return question_.current.caps.empty(); }
  [[nodiscard]] bool adds_loss(const Candidate& one) const {
    return one.lossy() && one.compressor != baseline().compressor;
  }
  [[nodiscard]] double communication(Nanoseconds step) const {
    return std::max(saving(question_.compute_ns.value_or(step), step), 0.0);
  }
  [[nodiscard]] std::string change_text(Nanoseconds step) const {
    if (!question_.baseline) return "";
    const double change = -saving(step, baseline().step_ns);
    return (change >= 0.0005 ? "+" : "") + percent_text(change);
  }

  void add_row(std::optional<std::size_t> index) {
    if (!index || std::ranges::count(advice_.rows, index, &AdviceRow::candidate) > 0) return;
    const Candidate& one = all_[*index];
    std::vector<std::string> remarks;
    if (one.lossy()) remarks.emplace_back("lossy");
    if (!one.fits) remarks.emplace_back("exceeds memory");
    if (!one.doubts.empty()) remarks.emplace_back("unsure");
    advice_.rows.push_back(
        {index,
         {one.label, step_text(one.step_ns),
          question_.compute_ns ? fixed(100 * communication(one.step_ns), 0) + " %" : "",
          index == question_.baseline ? "" : change_text(one.step_ns), join(remarks)}});
  }

  void write_table() {
    advice_.header = {"setting", "step", "communication",
                      has_default() ? "against default" : "against yours", ""};
    add_row(question_.baseline);
    if (!question_.sends) return;
    add_row(choice_.lossless);
    // A measured time may be lower than the chosen one and still be within the noise.
    const auto add_fastest_like = [&](std::size_t chosen) {
      std::size_t fastest = chosen;
      for (std::size_t i = 0; i < all_.size(); ++i) {
        if (all_[i].fits && all_[i].compressor == all_[chosen].compressor &&
            all_[i].step_ns < all_[fastest].step_ns)
          fastest = i;
      }
      if (all_[chosen].step_ns > (1 + kMinDifference) * all_[fastest].step_ns) add_row(fastest);
    };
    if (choice_.lossless) add_fastest_like(*choice_.lossless);
    for (const std::size_t index : choice_.lossy) {
      // The reader can then tell the gain of the compressor from that of its buckets.
      for (std::size_t i = 0; index == choice_.advised && i < all_.size(); ++i) {
        if (all_[i].compressor == all_[index].compressor && all_[i].complexity == 0) add_row(i);
      }
      add_row(index);
      if (index == choice_.advised) add_fastest_like(index);
    }
    if (const auto least = question_.compute_ns) {
      advice_.rows.push_back(
          {std::nullopt,
           {"no communication", step_text(*least), "", change_text(*least), "limit"}});
    }
  }

  void write_unknown() {
    advice_.outcome = "unknown";
    advice_.choice.advised.reset();
    advice_.headline = "DDP's default has no time here, so no gain is known.";
    advice_.action =
        "To get advice, run `ddp` next to the other strategies, with a budget that reaches it.";
  }

  void write_too_large() {
    advice_.outcome = "too_large";
    advice_.headline = "Under DDP, this job does not fit into the GPU's memory.";
    advice_.action = "Shard the model with FSDP, or take a GPU with more memory.";
  }

  void write_keep() {
    advice_.outcome = "keep";
    const Candidate& kept = baseline();
    advice_.headline = fmt::format(
        "{}: the step {} {}.",
        faster_but_unsafe(advice_).empty() ? "Nothing is worth a change" : "No safe change pays",
        kept.predicted ? "is predicted to take" : "takes", step_text(kept.step_ns));
    std::string reason = kept.predicted ? "no other buckets are predicted to save more than 1 %"
                                        : "no other buckets are measurably faster";
    if (!kept.predicted && std::ranges::count(all_, kept.compressor, &Candidate::compressor) == 1) {
      reason = "no other buckets that DDP can use were measured";
    }
    const auto saves_little = [&](std::size_t i) {
      return saving(all_[i].step_ns, kept.step_ns) < kMinLossyGain;
    };
    if (!choice_.lossy.empty() && std::ranges::all_of(choice_.lossy, saves_little)) {
      reason += ", and compression saves less than 10 %";
    }
    if (!question_.sends) reason = "a single rank sends nothing";
    const char* what = kept.lossy() ? "the default buckets" : "the default";
    advice_.action = fmt::format("Keep {}: {}.", has_default() ? what : "your setting", reason);
    advice_.code = training_code(kept, question_.current);
  }

  void write_change() {
    const Candidate& best = advised();
    std::string name = best.label;
    if (name.starts_with("a list")) name[0] = 'A';
    if (name.find(" hook") != std::string::npos) name.insert(0, "The ");
    advice_.headline = fmt::format("{} {} {} of the step.", name,
                                   best.predicted ? "is predicted to save" : "saves",
                                   percent_text(saving(best.step_ns, baseline().step_ns)));
    advice_.outcome = adds_loss(best) ? "compress" : "buckets";
    const bool tunes = best.complexity > 0 && best.caps.size() > kMaxPastedCaps;
    if (adds_loss(best)) {
      advice_.action = "Compression is lossy, so check your loss:";
    } else {
      advice_.action = tunes
                           ? "The list is too long to paste, so let your training find its buckets:"
                           : "Set DDP's buckets:";
    }
    advice_.code = training_code(best, question_.current);
  }

  void write_notes() {
    std::vector<std::string>& notes = advice_.notes;
    if (!question_.sends) return;
    notes.push_back(origin_of_buckets(advised()));
    if (baseline().lossy()) {
      notes.push_back(fmt::format(
          "This compares with {}, which is lossy, since uncompressed DDP has no time here.",
          baseline().compressor));
    } else if (advised().lossy()) {
      const std::vector<Bytes>& caps = lossless().caps;
      const bool spelled = !caps.empty() && caps.size() <= kMaxPastedCaps;
      notes.push_back(fmt::format("The best lossless setting is {}{}.",
                                  spelled ? caps_argument(caps) : lossless().label,
                                  lossless().complexity == 0 || lossless().strategies.empty()
                                      ? ""
                                      : ", from " + strategy_names(lossless().strategies)));
    }
    std::vector<std::string> stronger;
    for (const std::size_t index : faster_but_unsafe(advice_)) {
      const Candidate& one = all_[index];
      if (one.compressor_id() == "int4") {
        notes.emplace_back(kInt4Warning);
      } else {
        stronger.push_back(one.compressor);
      }
    }
    if (!stronger.empty())
      notes.push_back(fmt::format("With {}, a training may need more steps, so it is not advised.",
                                  join(stronger)));
    if (!baseline().lossy() && communication(advised().step_ns) >= kMinLossyGain) {
      const auto int8 = std::ranges::find(all_, "int8", &Candidate::compressor_id);
      if (int8 == all_.end()) notes.push_back(question_.untried);
      if (int8 != all_.end() && !int8->fits)
        notes.emplace_back("The buffers of int8 would exceed the GPU's memory.");
    }
    notes.push_back(caps_requirements(advised()));
    std::erase(notes, "");
  }

  SettingAdvice& advice_;
  const Question& question_;
  const Choice& choice_;
  const std::vector<Candidate>& all_;
};

}  // namespace

SettingAdvice advise(Question question) {
  SettingAdvice advice{std::move(question)};
  const Question& asked = advice.question;
  advice.choice = choose(asked.candidates, asked.baseline, asked.evidence);
  // Whatever differs between the plans of a single rank says nothing about a real job.
  if (!asked.sends && advice.choice.advised) advice.choice = {asked.baseline, asked.baseline, {}};
  AdviceWriter(advice).write();
  advice.question.evidence = {};  // It may refer to the caller's variables.
  return advice;
}

std::vector<std::size_t> faster_but_unsafe(const SettingAdvice& advice) {
  const std::vector<Candidate>& all = advice.question.candidates;
  const Choice& choice = advice.choice;
  if (!choice.advised || !choice.lossless) return {};
  std::vector<std::size_t> found = choice.lossy;
  std::erase_if(found, [&](std::size_t i) {
    return is_advisable(all[i]) ||
           saving(all[i].step_ns, all[*choice.lossless].step_ns) < kMinLossyGain ||
           saving(all[i].step_ns, all[*choice.advised].step_ns) <= kMinDifference;
  });
  return found;
}

void keep_shown_candidates(SettingAdvice& advice) {
  std::vector<Candidate>& all = advice.question.candidates;
  std::vector<Candidate> shown;
  std::vector<std::optional<std::size_t>> moved_to(all.size());
  for (AdviceRow& row : advice.rows) {
    if (!row.candidate) continue;
    shown.push_back(std::move(all[*row.candidate]));
    row.candidate = moved_to[*row.candidate] = shown.size() - 1;
  }
  for (auto* index : {&advice.question.baseline, &advice.choice.lossless, &advice.choice.advised}) {
    if (*index) *index = moved_to[**index];
  }
  std::erase_if(advice.choice.lossy, [&](std::size_t index) { return !moved_to[index]; });
  for (std::size_t& index : advice.choice.lossy) index = moved_to[index].value();
  all = std::move(shown);
}

std::string step_text(Nanoseconds time) { return fixed(time / 1e6, time < 1e7 ? 3 : 1) + " ms"; }

std::string percent_text(double fraction) { return fixed(100 * fraction, 1) + " %"; }

double saving(Nanoseconds step, Nanoseconds baseline) {
  return baseline > 0 ? 1 - step / baseline : 0;
}

}  // namespace mergewise
