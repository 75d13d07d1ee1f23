// SPDX-License-Identifier: Apache-2.0
#include "bench/diagnose/case_diagnosis.hpp"

#include "bench/diagnose/case_remedy.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/result/json_values.hpp"
#include "bench/settings/predicted_candidates.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

// The cases with a timeline that were planned by one profile.
struct CasesOfProfile {
  const Profile* profile = nullptr;
  std::vector<CaseRecord*> cases;
  std::vector<Candidate> candidates;
};

std::vector<Candidate> candidates_of(const CasesOfProfile& set) {
  const TimeModel model(*set.profile);
  if (!model.has_transfer_cost()) return {};
  KnownPlans known =
      known_plans(std::vector<const CaseRecord*>(set.cases.begin(), set.cases.end()));
  if (known.best.empty() && set.cases.front()->predicted.optimal_ns) {
    known.best = set.cases.front()->predicted.optimal_ends =
        optimal_ends(model).value_or(known.best);
  }
  return predicted_candidates(model, set.cases.front()->set.compressor, {}, std::move(known));
}

// Combines the compressor and the costs of `other` with the layer times of `profile`. The layer
// times must stay, since a run measures them anew for each compressor.
CompressorChoice with_compressor_of(const CasesOfProfile& other, Profile profile) {
  const Profile& theirs = *other.profile;
  profile.compressor = theirs.compressor;
  profile.density = theirs.density;
  profile.compressor_options = theirs.compressor_options;
  profile.compressors = theirs.compressors;
  profile.all_reduce = theirs.all_reduce;
  profile.all_gather = theirs.all_gather;
  profile.all_to_all = theirs.all_to_all;
  profile.slowdown_ns_per_byte = theirs.slowdown_ns_per_byte;
  CompressorChoice choice{other.cases.front()->set.compressor, TimeModel(profile),
                          other.candidates};
  for (Candidate& candidate : choice.candidates)
    candidate.step_ns = predict_iteration(choice.model, candidate.ends);
  return choice;
}

CompressorChoices choices_of(const CasesOfProfile& set, const std::vector<CasesOfProfile>& setting,
                             bool simulated) {
  const Profile& profile = *set.profile;
  CompressorChoices choices{
      profile, {set.cases.front()->set.compressor, TimeModel(profile), set.candidates}, {}};
  bool has_dense = profile.compressor == "none";
  for (const CasesOfProfile& other : setting) {
    if (&other == &set || other.profile->tensors.size() != profile.tensors.size()) continue;
    choices.others.push_back(with_compressor_of(other, profile));
    has_dense = has_dense || other.profile->compressor == "none";
  }
  // A run calibrates only the messages that its compressor sends.
  if (!has_dense && simulated && profile.all_reduce) {
    Profile dense = profile;
    set_compressor(dense, "none", {});
    const TimeModel model(dense);
    choices.others.push_back({"none", model, predicted_candidates(model, "none", {})});
  }
  return choices;
}

nlohmann::json causes_json(const Exposure& exposure) {
  nlohmann::json causes = nlohmann::json::object();
  for (const Cause cause : kCauses) causes[name_of(cause)] = exposure.of(cause);
  return causes;
}

// Adjacent stalls with the same cause are joined into one mark.
nlohmann::json marks_json(const Exposure& exposure) {
  std::vector<Stall> joined;
  for (const Stall& stall : exposure.stalls) {
    if (!joined.empty() && joined.back().cause == stall.cause && joined.back().end == stall.begin) {
      joined.back().end = stall.end;
    } else {
      joined.push_back(stall);
    }
  }
  nlohmann::json marks = nlohmann::json::array();
  for (const Stall& mark : joined) {
    marks.push_back(
        {{"cause", name_of(mark.cause)}, {"begin_ns", mark.begin}, {"end_ns", mark.end}});
  }
  return marks;
}

std::map<std::size_t, Exposure> exposed_buckets(const Exposure& exposure) {
  std::map<std::size_t, Exposure> buckets;
  for (const Stall& stall : exposure.stalls) {
    if (!stall.bucket) continue;
    Exposure& bucket = buckets[*stall.bucket];
    bucket.exposed_ns += stall.end - stall.begin;
    bucket.by_cause[static_cast<std::size_t>(stall.cause)] += stall.end - stall.begin;
  }
  return buckets;
}

// The text numbers the buckets from 1.
std::string which_buckets(const std::map<std::size_t, Exposure>& exposed, std::size_t all) {
  if (exposed.empty()) return "";
  const std::size_t first = exposed.begin()->first + 1;
  const std::size_t last = exposed.rbegin()->first + 1;
  if (first == last) return fmt::format(" in bucket {} of {}", first, all);
  if (last - first + 1 > exposed.size()) {
    return fmt::format(" in {} of {} buckets", exposed.size(), all);
  }
  return fmt::format(" in buckets {}-{} of {}", first, last, all);
}

nlohmann::json remedy_json(const Remedy& remedy, Nanoseconds step_ns) {
  const bool some = remedy.kind != "none";
  return {{"kind", remedy.kind},
          {"text", remedy.text},
          {"reason", text_or_null(remedy.instead)},
          {"gain_ns", remedy.gain_ns},
          {"predicted_step_ns", step_ns - remedy.gain_ns},
          {"compressor", text_or_null(remedy.compressor)},
          {"groups", some ? nlohmann::json(remedy.ends) : nlohmann::json(nullptr)}};
}

nlohmann::json diagnosis_of(const CaseRecord& record, const CompressorChoices& choices,
                            bool simulated) {
  const CaseExposure exposed = exposure_of(record, simulated, choices.profile, choices.own.model);
  const Exposure& exposure = exposed.exposure;
  const Remedies remedies = remedies_for(record, exposed, choices);
  auto buckets = exposed_buckets(exposure);
  nlohmann::json groups = nlohmann::json::array();
  for (const auto& [index, bucket] : buckets) {
    groups.push_back({{"group", index},
                      {"exposed_ns", bucket.communication()},
                      {"stalled_ns", bucket.exposed_ns},
                      {"cause", name_of(bucket.largest())}});
  }
  std::string text = "Nothing is exposed.";
  if (exposure.exposed_ns > 0) {
    std::erase_if(buckets, [](const auto& bucket) { return bucket.second.communication() <= 0; });
    const Nanoseconds other = exposure.exposed_ns - exposure.communication();
    text = fmt::format("{} exposed{}{}. Main cause: {}.",
                       time_and_share(exposure.communication(), exposed.step_ns),
                       which_buckets(buckets, record.planned.plan.ends().size()),
                       other > exposure.communication() / 10
                           ? ", and " + human_time(other) + " of other stalls"
                           : "",
                       words_for(exposure.largest()));
  }
  return {{"measured", exposed.measured},
          {"step_ns", exposed.step_ns},
          {"exposed_ns", exposure.communication()},
          {"stalled_ns", exposure.exposed_ns},
          {"causes_ns", causes_json(exposure)},
          {"groups", std::move(groups)},
          {"marks", marks_json(exposure)},
          {"text", text},
          {"remedy", remedy_json(remedies.first, exposed.step_ns)},
          {"alternative", remedies.alternative ? remedy_json(*remedies.alternative, exposed.step_ns)
                                               : nlohmann::json(nullptr)}};
}

}  // namespace

void diagnose_cases(std::span<CaseRecord> cases, const std::map<std::string, Profile>& profiles,
                    bool simulated) {
  std::map<JobKey, std::vector<CasesOfProfile>> jobs;
  for (CaseRecord& record : cases) {
    const auto found = profiles.find(record.set.profile);
    if (found == profiles.end() || !has_timeline(record, simulated)) continue;
    auto& sets = jobs[key_of(record.job)];
    auto set = std::ranges::find_if(
        sets, [&](const CasesOfProfile& known) { return known.profile == &found->second; });
    if (set == sets.end()) set = sets.insert(set, {&found->second, {}, {}});
    set->cases.push_back(&record);
  }
  for (auto& [job, sets] : jobs) {
    for (CasesOfProfile& set : sets) set.candidates = candidates_of(set);
    for (const CasesOfProfile& set : sets) {
      const CompressorChoices choices = choices_of(set, sets, simulated);
      for (CaseRecord* record : set.cases) {
        *record->diagnosis = diagnosis_of(*record, choices, simulated);
      }
    }
  }
}

}  // namespace mergewise
