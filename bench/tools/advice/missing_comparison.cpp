// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/missing_comparison.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/settings/step_text.hpp"
#include "bench/strategies/given_plan.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

constexpr const char* kUsualCaps = "1,5,25,100";

std::string run_with(const AdviceRequest& request, const std::string& flag,
                     const std::string& value) {
  return request.command_with ? fmt::format("run `{}`", request.command_with(flag, value))
                              : fmt::format("run its config with `{} {}`", flag, value);
}

void withdraw(SettingAdvice& advice, std::string headline, std::string action) {
  advice.outcome = AdviceOutcome::kUnknown;
  advice.choice.advised.reset();
  advice.headline = std::move(headline);
  advice.action = std::move(action);
  advice.code.clear();
  advice.notes.clear();
  write_table(advice, shown_candidates(advice));
}

// A planner that makes the same buckets has compared them with all others.
bool has_compared_buckets(const Question& question, std::span<const CaseRecord> cases) {
  if (question.candidates.size() > 1) return true;
  const CaseRecord& own = cases[question.candidates[0].cases[0]];
  const bool can_gain = own.predicted.step_ns && own.predicted.optimal_ns &&
                        saving(*own.predicted.optimal_ns, *own.predicted.step_ns) >= kMinBucketGain;
  return question.cases.size() > 1 && !can_gain;
}

std::string compressors_with_none(const Question& question) {
  std::vector<std::string> words{"none"};
  for (const Candidate& candidate : question.candidates) {
    std::string word(candidate.compressor());
    std::ranges::replace(word, ' ', ',');
    add_if_new(words, std::move(word));
  }
  return join(words, ",");
}

// Returns the run's strategies after `ddp`, or nothing if `--strategy` would not add DDP's default.
std::vector<std::string> strategies_with_ddp(const Question& question,
                                             std::span<const CaseRecord> cases) {
  std::vector<std::string> ids{"ddp"};
  for (const std::size_t index : question.cases) {
    const std::string& id = cases[index].choice.strategy;
    if (id == "ddp" || id == kGivenPlan) return {};
    add_if_new(ids, id);
  }
  return ids;
}

}  // namespace

void note_missing_comparison(SettingAdvice& advice, std::span<const CaseRecord> cases,
                             const AdviceRequest& request) {
  const Question& question = advice.question;
  if (request.one_compressor) return;
  if (!question.baseline && advice.outcome == AdviceOutcome::kUnknown) {
    if (const auto ids = strategies_with_ddp(question, cases); !ids.empty())
      advice.action =
          fmt::format("To compare, {}.", run_with(request, "--strategy", join(ids, ",")));
  }
  if (!question.baseline || advice.outcome != AdviceOutcome::kKeep) return;
  const Candidate& kept = question.candidates[*question.baseline];
  const std::string step = step_text(kept.step_ns, false);
  if (kept.lossy()) {
    withdraw(
        advice,
        fmt::format("With {}, the step takes {}. Its gain is unknown, because the uncompressed "
                    "step was not measured.",
                    kept.compressor(), step),
        fmt::format("To compare, {}.",
                    run_with(request, "--compressor", compressors_with_none(question))));
  } else if (!has_compared_buckets(question, cases)) {
    withdraw(advice,
             fmt::format("The step takes {}, and no other buckets for DDP were measured.", step),
             fmt::format("To compare, {}.", run_with(request, "--bucket-cap-mb", kUsualCaps)));
  }
}

SettingAdvice advice_for_unused_parameters(Question question, const AdviceRequest& request) {
  question.candidates.clear();
  SettingAdvice advice{std::move(question)};
  advice.headline =
      "Some parameters get no gradient, so DDP needs `find_unused_parameters=True`, and then "
      "builds "
      "other buckets than these.";
  advice.action =
      request.one_compressor
          ? fmt::format(
                "To measure them, give this model and device to `mergewise run --bucket-cap-mb "
                "{}`.",
                kUsualCaps)
          : fmt::format("To measure them, {}.", run_with(request, "--bucket-cap-mb", kUsualCaps));
  return advice;
}

}  // namespace mergewise
