// SPDX-License-Identifier: Apache-2.0
// Converts the advice to JSON, and sums up that of several settings.
#include "bench/core/text.hpp"
#include "bench/result/json_values.hpp"
#include "bench/result/result.hpp"
#include "bench/result/result_keys.hpp"
#include "bench/settings/bucket_caps.hpp"
#include "bench/tools/advice/advice.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>

namespace mergewise {
namespace {

// The order is that of AdviceOutcome.
constexpr std::array kOutcomeIds{"keep",      "buckets",   "compress", "shard",
                                 "too_large", "undecided", "unknown",  "ddp"};

constexpr const char* kNobodysTraining =
    "There is no advice, because a job with a slowed link or scaled layer times does not represent "
    "your training.";
constexpr const char* kTooLargeToTrain =
    "There is no advice, because the batch that gives the ratio fits the replay, but would not fit "
    "into the GPU's memory in a training. Measure your own with --model and --batch.";

const char* why_no_training(const Question& question) {
  return question.artificial ? kNobodysTraining : kTooLargeToTrain;
}

// Explains each switch of FSDP that the table has.
nlohmann::json terms_json(const SettingAdvice& advice) {
  nlohmann::json terms = nlohmann::json::array();
  for (const std::size_t index : shown_candidates(advice)) {
    const Candidate& candidate = advice.question.candidates[index];
    if (!candidate.shards()) continue;
    for (const SwitchName& used : switches_of(candidate.fsdp(), advice.question.training)) {
      const nlohmann::json term{{"name", used.name}, {"meaning", used.meaning}};
      if (!std::ranges::contains(terms, term)) terms.push_back(term);
    }
  }
  return terms;
}

nlohmann::json candidate_json(const Candidate& candidate, const Training& training,
                              bool with_memory) {
  nlohmann::json out{{"label", candidate_name(candidate, training)},
                     {"compressor", candidate.compressor()},
                     {"lossy", candidate.lossy()},
                     {"bucket_cap_mb", nullptr},
                     {"bucket_cap_mb_list", nullptr},
                     {"buckets", candidate.buckets},
                     {"step_ns", candidate.step_ns},
                     {"predicted", candidate.predicted},
                     {"fits", candidate.fits},
                     {"doubts", candidate.doubts.names()},
                     {"strategies", candidate.strategies},
                     {"case", nullptr}};
  const std::vector<Bytes> caps = candidate.shards() ? std::vector<Bytes>() : candidate.ddp().caps;
  if (caps.size() == 1) {
    out["bucket_cap_mb"] = cap_mebibytes(caps[0]);
  } else {
    for (const Bytes cap : caps) out["bucket_cap_mb_list"].push_back(cap_mebibytes(cap));
  }
  if (training.keeps_rule) out["options"] = to_json(candidate.ddp().rule.value().options);
  if (candidate.defers()) out["defer_updates"] = true;
  if (!candidate.plan_file.empty())
    out.update({{"plan_file", candidate.plan_file}, {"plan", *candidate.plan}});
  if (candidate.checkpoints()) out["checkpointing"] = true;
  if (!candidate.cases.empty()) out["case"] = candidate.cases.front();
  if (candidate.peak && (with_memory || training.keeps_rule))
    out["memory"] = to_json(*candidate.peak);
  if (candidate.peak && candidate.peak->lower_bound && candidate.fits) out["fits"] = nullptr;
  if (candidate.shards()) {
    out["sharding"] = to_json(candidate.sharding());
    out["collectives"] = to_json(candidate.traffic);
  }
  if (!candidate.timeline.spans.empty()) {
    out["groups"] = candidate.ends;
    out["predicted_spans"] = predicted_json(candidate.timeline);
  }
  return out;
}

nlohmann::json setting_json(const SettingAdvice& advice) {
  const Question& question = advice.question;
  nlohmann::json out{{"title", question.title},
                     {"cases", question.cases},
                     {"assumptions", question.assumptions},
                     {"framework", question.training.rules().id},
                     {"outcome", kOutcomeIds.at(static_cast<std::size_t>(advice.outcome))},
                     {"candidates", nlohmann::json::array()},
                     {"baseline", or_null(question.baseline)},
                     {"lossless", or_null(advice.choice.lossless)},
                     {"advised", or_null(advice.choice.advised)},
                     {"header", advice.table.header},
                     {"rows", nlohmann::json::array()},
                     {"headline", advice.headline},
                     {"notes", advice.notes},
                     {"doubt", advice.doubt},
                     {"action", advice.action},
                     {"code", advice.code}};
  if (!advice.requirements.empty() && !question.candidates.front().predicted)
    out["requirements"] = advice.requirements;
  // Scripts that were written when the call could be advised look here for the other advice.
  if (advice.choice.advised && std::ranges::any_of(question.candidates, &Candidate::defers))
    out["without_defer_updates"] = *advice.choice.advised;
  if (advice.choice.advised && question.sends && !question.training.named_framework &&
      !question.training.keeps_rule)
    out["notes"].push_back(kFrameworkHint);
  if (!question.is_a_training()) {
    out.update({{"artificial", true},
                {"headline", why_no_training(question)},
                {"notes", nlohmann::json::array()},
                {"action", ""},
                {"code", ""}});
  }
  const bool shards = std::ranges::any_of(question.candidates, &Candidate::shards);
  if (!advice.job->is_null()) out["job"] = *advice.job;
  if (const FsdpSettingsTable& table = advice.fsdp_settings;
      !table.rows.empty() && question.is_a_training())
    out["fsdp_settings"] = {
        {"header", table.header}, {"rows", table.rows}, {"warnings", table.warnings}};
  if (shards) out["terms"] = terms_json(advice);
  for (const Candidate& candidate : question.candidates) {
    out["candidates"].push_back(
        candidate_json(candidate, question.training, shards || candidate.checkpoints()));
  }
  for (const AdviceRow& row : advice.table.rows) {
    out["rows"].push_back({{"candidate", or_null(row.candidate)}, {"cells", row.cells}});
  }
  return out;
}

double saving_of(const SettingAdvice& advice, std::optional<std::size_t> index) {
  const Question& question = advice.question;
  if (!index || !question.baseline) return 0;
  return saving(question.candidates[*index].step_ns,
                question.candidates[*question.baseline].step_ns);
}

// Names the largest gain of a compressor that is not advised, if it exceeds `advised_saving`.
std::string unsafe_gain_text(std::span<const SettingAdvice> settings, double advised_saving) {
  std::string text;
  double largest = advised_saving;
  for (const SettingAdvice& job_advice : settings) {
    for (const std::size_t index : faster_but_unsafe(job_advice)) {
      if (saving_of(job_advice, index) <= largest) continue;
      largest = saving_of(job_advice, index);
      text = fmt::format("With {}, a step is up to {} shorter, but that is too lossy to advise.",
                         job_advice.question.candidates[index].compressor(), percent_text(largest));
    }
  }
  return text;
}

std::string overall_headline(std::span<const SettingAdvice> settings) {
  if (settings.empty()) return "There is no advice, since no setting of DDP has a usable time.";
  if (settings.size() == 1) return settings[0].headline;
  double lossless = 0;
  double lossy = 0;
  std::size_t changes = 0;
  std::size_t forced = 0;
  std::size_t compared = 0;
  bool predicted = false;
  for (const SettingAdvice& job_advice : settings) {
    if (!job_advice.choice.advised) continue;
    ++compared;
    predicted = job_advice.question.candidates[0].predicted;
    if (job_advice.choice.advised != job_advice.question.baseline)
      ++(saving_of(job_advice, job_advice.choice.advised) > 0 ? changes : forced);
    lossless = std::max(lossless, saving_of(job_advice, job_advice.choice.lossless));
    if (job_advice.choice.advised != job_advice.choice.lossless &&
        job_advice.question.candidates[*job_advice.choice.advised].lossy())
      lossy = std::max(lossy, saving_of(job_advice, job_advice.choice.advised));
  }
  std::vector<std::string> savings;
  if (lossless > 0) savings.push_back("up to " + percent_text(lossless) + " without loss");
  if (lossy > 0) savings.push_back("up to " + percent_text(lossy) + " with lossy compression");
  std::vector<std::string> sentences;
  const auto count = [&](std::string_view start, auto some) {
    if (some > 0)
      sentences.push_back(fmt::format("{} {} of {} jobs.", start, some, settings.size()));
  };
  const std::string unsafe = unsafe_gain_text(settings, std::max(lossless, lossy));
  count("A change pays in", changes);
  const bool is_limited = std::ranges::any_of(settings, compared_too_few);
  const auto unadvised =
      static_cast<std::size_t>(std::ranges::count_if(settings, [](const SettingAdvice& one) {
        return one.outcome == AdviceOutcome::kKeep && one.unadvised_gain != UnadvisedGain::kNone;
      }));
  if (changes == 0)
    count(fmt::format("{} in", no_change_text(is_limited, !unsafe.empty(), UnadvisedGain::kNone)),
          compared - forced - unadvised);
  if (changes == 0)
    count("Only an experimental change, or one that DDP cannot follow, pays in", unadvised);
  if (!savings.empty()) {
    sentences.push_back(fmt::format("It {} {}.", predicted ? "is predicted to save" : "saves",
                                    join(savings, ", and ")));
  }
  if (changes > 0 && unadvised > 0) {
    sentences.push_back(
        fmt::format("In {}, only an experimental change pays, or one that DDP cannot follow.",
                    counted(static_cast<std::int64_t>(unadvised), "further job")));
  }
  if (!unsafe.empty()) sentences.push_back(unsafe);
  count("The memory or the numerics need a slower setting in", forced);
  count("The advice is undecided in",
        std::ranges::count(settings, AdviceOutcome::kUndecided, &SettingAdvice::outcome));
  count("The job exceeds the GPU's memory in",
        std::ranges::count(settings, AdviceOutcome::kTooLarge, &SettingAdvice::outcome));
  count("No gain is known in",
        std::ranges::count(settings, AdviceOutcome::kUnknown, &SettingAdvice::outcome));
  count("The times are unsure in",
        std::ranges::count_if(
            settings, [](const SettingAdvice& job_advice) { return !job_advice.doubt.empty(); }));
  return join(sentences, " ");
}

}  // namespace

nlohmann::json advice_json(std::span<const SettingAdvice> settings) {
  const auto is_real = [](const SettingAdvice& advice) { return advice.question.is_a_training(); };
  std::string headline;
  if (std::ranges::all_of(settings, is_real)) {
    headline = overall_headline(settings);
  } else if (std::ranges::any_of(settings, is_real)) {
    std::vector<SettingAdvice> real;
    std::ranges::copy_if(settings, std::back_inserter(real), is_real);
    headline = overall_headline(real);
  } else {
    headline = why_no_training(settings.front().question);
  }
  nlohmann::json out{{"headline", headline}, {"settings", nlohmann::json::array()}};
  for (const SettingAdvice& job_advice : settings)
    out["settings"].push_back(setting_json(job_advice));
  return out;
}

}  // namespace mergewise
