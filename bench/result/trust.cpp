// SPDX-License-Identifier: Apache-2.0
#include "bench/result/trust.hpp"

#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/untimed.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <string_view>

namespace mergewise {
namespace {

using TimedCases = std::vector<const CaseRecord*>;

TimedCases with_flag(TimedCases cases, Flag flag) {
  std::erase_if(cases,
                [flag](const CaseRecord* record) { return !record->outcome.flags.has(flag); });
  return cases;
}

bool any_stopped_by(const TimedCases& cases, std::string_view reason) {
  return std::ranges::any_of(
      cases, [reason](const CaseRecord* record) { return record->timed.stopped == reason; });
}

std::string sample_count_text(const TimedCases& cases) {
  const auto [fewest, largest] =
      std::ranges::minmax_element(cases, [](const CaseRecord* a, const CaseRecord* b) {
        return a->timed.summary->count < b->timed.summary->count;
      });
  const std::size_t low = (*fewest)->timed.summary->count;
  const std::size_t high = (*largest)->timed.summary->count;
  return (low == high ? "" : fmt::format("{} to ", low)) +
         counted(static_cast<std::int64_t>(high), "sample");
}

TimedCases timed_cases(std::span<const CaseRecord> cases) {
  TimedCases timed;
  for (const CaseRecord& record : cases) {
    if (is_timed(record)) timed.push_back(&record);
  }
  return timed;
}

Flags causes_among(const TimedCases& cases) {
  Flags causes;
  for (const Flag flag :
       {Flag::kDrift, Flag::kFewSamples, Flag::kHostBound, Flag::kMachineBound, Flag::kUnstable}) {
    if (!with_flag(cases, flag).empty()) causes.add(flag);
  }
  return causes;
}

nlohmann::json level_and_causes(const TimedCases& cases) {
  const Flags causes = causes_among(cases);
  return {{"level", causes.empty() ? "trusted" : "distrusted"}, {"causes", causes.names()}};
}

std::string distrust_remedy(const TimedCases& timed) {
  const TimedCases few = with_flag(timed, Flag::kFewSamples);
  const TimedCases unstable = with_flag(timed, Flag::kUnstable);
  std::vector<std::string> changes;
  // The budget also cuts the warm-up short.
  if (any_stopped_by(few, "budget") || any_stopped_by(unstable, "budget")) {
    changes.emplace_back("a larger --budget");
  }
  if (any_stopped_by(few, "max") || any_stopped_by(few, "target")) {
    changes.emplace_back("--samples 10 or more");
  }
  if (!with_flag(timed, Flag::kHostBound).empty()) changes.emplace_back("a larger batch");
  return fmt::format(
      "run again on an idle machine{}{}", changes.empty() ? "" : " with " + join_with_and(changes),
      with_flag(timed, Flag::kMachineBound).empty() ? "" : ", or emulate a slower link");
}

std::string warning_on(const std::string& times, const TimedCases& timed) {
  std::vector<std::string> causes;
  const auto add_cause = [&](const TimedCases& some, const std::string& what) {
    const auto all = static_cast<std::int64_t>(timed.size());
    const std::string of_all = causes.empty() ? " of " + counted(all, "case") : "";
    causes.push_back(fmt::format("{}{} {}", some.size(), of_all, what));
  };
  const TimedCases few = with_flag(timed, Flag::kFewSamples);
  const TimedCases bound = with_flag(timed, Flag::kMachineBound);
  const TimedCases unstable = with_flag(timed, Flag::kUnstable);
  if (!few.empty()) add_cause(few, "got only " + sample_count_text(few));
  if (!bound.empty()) add_cause(bound, "measured this machine instead of the emulated link");
  if (const TimedCases waited = with_flag(timed, Flag::kHostBound); !waited.empty())
    add_cause(waited, "measured the host instead of the GPU");
  if (const TimedCases drifted = with_flag(timed, Flag::kDrift); !drifted.empty())
    add_cause(drifted, "drifted during the measurement");
  if (!unstable.empty()) add_cause(unstable, "did not settle during warm-up");
  if (causes.empty()) return "";
  return fmt::format("Do not trust {}: {}, so {}.", times, join_with_and(causes),
                     distrust_remedy(timed));
}

// One disturbed case says nothing against the others, so it is named.
std::string distrusted_times(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  constexpr std::size_t kMaxNamed = 3;
  std::vector<std::string> names;
  for (std::size_t i = 0; i < verdict.rows.size(); ++i) {
    if (verdict.rows[i].distrust.empty()) continue;
    std::string& name = names.emplace_back();
    if (names.size() > kMaxNamed) continue;
    name = "`" + case_name(cases[i], verdict.rows[i]) + "`";
    if (verdict.has_several_jobs()) name += " on " + job_name(cases, verdict, i);
  }
  if (names.empty() || names.size() == timed_cases(cases).size()) return "these times";
  return (names.size() > 1 ? "the times of " : "the time of ") + join_with_and(names, kMaxNamed);
}

}  // namespace

bool is_timed(const CaseRecord& record) {
  return record.timed.summary && record.outcome.status != CaseStatus::kFailed &&
         !why_untimed(record.outcome.flags);
}

Flags distrust_causes(const CaseRecord& record) {
  return is_timed(record) ? causes_among({&record}) : Flags();
}

nlohmann::json trust_json(const CaseRecord& record) { return level_and_causes({&record}); }

nlohmann::json trust_json(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  nlohmann::json trust = level_and_causes(timed_cases(cases));
  trust["text"] = distrust_text(cases, verdict);
  if (!trust["causes"].empty()) trust["remedy"] = distrust_remedy(timed_cases(cases));
  if (std::ranges::all_of(
          cases, [](const auto& one) { return one.outcome.status == CaseStatus::kSkipped; }))
    return {{"level", "distrusted"}, {"causes", {"no_samples"}}, {"text", "No case was measured."}};
  return trust;
}

std::string distrust_text(std::span<const CaseRecord> cases, const std::string& times) {
  return warning_on(times, timed_cases(cases));
}

std::string distrust_text(std::span<const CaseRecord> cases, const StrategyVerdict& verdict) {
  return warning_on(distrusted_times(cases, verdict), timed_cases(cases));
}

}  // namespace mergewise
