// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/result_advice.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/ddp_order.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/comparisons.hpp"
#include "bench/result/trust.hpp"
#include "bench/result/untimed.hpp"
#include "bench/settings/bucket_caps.hpp"
#include "bench/settings/predicted_candidates.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/tools/advice/deferring_advice.hpp"
#include "bench/tools/advice/freezing_advice.hpp"
#include "bench/tools/advice/missing_comparison.hpp"
#include "bench/tools/advice/uncertainty.hpp"
#include "bench/verdict/baseline.hpp"
#include "bench/verdict/rows.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <map>

namespace mergewise {
namespace {

bool is_settable(const CaseRecord& record) {
  return !record.planned.plan.groups.empty() &&
         suits_training(record.planned.plan, record.set.compressor != "none") && !is_swept(record);
}

// Where DDP can follow such a strategy, it has made the plan of `robust`.
bool fell_back(const CaseRecord& record, const CaseRow& row) {
  return extends_robust(record.choice.strategy) && !row.replaces_built_in;
}

void link_case(Candidate& candidate, std::size_t index, const CaseRecord& record,
               const CaseRow& row) {
  const auto add = [&](std::vector<std::string>& names, const std::string& own) {
    const std::string name = fell_back(record, row) ? kRobustStrategy : own;
    add_if_new(names, name);
  };
  candidate.cases.push_back(index);
  add(candidate.strategies, record.choice.strategy);
  add(candidate.labels, row.label);
}

bool is_too_large_to_train(const CaseRecord& record) {
  return record.outcome.flags.has(Flag::kTooLargeToTrain);
}

std::vector<Question> questions_of(std::span<const CaseRecord> cases) {
  std::vector<Question> questions;
  std::map<JobKey, std::size_t> known;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    const auto [entry, is_new] = known.try_emplace(key_of(cases[i].job), questions.size());
    if (is_new) questions.push_back({setting_label(cases[i])});
    questions[entry->second].cases.push_back(i);
    questions[entry->second].artificial =
        cases[i].job.ratio_fit && cases[i].job.ratio_fit->is_artificial();
    if (cases[i].job.ratio_fit && is_too_large_to_train(cases[i]))
      questions[entry->second].too_large = true;
  }
  return questions;
}

// A job that was not reached has no profile.
bool has_unused_parameters(const Question& question, const Result& result) {
  const auto usable = std::ranges::find_if(question.cases, [&](std::size_t i) {
    return is_timed(result.cases[i]) && !result.cases[i].planned.plan.groups.empty();
  });
  return usable != question.cases.end() &&
         result.profiles.at(result.cases[*usable].set.profile).find_unused_parameters;
}

void describe_training(Question& question, const Result& result, const AdviceRequest& request) {
  Training& training = question.training;
  training.named_framework = request.framework;
  training.uses_nccl = result.simulated || (result.config->is_object() &&
                                            result.config->value("collective", "") == "nccl");
  std::vector<Options> ddp;
  question.sends = false;
  for (const std::size_t i : question.cases) {
    const CaseRecord& record = result.cases[i];
    if (record.choice.strategy == kDdpBaseline) ddp.push_back(record.choice.options);
    question.sends = question.sends || record.job.ranks > 1;
    training.ranks = std::max(training.ranks, record.job.ranks);
    if (record.set.compute && record.set.compute->precision == "fp16")
      training.has_loss_scale = true;
  }
  training.current = current_setting(ddp, training.rules(), false);
  training.has_unused_parameters = has_unused_parameters(question, result);
  if (training.has_unused_parameters) training.current.find_unused = true;
  question.untried = request.one_compressor
                         ? "To see what compression saves, run this again with `--compressor int8`."
                         : "To see what compression saves, add `--compressor none,int8`.";
}

void describe_model(Question& question, const CaseRecord& record, const Profile& profile) {
  question.training.micro_batches = profile.accumulation;
  if (profile.param_dtype == DType::kFloat16) question.training.has_loss_scale = true;
  question.samples_per_step = samples_per_step(record, question.training);
  question.compute_ns = record.compute_alone_ns;
}

// Without an uncompressed time, the user's buckets with the first compressor are the baseline.
void find_baseline(Question& question) {
  const std::vector<Candidate>& all = question.candidates;
  const bool only_lossy = std::ranges::all_of(all, &Candidate::lossy);
  for (std::size_t i = 0; i < all.size() && !question.baseline; ++i) {
    if (!changes_buckets(all[i].ddp(), question.training) && all[i].lossy() == only_lossy)
      question.baseline = i;
  }
}

// Returns the shortest caps for a measured plan, or nothing if the user's DDP cannot be given it.
std::optional<std::vector<Bytes>> caps_for(const CaseRecord& record, const TimeModel& model,
                                           const DdpSetting& current) {
  const std::vector<std::size_t> ends = record.planned.plan.ends();
  std::vector<std::vector<Bytes>> named{current.caps, {}};
  if (record.choice.strategy == kDdpBaseline && current.find_unused)
    named.push_back(ddp_setting(record.choice.options).caps);
  for (const std::vector<Bytes>& caps : named) {
    if (ends_of(model, {caps, current.find_unused}) == ends) return caps;
  }
  if (current.find_unused) return std::nullopt;
  return shortest_caps(model, ends);
}

// Many caps give the same buckets, and the user knows them by the one that was measured.
void use_measured_cap(Candidate& candidate, const Training& training,
                      std::span<const CaseRecord> cases) {
  if (!changes_buckets(candidate.ddp(), training)) return;
  for (const std::size_t i : candidate.cases) {
    if (cases[i].choice.strategy != kDdpBaseline) continue;
    DdpSetting own = ddp_setting(cases[i].choice.options);
    own.compressor = candidate.ddp().compressor;
    if (own.caps.size() != 1 || own.find_unused != candidate.ddp().find_unused ||
        (!can_set(own, training) && can_set(candidate.setting, training)))
      continue;
    candidate.setting = own;
    return;
  }
}

void add_measured_candidates(Question& question, const Result& result,
                             std::span<const CaseRow> rows) {
  std::optional<TimeModel> model;  // Only its sizes matter, which all compressors share.
  std::vector<Candidate>& all = question.candidates;
  for (const std::size_t i : question.cases) {
    const CaseRecord& record = result.cases[i];
    if (!is_timed(record) || !is_settable(record)) continue;
    const std::vector<std::size_t> ends = record.planned.plan.ends();
    auto same = std::ranges::find_if(all, [&](const Candidate& candidate) {
      return candidate.compressor() == record.set.compressor && candidate.ends == ends;
    });
    if (same == all.end()) {
      if (!model) model.emplace(result.profiles.at(record.set.profile));

      const auto caps = caps_for(record, *model, question.training.current);
      if (!caps) continue;
      same = all.insert(same, {.setting = DdpSetting{*caps, question.training.current.find_unused,
                                                     record.set.compressor},
                               .ends = ends,
                               .buckets = ends.size()});
    }
    link_case(*same, i, record, rows[i]);
  }
  for (Candidate& candidate : all) {
    const std::size_t typical = named_case(result.cases, candidate.cases);
    const CaseRecord& named = result.cases[typical];
    if (changes_buckets(candidate.ddp(), question.training) &&
        named.choice.strategy != kDdpBaseline) {
      candidate.named_after =
          fell_back(named, rows[typical]) ? kRobustStrategy : rows[typical].label;
      candidate.is_named_robust =
          fell_back(named, rows[typical]) || named.choice.strategy == kRobustStrategy;
    }
    std::swap(candidate.cases.front(), *std::ranges::find(candidate.cases, typical));
    use_measured_cap(candidate, question.training, result.cases);
    candidate.step_ns = stated_summary(named).median;
    candidate.predicted = false;
    candidate.doubts = rows[typical].distrust;
  }
}

// A run knows no activations, so this counts the weights, Adam's moments, the gradients and DDP's
// buckets.
bool has_memory_to_defer(const Result& result, const CaseRecord& record, const Profile& profile) {
  constexpr double kCopiesUnderDdp = 5;
  if (is_too_large_to_train(record)) return false;
  const auto memory = "/gpu/memory_bytes"_json_pointer;
  if (!result.environment->contains(memory) || !result.environment->at(memory).is_number())
    return true;
  return (1 + kCopiesUnderDdp / 2) * deferring_bytes(profile) <
         result.environment->at(memory).get<double>();
}

void show_measured_deferring(SettingAdvice& advice, const Result& result,
                             std::span<const CaseRow> rows) {
  const Question& question = advice.question;
  if (!may_defer(question)) return;
  const auto found = std::ranges::find_if(question.cases, [&](std::size_t i) {
    const CaseRecord& record = result.cases[i];
    return runs_with_defer_updates(record, rows[i]) && is_timed(record) && !is_swept(record);
  });
  if (found == question.cases.end()) return;
  const CaseRecord& record = result.cases[*found];
  const Candidate& baseline = question.candidates[question.baseline.value()];
  Candidate candidate{.setting = deferring_setting(question.training),
                      .step_ns = stated_summary(record).median,
                      .predicted = false,
                      .doubts = rows[*found].distrust};
  link_case(candidate, *found, record, rows[*found]);
  // The best buckets may not have been measured, so their prediction counts too.
  const CaseRecord& own = result.cases[baseline.cases[0]];
  std::optional<Nanoseconds> optimum;
  if (own.predicted.optimal_ns && own.predicted.step_ns)
    optimum = baseline.step_ns * *own.predicted.optimal_ns / *own.predicted.step_ns;
  if (!deferring_pays(question, candidate.step_ns, optimum)) return;
  if (compare_pair(result.cases, candidate.cases, baseline.cases).ordering != Ordering::kFaster)
    return;
  const Profile& profile = result.profiles.at(record.set.profile);

  candidate.fits = has_memory_to_defer(result, record, profile);
  show_deferring(advice, std::move(candidate), record.planned.plan, profile, true);
}

// The run's table shows such a row, although it is no candidate.
bool other_runtime_gains(const Question& question, std::span<const CaseRecord> cases) {
  if (!question.baseline) return false;
  const Candidate& baseline = question.candidates[*question.baseline];
  return std::ranges::any_of(question.cases, [&](std::size_t i) {
    const CaseRecord& record = cases[i];
    return is_timed(record) && !is_swept(record) && !is_settable(record) &&
           record.set.compressor == baseline.compressor() &&
           compare_pair(cases, {i}, baseline.cases).ordering == Ordering::kFaster;
  });
}

// A case that the run never reached has no plan yet, so it may have any.
std::vector<std::size_t> missing_cases(const Question& question,
                                       std::span<const CaseRecord> cases) {
  std::vector<std::size_t> missing;
  for (const std::size_t i : question.cases) {
    const CaseRecord& record = cases[i];
    if (record.outcome.status == CaseStatus::kSkipped || is_timed(record)) continue;
    const auto has_its_plan = [&](const Candidate& candidate) {
      return candidate.compressor() == record.set.compressor &&
             candidate.ends == record.planned.plan.ends();
    };
    if (record.planned.plan.groups.empty() ||
        (is_settable(record) && std::ranges::none_of(question.candidates, has_its_plan)))
      missing.push_back(i);
  }
  return missing;
}

std::optional<SettingAdvice> advise_on_run(Question question, const Result& result,
                                           std::span<const CaseRow> rows,
                                           const AdviceRequest& request) {
  if (sends_nothing(result.cases[question.cases[0]].outcome.flags)) return std::nullopt;
  add_measured_candidates(question, result, rows);
  find_baseline(question);
  const auto has_time = [&](std::size_t i) { return is_timed(result.cases[i]); };
  if (question.training.has_unused_parameters && !question.baseline &&
      std::ranges::any_of(question.cases, has_time))
    return advice_for_unused_parameters(std::move(question), request);
  if (question.candidates.empty()) return std::nullopt;
  const auto compare = [&](const Candidate& candidate, const Candidate& other) {
    return compare_pair(result.cases, candidate.cases, other.cases);
  };
  question.evidence.measurably_faster = [&](const Candidate& candidate, const Candidate& other) {
    return compare(candidate, other).ordering == Ordering::kFaster;
  };
  const CaseRecord& record =
      result.cases[question.candidates[question.baseline.value_or(0)].cases[0]];
  describe_model(question, record, result.profiles.at(record.set.profile));
  // Simulated layers process no samples, so such a case has no throughput.
  if (!has_real_compute(result)) question.samples_per_step = 0;
  if (record.timed.link && !is_on_named_network(record))
    question.title += fmt::format(", emulated link of {:.6g} Gbit/s", record.timed.link->gbps);
  const std::vector<std::size_t> missing = missing_cases(question, result.cases);
  SettingAdvice advice =
      advise(std::move(question), [&](const Candidate& advised, const Candidate& base) {
        return compare(advised, base).ratio.interval;
      });
  add_uncertainty(advice, result.cases, rows, missing);
  if (advice.question.training.current.find_unused && advice.choice.advised) {
    advice.notes.emplace_back(
        "The replay fills these buckets in reverse ready order. DDP takes the order of "
        "registration, which `simulate` follows.");
  }
  // The user has chosen this batch, and may save memory in ways that we do not know.
  if (is_too_large_to_train(record)) {
    advice.notes.emplace_back(
        "By our estimate, this batch does not fit into the GPU's memory in a training with Adam "
        "and without checkpointing.");
  }
  if (other_runtime_gains(advice.question, result.cases))
    admit_gain(advice, UnadvisedGain::kOtherRuntime);
  note_missing_comparison(advice, result.cases, request);
  show_measured_deferring(advice, result, rows);
  const std::string freezing = advise_freezing(advice, result.profiles.at(record.set.profile));
  if (!freezing.empty()) advice.headline.insert(0, freezing + " ");
  return advice;
}

std::optional<SettingAdvice> advise_on_simulation(Question question, const Result& result,
                                                  std::span<const CaseRow> rows) {
  std::map<std::string, std::vector<const CaseRecord*>> by_compressor;
  bool fits = true;
  for (const std::size_t i : question.cases) {
    const CaseRecord& record = result.cases[i];
    if (!is_settable(record) || !result.profiles.contains(record.set.profile)) continue;
    by_compressor[record.set.compressor].push_back(&record);
    describe_model(question, record, result.profiles.at(record.set.profile));
    fits = fits && !record.outcome.flags.has(Flag::kExceedsMemory);
  }
  const auto profile_with = [&](const std::string& compressor) -> std::optional<Profile> {
    if (!by_compressor.contains(compressor)) return std::nullopt;
    return result.profiles.at(by_compressor.at(compressor)[0]->set.profile);
  };
  for (const auto& [compressor, cases] : by_compressor) {
    const TimeModel model(profile_with(compressor).value());
    if (!model.has_transfer_cost()) continue;
    for (Candidate& candidate :
         predicted_candidates(model, compressor, question.training.current, known_plans(cases))) {
      candidate.fits = fits;
      question.candidates.push_back(std::move(candidate));
    }
  }
  if (question.candidates.empty()) return std::nullopt;

  question.title += actual_ratio_text(result.cases[question.cases[0]], rows[question.cases[0]]);
  find_baseline(question);
  link_cases(question.candidates, result.cases, rows, question.cases);
  SettingAdvice advice = advise(std::move(question));
  add_timelines(advice, profile_with);
  if (may_defer(advice.question))
    show_predicted_deferring(advice, profile_with("none").value(), true);
  return advice;
}

}  // namespace

double samples_per_step(const CaseRecord& record, const Training& training) {
  if (record.job.times == "given" && record.job.batch <= 1) return 0;
  return static_cast<double>(record.job.batch) * training.micro_batches * training.ranks;
}

std::vector<SettingAdvice> advise_on(const Result& result, const AdviceRequest& request) {
  const std::vector<CaseRow> rows = rows_of(StepEvidence(result.cases, result.simulated));
  std::vector<SettingAdvice> settings;
  for (Question& question : questions_of(result.cases)) {
    describe_training(question, result, request);
    auto advice = result.simulated ? advise_on_simulation(std::move(question), result, rows)
                                   : advise_on_run(std::move(question), result, rows, request);
    if (advice) settings.push_back(std::move(*advice));
  }
  return settings;
}

void link_cases(std::span<Candidate> candidates, std::span<const CaseRecord> cases,
                std::span<const CaseRow> rows, std::span<const std::size_t> indices) {
  for (const std::size_t i : indices) {
    for (Candidate& candidate : candidates) {
      const std::optional<ChoiceConfig>& rule = candidate.ddp().rule;
      if (rule && rule->id == cases[i].choice.strategy &&
          candidate.compressor() == cases[i].set.compressor &&
          std::abs(candidate.step_ns - cases[i].predicted.step_ns.value_or(0)) < 1)
        link_case(candidate, i, cases[i], rows[i]);
    }
    if (!is_settable(cases[i])) continue;
    const std::vector<std::size_t> ends = cases[i].planned.plan.ends();
    for (Candidate& candidate : candidates) {
      // The same boundaries are other buckets in the order of registration.
      const bool same_order =
          candidate.ddp().find_unused == cases[i].choice.options.is_word(kFindUnused, "true") ||
          std::abs(candidate.step_ns - cases[i].predicted.step_ns.value_or(0)) < 1;
      if (candidate.compressor() == cases[i].set.compressor && candidate.ends == ends && same_order)
        link_case(candidate, i, cases[i], rows[i]);
    }
  }
}

void add_timelines(SettingAdvice& advice,
                   const std::function<std::optional<Profile>(const std::string&)>& profile_with) {
  for (const auto index :
       {advice.question.baseline, advice.choice.lossless, advice.choice.advised}) {
    if (!index) continue;
    Candidate& candidate = advice.question.candidates[*index];
    if (candidate.shards() || candidate.ddp().rule || !candidate.cases.empty() ||
        !candidate.timeline.spans.empty())
      continue;
    std::optional<Profile> profile = profile_with(candidate.ddp().compressor);
    if (!profile) continue;
    profile->checkpointing = candidate.checkpoints();
    const TimeModel model(in_ddp_order(*profile, candidate.ddp().find_unused));
    candidate.ends = ends_of(model, candidate.ddp());
    candidate.timeline =
        predict(model, plan_from_ends(kDdpBaseline, candidate.ends, model.collective()));
  }
}

}  // namespace mergewise
