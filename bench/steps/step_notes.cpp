// SPDX-License-Identifier: Apache-2.0
#include "bench/steps/step_notes.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/job_link.hpp"
#include "bench/steps/library_flags.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {

std::vector<std::string> label_words(const StepOutcome& outcome, const CaseRow& row) {
  const CaseRecord& record = outcome.record;
  std::vector<std::string> words = row.flags.names();
  // The library chooses the number of steps, and the context has what holds for all cases.
  for (const char* flag : {"few_samples", "link_emulated", "one_host"}) std::erase(words, flag);
  if (is_notably_slowed(row.hidden, row.proven_slowdown())) words.emplace_back("slower_compute");
  if (has_uncertain_share(row)) words.emplace_back("uncertain_share");
  for (const Finding& finding : record.set.findings) {
    if (finding.must_fix) add_if_new(words, finding.kind);
  }
  if (row.missed_ratio) words.push_back(fmt::format("missed_ratio:{:.2f}", *row.missed_ratio));
  if (row.link_slowed_by) words.push_back(fmt::format("link_slowed:{:.1f}x", *row.link_slowed_by));
  if (outcome.link_gbps) words.push_back("link_gbps:" + rate_text(*outcome.link_gbps));
  if (const auto latency = fitted_latency(record))
    words.push_back(fmt::format("latency_us:{:.0f}", *latency / 1e3));
  if (row.time_scale.value_or(1) != 1)
    words.push_back(fmt::format("layers_scaled:{:.3g}x", row.time_scale.value()));
  if (record.job.ratio_fit && record.job.ratio_fit->by_batch)
    words.push_back(fmt::format("batch:{}", record.job.batch));
  return words;
}

void StepNotes::add_untimed(const std::string& name, const StepOutcome& outcome) {
  if (untimed_.emplace(name, outcome).second)
    fmt::print(stderr, "mergewise: {}: {}\n", name, outcome.text());
}

void StepNotes::add_timed(const std::string& name, const StepOutcome& outcome, const CaseRow& row) {
  const CaseRecord& record = outcome.record;
  Timed& timed = timed_[name];
  // The library first tries fewer steps, and reports none of those tries.
  if (timed.steps != record.timed.samples_ns.size()) {
    timed = {.plan_hash = record.planned.hash,
             .link_costs = outcome.link_costs,
             .is_fitted = outcome.is_fitted,
             .steps = record.timed.samples_ns.size()};
  }
  for (const std::string& word : label_words(outcome, row)) add_if_new(timed.words, word);
  for (const Finding& finding : record.set.findings) warn(finding.sentence());
  if (!record.outcome.not_used.empty())
    warn(fmt::format("In {}: {}.", name, record.outcome.not_used));
  if (record.recorded.device_records && !record.recorded.device_records->objection.empty())
    warn(fmt::format("In {}, {}.", name, record.recorded.device_records->objection));
}

void StepNotes::warn(const std::string& sentence) {
  if (add_if_new(warnings_, sentence)) fmt::print(stderr, "mergewise: warning: {}\n", sentence);
}

std::string StepNotes::pooled_label(const std::string& name) const {
  return join(timed_.at(name).words, " ");
}

nlohmann::json StepNotes::to_json() const {
  nlohmann::json failed = nlohmann::json::object();
  for (const auto& [name, outcome] : untimed_) {
    if (outcome.kind == StepOutcome::Kind::kFailed)
      failed[name + kManualTimeSuffix] = outcome.reason;
  }
  nlohmann::json cases = nlohmann::json::object();
  for (const auto& [name, timed] : timed_) {
    nlohmann::json& notes = cases[name + kManualTimeSuffix];
    notes = {{"plan", timed.plan_hash}, {"fitted", timed.is_fitted}};
    if (!timed.link_costs.empty()) notes["link_costs"] = timed.link_costs;
  }
  return {
      {"mergewise_failed", failed}, {"mergewise_cases", cases}, {"mergewise_warnings", warnings_}};
}

}  // namespace mergewise
