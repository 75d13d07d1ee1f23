// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/recommend/recommendation.hpp"

#include "bench/loaders/planning.hpp"
#include "bench/result/comparisons.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <limits>

namespace mergewise {
namespace {

// These result flags mean that a real cluster would show other numbers.
constexpr Flag kDistrusted[] = {Flag::kOversubscribed, Flag::kLinkEmulated, Flag::kFewSamples,
                                Flag::kDrift,          Flag::kMachineBound, Flag::kHostBound};

// Returns the fraction by which `slow` takes longer than `fast`, or nothing if either has too few
// samples.
std::optional<Difference> slower_by(const CaseRecord& slow, const CaseRecord& fast) {
  const PlanComparison compared = compare_cases(slow, fast);
  if (compared.ordering == Ordering::kTooFewSamples) return std::nullopt;
  const Interval& interval = compared.ratio.interval;
  return Difference{compared.ratio.value - 1,
                    {interval.low - 1, interval.high - 1, interval.confidence},
                    compared.ordering};
}

void find_missed_plan(Recommendation& found) {
  const auto usable = [&](const CaseRecord& record) {
    return suits_training(record.planned.plan, found.compressor != "none");
  };
  Nanoseconds to_beat = std::numeric_limits<double>::infinity();
  for (const CaseRecord& record : found.measured) {
    if (!usable(record)) continue;
    to_beat = std::min(to_beat, record.predicted.step_ns.value_or(to_beat) * (1 - kMinDifference));
  }
  for (const CaseRecord& record : found.failed) {
    const Nanoseconds predicted = record.predicted.step_ns.value_or(to_beat);
    if (record.outcome.status != CaseStatus::kPartial || !usable(record) || predicted >= to_beat)
      continue;
    to_beat = predicted;
    found.missed = record;
  }
  if (found.missed && !found.measured.empty()) found.advised = found.missed;
}

void compare_with_baseline(Recommendation& found, const MergePlan& baseline) {
  for (const CaseRecord& record : found.measured) {
    if (!found.baseline && record.planned.plan.groups == baseline.groups) found.baseline = record;
  }
  if (!found.baseline || !found.advised || found.missed) return;
  const auto slower = slower_by(*found.advised, *found.baseline);
  if (!slower) return;
  const bool same = found.advised->planned.plan.groups == baseline.groups;
  found.saved_against_baseline =
      same ? Difference{0, {0, 0, slower->interval.confidence}} : slower->negated();
}

void compare(Recommendation& found) {
  const std::vector<CaseRecord>& measured = found.measured;
  if (measured.size() > 1) {
    found.runner_up_slower = slower_by(measured[1], measured[0]);
  }
  const auto per_tensor = std::ranges::find_if(measured, [](const CaseRecord& record) {
    return record.choice.strategy == kPerTensorBaseline;
  });
  if (per_tensor == measured.end()) return;
  if (measured.size() == 1) {
    // Either all strategies gave the same plan, or the other plans failed, which allows no verdict.
    if (found.failed.empty()) found.verdict = Verdict::kNoDifference;
    return;
  }
  const bool wfbp_is_best = per_tensor == measured.begin();
  const auto slower = slower_by(measured[wfbp_is_best ? 1 : 0], *per_tensor);
  if (!slower) return;
  found.saved = slower->negated();
  if (!found.saved->matters()) {
    found.verdict = Verdict::kNoDifference;
  } else {
    found.verdict = wfbp_is_best ? Verdict::kDoNotMerge : Verdict::kMerge;
  }
}

Flags distrusted_flags(const std::vector<CaseRecord>& measured, bool one_host) {
  Flags flags;
  const auto has = [&](const Flag flag) {
    return std::ranges::any_of(
        measured, [&](const CaseRecord& record) { return record.outcome.flags.has(flag); });
  };
  for (const Flag flag : kDistrusted) {
    if (has(flag)) flags.add(flag);
  }
  if (one_host || has(Flag::kOneHost)) flags.add(Flag::kOneHost);
  return flags;
}

}  // namespace

const char* name_of(Verdict verdict) {
  switch (verdict) {
    case Verdict::kMerge:
      return "merge";
    case Verdict::kDoNotMerge:
      return "do_not_merge";
    case Verdict::kNoDifference:
      return "no_difference";
    case Verdict::kUnknown:
      break;
  }
  return "unknown";
}

std::optional<std::size_t> advised_case(const nlohmann::json& advice) {
  if (advice.is_null() || advice.at("settings").empty()) return std::nullopt;
  const nlohmann::json& setting = advice.at("settings").at(0);
  const std::size_t index = setting.at("advised").is_null()
                                ? setting.at("rows").at(0).at("candidate")
                                : setting.at("advised");
  return setting.at("candidates").at(index).at("case").get<std::size_t>();
}

Recommendation recommend(const std::vector<CaseRecord>& cases, const StrategyVerdict& verdict,
                         bool one_host, std::optional<std::size_t> advised) {
  Recommendation found;
  if (!cases.empty()) found.compressor = cases.front().set.compressor;
  if (!cases.empty() && why_untimed(cases.front().outcome.flags)) {
    found.flags = cases.front().outcome.flags;
    return found;
  }
  for (const CaseRecord& record : cases) {
    if (record.outcome.status == CaseStatus::kSkipped) {
      found.left_out.push_back(record);
    } else if (record.outcome.status != CaseStatus::kOk || !record.timed.summary) {
      found.failed.push_back(record);
    }
  }
  for (const JobRanking& ranking : verdict.rankings) {
    for (const RankedCase& row : ranking.rows) {
      if (cases[row.index].outcome.status == CaseStatus::kOk)
        found.measured.push_back(cases[row.index]);
    }
  }
  compare(found);
  if (advised) found.advised = cases.at(*advised);
  find_missed_plan(found);
  // Nothing can be said against merging while its best plan is untried.
  if (found.missed && found.verdict != Verdict::kMerge) found.verdict = Verdict::kUnknown;
  for (const CaseRecord& record : cases) {
    if (record.choice.strategy == kDdpBaseline) compare_with_baseline(found, record.planned.plan);
  }
  found.low_power = low_power_text(cases, verdict.rows, compare_plans(cases));
  *found.trust = trust_json(cases, verdict);
  found.flags = distrusted_flags(found.measured, one_host);
  return found;
}

}  // namespace mergewise
