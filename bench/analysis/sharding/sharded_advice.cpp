// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/sharding/sharded_advice.hpp"

#include "bench/analysis/sharding/fsdp_code.hpp"
#include "bench/analysis/sharding/switches.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/text.hpp"
#include "bench/stats/comparison.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

constexpr int kComplexityOfSharding = 1 << 24;  // It exceeds that of the longest list of caps.
constexpr const char* kFsdpDefault = "FSDP's default";
constexpr std::string_view kWithoutReplicas = "FSDP, ";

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
    if (bytes > 0 || !memory.lower_bound)
      parts.push_back(fmt::format("{} {}", name, fixed(bytes / (1 << 30), 1)));
  }
  return fmt::format("{} of {}: {}", need_text(memory),
                     gib_text(static_cast<double>(memory.available.value())), join(parts));
}

class ShardedWriter {
 public:
  ShardedWriter(SettingAdvice& advice, DType grad_dtype)
      : advice_(advice),
        choice_(advice.choice),
        all_(advice.question.candidates),
        baseline_(advice.question.baseline.value()),
        grad_dtype_(grad_dtype) {}

  void write(const PeakMemory& ddp) {
    const Candidate& baseline = all_[baseline_];
    const bool is_default =
        baseline.sharding ? baseline.label == kFsdpDefault : advice_.question.current.caps.empty();
    advice_.header = {"setting", "step", "memory", is_default ? "against default" : "against yours",
                      ""};
    add_row(baseline_);
    if (choice_.advised) {
      write_rows();
      write_choice(all_[*choice_.advised], baseline);
    } else {
      write_too_large();
    }
    if (baseline.sharding) advice_.notes.push_back(fmt::format("DDP needs {}.", need_text(ddp)));
  }

 private:
  [[nodiscard]] std::string change_text(Nanoseconds step) const {
    const double change = -saving(step, all_[baseline_].step_ns);
    return (change >= 0.0005 ? "+" : "") + percent_text(change);
  }

  // A row does not repeat the switches of the row above it.
  [[nodiscard]] std::string row_label(const Candidate& one) const {
    if (!one.sharding || advice_.rows.empty()) return one.label;
    if (std::optional<Sharding> above = all_[advice_.rows.back().candidate.value()].sharding) {
      above->compressor = one.sharding->compressor;
      if (above == one.sharding) return "the same with " + one.compressor;
    }
    const bool is_implied = all_[baseline_].sharding && one.label.starts_with(kWithoutReplicas);
    return one.label.substr(is_implied ? kWithoutReplicas.size() : 0);
  }

  void add_row(std::size_t index) {
    if (std::ranges::count(advice_.rows, std::optional(index), &AdviceRow::candidate) > 0) return;
    const Candidate& one = all_[index];
    const PeakMemory& memory = one.memory.value();
    std::vector<std::string> remarks;
    if (one.lossy()) remarks.emplace_back("lossy");
    if (!one.fits) remarks.emplace_back(memory.exceeds_gpu() ? "too large" : "too tight");
    advice_.rows.push_back({index,
                            {row_label(one), step_text(one.step_ns),
                             (memory.lower_bound ? "> " : "") + gib_text(memory.needed()),
                             index == baseline_ ? "" : change_text(one.step_ns), join(remarks)}});
  }

  void write_rows() {
    const std::size_t lossless = choice_.lossless.value();
    add_row(lossless);
    for (const std::size_t index : choice_.lossy) {
      const auto gains = [&](const Candidate& one) {
        return one.fits && one.compressor == all_[index].compressor &&
               (1 + kMinDifference) * one.step_ns < all_[lossless].step_ns;
      };
      if (std::ranges::any_of(all_, gains)) add_row(index);
    }
    const Nanoseconds least = advice_.question.compute_ns.value();
    advice_.rows.push_back(
        {std::nullopt, {"no communication", step_text(least), "", change_text(least), "limit"}});
  }

  void write_choice(const Candidate& best, const Candidate& baseline) {
    const PeakMemory& memory = best.memory.value();
    advice_.outcome = "shard";
    advice_.action = "These switches change the numerics only by the order of sums:";
    if (&best == &baseline) {
      advice_.headline = fmt::format("With {}, the step is predicted to take {}.", best.label,
                                     step_text(best.step_ns));
      advice_.action = "Keep this setting, since no switch that the memory allows saves enough:";
    } else if (baseline.fits) {
      advice_.headline = fmt::format("\"{}\" is predicted to save {} of the step.", best.label,
                                     percent_text(saving(best.step_ns, baseline.step_ns)));
    } else {
      advice_.headline = fmt::format(
          "{} {}. With \"{}\", the step is predicted to take {}.", baseline.label,
          baseline.memory.value().exceeds_gpu() ? "does not fit"
                                                : "leaves less than 10 % of the memory free",
          best.label, step_text(best.step_ns));
    }
    advice_.notes.push_back(fmt::format("It needs {}.", parts_text(memory)));
    const Sharding& sharding = best.sharding.value();
    if (!baseline.sharding && sharding.param_dtype != DType::kFloat32) {
      advice_.action = fmt::format(
          "Unlike autocast, FSDP also keeps the residuals in {}, which changes the numerics "
          "slightly:",
          name_of(sharding.param_dtype));
    }
    if (best.lossy()) {
      advice_.action = fmt::format("The numerics change with {} (lossy), so check your loss:",
                                   join(lossy_switches(sharding, grad_dtype_), " and "));
    }
    if (memory.lower_bound) {
      advice_.action =
          "The activations are unknown, so the memory may not suffice. Start with this setting, "
          "and measure it:";
    }
    const auto tempts = [&](std::size_t index) {
      return all_[index].compressor == "int4" &&
             saving(all_[index].step_ns, best.step_ns) >= kMinLossyGain;
    };
    if (std::ranges::any_of(choice_.lossy, tempts)) advice_.notes.emplace_back(kInt4Warning);
  }

  void write_too_large() {
    const auto smallest = std::ranges::min_element(all_, {}, [](const Candidate& one) {
      return std::pair(one.lossy(), one.memory.value().needed());
    });
    add_row(static_cast<std::size_t>(smallest - all_.begin()));
    advice_.outcome = "too_large";
    advice_.headline = "This job does not fit into the GPU's memory with 10 % to spare.";
    advice_.notes.push_back(fmt::format("The smallest lossless setting needs {}.",
                                        parts_text(smallest->memory.value())));
  }

  SettingAdvice& advice_;
  const Choice& choice_;
  const std::vector<Candidate>& all_;
  std::size_t baseline_;
  DType grad_dtype_;
};

}  // namespace

Candidate sharded_candidate(const Sharding& sharding, DType grad_dtype) {
  std::vector<std::string> words = lossless_switches(sharding);
  const std::vector<std::string> lossy = lossy_switches(sharding, grad_dtype);
  words.insert(words.end(), lossy.begin(), lossy.end());
  Candidate candidate;
  candidate.label = words.empty()
                        ? kFsdpDefault
                        : std::string(sharding.replicas > 1 ? "" : kWithoutReplicas) + join(words);
  candidate.compressor = sharding.compressor == "none" && !lossy.empty()
                             ? name_of(sharding.reduce_dtype)
                             : sharding.compressor;
  // A second kind of loss counts more than all lossless switches together.
  candidate.complexity = kComplexityOfSharding + static_cast<int>(words.size() + 10 * lossy.size());
  candidate.sharding = sharding;
  return candidate;
}

SettingAdvice sharded_advice(Question question, const PeakMemory& ddp, const Profile& profile,
                             bool of_transformers) {
  SettingAdvice advice{std::move(question)};
  const Question& asked = advice.question;
  advice.choice = choose(asked.candidates, asked.baseline);
  // The faster settings spend memory, of which unknown activations may leave none.
  if (ddp.lower_bound && asked.candidates[asked.baseline.value()].fits)
    advice.choice.advised = asked.baseline;
  ShardedWriter(advice, profile.grad_dtype).write(ddp);
  if (const auto advised = advice.choice.advised) {
    advice.code = fsdp_code(profile, asked.candidates[*advised].sharding.value(), of_transformers);
  }
  return advice;
}

}  // namespace mergewise
