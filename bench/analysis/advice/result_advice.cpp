// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/advice/result_advice.hpp"

#include "bench/analysis/advice/predicted_candidates.hpp"
#include "bench/analysis/advice/training_code.hpp"
#include "bench/analysis/advice/uncertainty.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/measure/result/case_labels.hpp"
#include "bench/measure/result/comparisons.hpp"
#include "bench/measure/result/trust.hpp"
#include "bench/measure/result/untimed.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <map>

namespace mergewise {
namespace {

// A resumed case has only its boundaries in `plan`, and keeps the rest as it was stored.
bool is_settable(const CaseRecord& record) {
  return !record.plan.groups.empty() && record.stored_sends->is_null() &&
         suits_training(record.plan, record.compressor != "none") &&
         (record.sweep.empty() || record.sweep == kUnswept);
}

void link_case(Candidate& candidate, std::size_t index, const CaseRecord& record) {
  candidate.cases.push_back(index);
  if (std::ranges::count(candidate.strategies, record.strategy) == 0)
    candidate.strategies.push_back(record.strategy);
}

// The profiles of a resumed run's earlier cases are kept as JSON.
Profile profile_of_case(const Result& result, const CaseRecord& record) {
  if (const auto found = result.profiles.find(record.profile); found != result.profiles.end())
    return found->second;
  return profile_from(parse_text(result.earlier->at("profiles").at(record.profile).dump(),
                                 record.profile, kDataLimits));
}

std::vector<Question> questions_of(std::span<const CaseRecord> cases) {
  std::vector<Question> questions;
  std::map<std::pair<std::string, double>, std::size_t> known;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    const std::string title = setting_label(cases[i]);
    const auto [entry, is_new] = known.try_emplace({title, cases[i].gbps}, questions.size());
    if (is_new) questions.push_back({title});
    questions[entry->second].cases.push_back(i);
  }
  for (Question& question : questions) {
    std::vector<Options> ddp;
    question.sends = false;
    for (const std::size_t i : question.cases) {
      if (cases[i].strategy == kDdpBaseline) ddp.push_back(cases[i].options);
      question.sends = question.sends || cases[i].ranks > 1 || cases[i].link.has_value();
    }
    question.current = current_setting(ddp);
    question.untried = "To see what compression saves, add `--compressor none,int8`.";
  }
  return questions;
}

// Without an uncompressed time, the user's buckets with the first compressor are the baseline.
void find_baseline(Question& question) {
  const std::vector<Candidate>& all = question.candidates;
  const bool only_lossy = std::ranges::all_of(all, &Candidate::lossy);
  for (std::size_t i = 0; i < all.size() && !question.baseline; ++i) {
    if (all[i].complexity == 0 && all[i].lossy() == only_lossy) question.baseline = i;
  }
}

// Returns the shortest caps for a measured plan, or nothing if the user's DDP cannot be given it.
std::optional<std::vector<Bytes>> caps_for(const CaseRecord& record, const TimeModel& model,
                                           const DdpSetting& current) {
  const std::vector<std::size_t> ends = record.plan.ends();
  std::vector<std::vector<Bytes>> named{current.caps, {}};
  if (record.strategy == kDdpBaseline && current.find_unused)
    named.push_back(ddp_setting(record.options).caps);
  for (const std::vector<Bytes>& caps : named) {
    if (ends_of(model, {caps, current.find_unused}) == ends) return caps;
  }
  if (current.find_unused) return std::nullopt;
  return shortest_caps(model, ends);
}

void add_measured_candidates(Question& question, const Result& result) {
  std::optional<TimeModel> model;  // Only its sizes matter, which all compressors share.
  std::vector<Candidate>& all = question.candidates;
  for (const std::size_t i : question.cases) {
    const CaseRecord& record = result.cases[i];
    if (!is_timed(record) || !is_settable(record)) continue;
    const std::vector<std::size_t> ends = record.plan.ends();
    auto same = std::ranges::find_if(all, [&](const Candidate& one) {
      return one.compressor == record.compressor && one.ends == ends;
    });
    if (same == all.end()) {
      if (!model) model.emplace(profile_of_case(result, record));
      check(record.plan, model->tensor_count());
      const auto caps = caps_for(record, *model, question.current);
      if (!caps) continue;
      same = all.insert(same, ddp_candidate(record.compressor, *caps, ends, question.current));
    }
    link_case(*same, i, record);
  }
  for (Candidate& one : all) {
    const std::size_t typical = typical_case(result.cases, one.cases);
    std::swap(one.cases.front(), *std::ranges::find(one.cases, typical));
    one.step_ns = result.cases[typical].summary.value().median;
    one.predicted = false;
    one.doubts = trust_json(result.cases[typical]).at("causes");
  }
}

// A case that the run never reached has no plan yet, so it may have any.
std::vector<const CaseRecord*> missing_cases(const Question& question,
                                             std::span<const CaseRecord> cases) {
  std::vector<const CaseRecord*> missing;
  for (const std::size_t i : question.cases) {
    const CaseRecord& record = cases[i];
    if (record.status == CaseStatus::kSkipped || is_timed(record)) continue;
    const auto has_its_plan = [&](const Candidate& one) {
      return one.compressor == record.compressor && one.ends == record.plan.ends();
    };
    if (record.plan.groups.empty() ||
        (is_settable(record) && std::ranges::none_of(question.candidates, has_its_plan)))
      missing.push_back(&record);
  }
  return missing;
}

std::optional<SettingAdvice> advise_on_run(Question question, const Result& result) {
  if (result.name != "recommend" && sends_nothing(result.cases[question.cases[0]].flags))
    return std::nullopt;
  add_measured_candidates(question, result);
  if (question.candidates.empty()) return std::nullopt;
  find_baseline(question);
  const std::vector<Candidate> all = question.candidates;
  const auto compare = [&](std::size_t one, std::size_t other) {
    return compare_pair(result.cases, all[one].cases, all[other].cases);
  };
  question.evidence.measurably_faster = [&](std::size_t one, std::size_t other) {
    return compare(one, other).ordering == Ordering::kFaster;
  };
  const std::optional<std::size_t> baseline = question.baseline;
  const CaseRecord& record = result.cases[all[baseline.value_or(0)].cases[0]];
  question.compute_ns = record.compute_alone_ns;
  if (record.link)
    question.title += fmt::format(", emulated link of {:.6g} Gbit/s", record.link->gbps);
  if (result.name == "recommend")
    question.untried = "To see what compression saves, run this again with `--compressor int8`.";
  SettingAdvice advice = advise(std::move(question));
  if (const auto advised = advice.choice.advised; baseline && advised && advised != baseline) {
    const Interval ratio = compare(*advised, *baseline).ratio.interval;
    advice.headline.insert(
        advice.headline.size() - 1,
        fmt::format(" ({} to {})", fixed(100 * (1 - ratio.high), 1), percent_text(1 - ratio.low)));
  }
  add_uncertainty(advice, result.cases, missing_cases(advice.question, result.cases));
  return advice;
}

std::optional<SettingAdvice> advise_on_simulation(Question question, const Result& result) {
  std::map<std::string, std::vector<const CaseRecord*>> by_compressor;
  bool fits = true;
  for (const std::size_t i : question.cases) {
    const CaseRecord& record = result.cases[i];
    if (!is_settable(record) || !result.profiles.contains(record.profile)) continue;
    by_compressor[record.compressor].push_back(&record);
    question.compute_ns = record.compute_alone_ns;
    fits = fits && std::ranges::count(record.flags, "exceeds_memory") == 0;
  }
  const auto profile_with = [&](const std::string& compressor) {
    return result.profiles.at(by_compressor.at(compressor)[0]->profile);
  };
  for (const auto& [compressor, cases] : by_compressor) {
    const TimeModel model(profile_with(compressor));
    if (!model.has_transfer_cost()) continue;
    for (Candidate& one :
         predicted_candidates(model, compressor, question.current, known_plans(cases))) {
      one.fits = fits;
      question.candidates.push_back(std::move(one));
    }
  }
  if (question.candidates.empty()) return std::nullopt;
  link_cases(question.candidates, result.cases, question.cases);
  find_baseline(question);
  SettingAdvice advice = advise(std::move(question));
  add_timelines(advice, profile_with);
  return advice;
}

}  // namespace

DdpSetting current_setting(std::span<const Options> ddp_options) {
  const auto is_default = [](const DdpSetting& one) {
    return one.caps.empty() && !one.find_unused;
  };
  if (ddp_options.empty() || std::ranges::any_of(ddp_options, is_default, ddp_setting)) return {};
  return ddp_setting(ddp_options.front());
}

std::vector<SettingAdvice> advise_on(const Result& result) {
  std::vector<SettingAdvice> settings;
  for (Question& question : questions_of(result.cases)) {
    auto advice =
        (result.simulated ? advise_on_simulation : advise_on_run)(std::move(question), result);
    if (advice) settings.push_back(std::move(*advice));
  }
  return settings;
}

void link_cases(std::span<Candidate> candidates, std::span<const CaseRecord> cases,
                std::span<const std::size_t> indices) {
  for (const std::size_t i : indices) {
    if (!is_settable(cases[i])) continue;
    const std::vector<std::size_t> ends = cases[i].plan.ends();
    for (Candidate& one : candidates) {
      if (one.compressor == cases[i].compressor && one.ends == ends) link_case(one, i, cases[i]);
    }
  }
}

void add_timelines(SettingAdvice& advice,
                   const std::function<Profile(const std::string&)>& profile_with) {
  for (const auto index :
       {advice.question.baseline, advice.choice.lossless, advice.choice.advised}) {
    if (!index) continue;
    Candidate& one = advice.question.candidates[*index];
    if (one.sharding || !one.cases.empty() || !one.timeline.spans.empty()) continue;
    const TimeModel model(profile_with(one.compressor));
    one.ends = ends_of(model, {one.caps, advice.question.current.find_unused});
    one.timeline = predict(model, plan_from_ends(kDdpBaseline, one.ends, model.collective()));
  }
}

}  // namespace mergewise
