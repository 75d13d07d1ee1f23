// SPDX-License-Identifier: Apache-2.0
// Formats a recommendation as text and as JSON.
#include "bench/core/size_list.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/result/json_values.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"
#include "bench/tools/advice/training_code.hpp"
#include "bench/tools/recommend/recommendation.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

std::string bucket_count_text(const CaseRecord& record) {
  const std::size_t buckets = record.planned.plan.ends().size();
  return buckets == 1 ? "one bucket" : fmt::format("{} buckets", buckets);
}

// The output's percentages are against DDP's default, so a difference from another plan is a time.
std::string difference_text(const Difference& difference, const CaseRecord& base) {
  const double step_ms = stated_summary(base).median / 1e6;
  const auto shown = [&](double part) { return fixed(part * step_ms, step_ms < 10 ? 3 : 1); };
  return fmt::format("{} ms ({} to {} ms)", shown(difference.part), shown(difference.interval.low),
                     shown(difference.interval.high));
}

const CaseRecord& wfbp_case(const Recommendation& found) {
  return *std::ranges::find_if(found.measured, [](const CaseRecord& record) {
    return record.choice.strategy == kPerTensorBaseline;
  });
}

std::string times_text(const CaseRecord& merged, const CaseRecord& alone) {
  return fmt::format("{} instead of {}", human_time(stated_summary(merged).median),
                     human_time(stated_summary(alone).median));
}

std::string no_difference_text(const Recommendation& found) {
  if (!found.saved) {
    return "it makes no difference: every strategy makes the same plan, every tensor alone";
  }
  const bool wfbp_is_best = found.measured[0].choice.strategy == kPerTensorBaseline;
  const CaseRecord& merged = found.measured[wfbp_is_best ? 1 : 0];
  const char* why =
      found.saved->distinguishable() ? "which is below 1 %" : "which is within the noise";
  return fmt::format(
      "{}: merging as {} ({}) saves {} compared with sending every tensor alone, {}",
      found.saved->ordering == Ordering::kInconclusive ? "undecided" : "it makes no difference",
      merged.choice.strategy, bucket_count_text(merged),
      difference_text(*found.saved, wfbp_case(found)), why);
}

std::string verdict_text(const Recommendation& found) {
  if (const auto untimed = why_untimed(found.flags)) return "no verdict: " + *untimed;
  switch (found.verdict) {
    case Verdict::kMerge:
      return fmt::format("merge as {}: {}, saves {} compared with sending every tensor alone ({})",
                         found.measured[0].choice.strategy, bucket_count_text(found.measured[0]),
                         difference_text(*found.saved, wfbp_case(found)),
                         times_text(found.measured[0], wfbp_case(found)));
    case Verdict::kDoNotMerge: {
      const Difference lost = found.saved->negated();
      return fmt::format(
          "do not merge: sending every tensor alone is the fastest; merging as {} ({}) loses {} "
          "({})",
          found.measured[1].choice.strategy, bucket_count_text(found.measured[1]),
          difference_text(lost, found.measured[0]),
          times_text(found.measured[1], found.measured[0]));
    }
    case Verdict::kNoDifference:
      return no_difference_text(found);
    case Verdict::kUnknown:
      break;
  }
  return "no verdict: too little was measured to compare merging with sending every tensor alone";
}

std::optional<double> prediction_error(const CaseRecord& record) {
  if (!record.predicted.step_ns || !record.timed.summary) return std::nullopt;
  return *record.predicted.step_ns / record.timed.summary->median - 1;
}

double largest_error(const Recommendation& found) {
  double largest = 0;
  for (const CaseRecord& record : found.measured) {
    largest = std::max(largest, std::abs(prediction_error(record).value_or(0)));
  }
  return largest;
}

nlohmann::json difference_json(const std::optional<Difference>& difference) {
  if (!difference) return nullptr;
  return {{"part", difference->part},
          {"low", difference->interval.low},
          {"high", difference->interval.high},
          {"confidence", difference->interval.confidence},
          {"distinguishable", difference->distinguishable()},
          {"matters", difference->matters()}};
}

nlohmann::json plan_json(const CaseRecord& record) {
  nlohmann::json plan{{"strategy", record.choice.strategy},
                      {"groups", record.planned.plan.ends().size()},
                      {"status", name_of(record.outcome.status)},
                      {"reason", record.outcome.reason},
                      {"predicted_ns", or_null(record.predicted.step_ns)},
                      {"median_ns", nullptr},
                      {"low_ns", nullptr},
                      {"high_ns", nullptr},
                      {"prediction_error", or_null(prediction_error(record))},
                      {"flags", record.outcome.flags.names()}};
  if (record.timed.summary) {
    const Summary summary = stated_summary(record);
    plan["median_ns"] = summary.median;
    plan["low_ns"] = summary.interval.low;
    plan["high_ns"] = summary.interval.high;
  }
  return plan;
}

}  // namespace

std::string plan_line(const Recommendation& recommendation, const RecommendationFiles& files) {
  if (!recommendation.advised) return "";
  const bool is_unproven = recommendation.undecided || recommendation.missed ||
                           recommendation.verdict == Verdict::kUnknown ||
                           !distrust_causes(*recommendation.advised).empty();
  return fit_to_terminal(fmt::format("Plan:   {} (the buckets of {}{})\n", files.plan.string(),
                                     recommendation.advised->choice.strategy,
                                     is_unproven ? ", not proven to be the best" : ""));
}

std::string plan_uses_text(const Recommendation& recommendation, const RecommendationFiles& files) {
  if (!recommendation.advised || recommendation.compressor != "none") return "";
  return fmt::format(
      "To train with the plan:\n"
      "- any PyTorch: give it to load_plan() of mergewise_torch (docs/pytorch.md)\n"
      "- Horovod: mergewise plan --profile {} --strategy {} --export horovod\n",
      shell_word(files.profile), recommendation.advised->choice.strategy);
}

nlohmann::json recommendation_json(const Recommendation& recommendation,
                                   const RecommendationFiles& files) {
  const std::vector<CaseRecord>& measured = recommendation.measured;
  nlohmann::json json{{"schema", "mergewise/recommendation/1"},
                      {"verdict", name_of(recommendation.verdict)},
                      {"text", verdict_text(recommendation)},
                      {"against", kPerTensorBaseline},
                      {"saved", difference_json(recommendation.saved)},
                      {"saved_against_ddp", difference_json(recommendation.saved_against_baseline)},
                      {"advised", nullptr},
                      {"bucket_cap_mb_list", nullptr},
                      {"needs_more_time", recommendation.missed.has_value()},
                      {"runner_up_slower", difference_json(recommendation.runner_up_slower)},
                      {"fastest", nullptr},
                      {"runner_up", nullptr},
                      {"largest_prediction_error", nullptr},
                      {"trust_for_a_cluster", recommendation.flags.empty()},
                      {"trust", *recommendation.trust},
                      {"low_power", text_or_null(recommendation.low_power)},
                      {"flags", recommendation.flags.names()},
                      {"plans", nlohmann::json::array()},
                      {"plan", nullptr},
                      {"profile", files.profile.string()},
                      {"result", files.result.string()}};
  if (why_untimed(recommendation.flags)) json["profile"] = nullptr;
  if (recommendation.compressor != "none") {
    json["compressor"] = recommendation.compressor;
    json["compress_call"] = compressing_call(recommendation.compressor);
  }
  if (!measured.empty()) {
    json["fastest"] = measured[0].choice.strategy;
    json["largest_prediction_error"] = largest_error(recommendation);
  }
  if (recommendation.advised) {
    json["advised"] = recommendation.advised->choice.strategy;
    json["plan"] = files.plan.string();
    json["bucket_cap_mb_list"] = in_mebibytes(recommendation.caps);
  }
  if (measured.size() > 1) json["runner_up"] = measured[1].choice.strategy;
  for (const auto* part : {&measured, &recommendation.failed, &recommendation.left_out}) {
    for (const CaseRecord& record : *part) json["plans"].push_back(plan_json(record));
  }
  return json;
}

}  // namespace mergewise
