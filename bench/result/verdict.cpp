// SPDX-License-Identifier: Apache-2.0
#include "bench/result/verdict.hpp"

#include "bench/cost/profile.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/json_values.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>

namespace mergewise {
namespace {

using nlohmann::json;

template <typename Enum, std::size_t Count>
const char* id_among(const std::array<const char*, Count>& ids, Enum value) {
  return ids.at(static_cast<std::size_t>(value));
}

json step_change_json(const std::optional<StepChange>& change) {
  if (!change) return nullptr;
  const auto& interval = change->interval;
  return {{"value", change->value},
          {"low", interval ? json(interval->low) : json()},
          {"high", interval ? json(interval->high) : json()},
          {"verdict", name_of(change->ordering)}};
}

json change_range_json(const std::optional<ChangeRange>& range) {
  if (!range) return nullptr;
  return {{"least", range->least},
          {"greatest", range->greatest},
          {"worst_loss", or_null(range->worst_loss)}};
}

json rival_change_json(const RivalChange& row) {
  return {{"own", row.own},
          {"rival", row.rival},
          {"jobs", row.jobs},
          {"faster_jobs", row.faster_jobs},
          {"slower_jobs", row.slower_jobs},
          {"bound_jobs", row.bound_jobs},
          {"mean", step_change_json(row.mean)},
          {"range", change_range_json(row.range)},
          {"rival_mean", step_change_json(row.rival_mean)},
          {"rival_range", change_range_json(row.rival_range)},
          {"distrusted", row.is_distrusted}};
}

json answer_json(const Answer& answer) {
  json settings = json::array();
  for (const JobSetting& setting : answer.settings) {
    settings.push_back({{"baseline", setting.baseline},
                        {"best", or_null(setting.best)},
                        {"bucket_cap_mb", setting.bucket_cap_mb},
                        {"change", step_change_json(setting.change)},
                        {"advised", setting.is_advised}});
  }
  return {{"sentences", answer.sentences}, {"settings", std::move(settings)}};
}

json estimate_json(const Estimate& estimate) {
  if (!estimate.value && !estimate.low) return nullptr;
  return {{"value", or_null(estimate.value)},
          {"low", or_null(estimate.low)},
          {"high", or_null(estimate.high)}};
}

json case_row_json(const CaseRow& row) {
  json tuned = json::object();
  for (const auto& [name, values] : row.tuned) {
    json& list = tuned[name];
    for (const OptionValue& value : values)
      std::visit([&list](const auto& held) { list.push_back(held); }, value);
  }
  return {{"label", row.label},
          {"default", row.is_default},
          {"replaces_built_in", row.replaces_built_in},
          {"swept", to_json(row.swept)},
          {"tuned", std::move(tuned)},
          {"buckets", row.buckets},
          {"status", name_of(row.status)},
          {"reason", row.reason},
          {"flags", row.flags.names()},
          {"distrust", row.distrust.names()},
          {"needs", row.needs ? json(name_of(*row.needs)) : json()},
          {"half_weights", row.half_weights},
          {"hidden", or_null(row.hidden)},
          {"hidden_low", row.hidden_interval ? json(row.hidden_interval->low) : json()},
          {"hidden_high", row.hidden_interval ? json(row.hidden_interval->high) : json()},
          {"hidden_uncertain", has_uncertain_share(row)},
          {"link_slowed_by", or_null(row.link_slowed_by)},
          {"time_scale", or_null(row.time_scale)},
          {"missed_ratio", or_null(row.missed_ratio)},
          {"compute_slowdown", or_null(row.compute_slowdown)},
          {"slowdown_proven", row.proven_slowdown().has_value()},
          {"step_ns", or_null(row.step_ns.value)},
          {"low_ns", or_null(row.step_ns.low)},
          {"high_ns", or_null(row.step_ns.high)},
          {"raw_comm_ratios", row.raw_ratios ? json(*row.raw_ratios) : json()},
          {"beyond_label", to_json(row.beyond_label)},
          {"default_density", or_null(row.default_density)},
          {"compute_alone_ns", or_null(row.compute_alone_ns)},
          {"comm_ratio", or_null(row.comm_ratio)},
          {"efficiency", estimate_json(row.efficiency)},
          {"speedup", estimate_json(row.speedup)},
          {"samples_per_s", estimate_json(row.samples_per_s)}};
}

json ranked_strategy_json(const RankedStrategy& row) {
  return {{"label", row.label},
          {"place", row.place},
          {"leads", row.leads},
          {"noisy", row.noisy},
          {"needs", name_of(row.needs)},
          {"for_ddp", row.needs == PlanNeeds::kDdp},
          {"change", step_change_json(row.change)}};
}

json ranked_case_json(const RankedCase& row) {
  json out = ranked_strategy_json(row);
  out["case"] = row.index;
  out["same_plan_as"] = or_null(row.same_plan_as);
  out["step_ns"] = row.step_ns;
  if (row.versus) out["versus"] = step_change_json(row.versus);
  out["low_ns"] = row.interval_ns ? json(row.interval_ns->low) : json();
  out["high_ns"] = row.interval_ns ? json(row.interval_ns->high) : json();
  if (row.job_change) out["job_change"] = step_change_json(row.job_change);
  out["causes"] = json::array();
  for (const GainCause& cause : row.causes) {
    out["causes"].push_back(
        {{"cause", id_among(std::array{"communication", "overlap", "compute"}, cause.kind)},
         {"saved_ns", cause.saved_ns}});
  }
  return out;
}

json job_ranking_json(const JobRanking& ranking) {
  json rows = json::array();
  for (const RankedCase& row : ranking.rows) rows.push_back(ranked_case_json(row));
  json out{{"job", ranking.job},
           {"compressor", ranking.compressor},
           {"cases", ranking.cases},
           {"outcome", name_of(ranking.standing)},
           {"leader", or_null(ranking.leader)},
           {"machine_bound", ranking.machine_bound},
           {"baseline", or_null(ranking.baseline)},
           {"job_baseline", or_null(ranking.job_baseline)},
           {"bound_ns", or_null(ranking.bound_ns)},
           {"bound_change", or_null(ranking.bound_change)}};
  if (ranking.versus_baseline) out["versus_baseline"] = *ranking.versus_baseline;
  out["rows"] = std::move(rows);
  return out;
}

json scores_json(const Scores& scores) {
  json rows = json::array();
  for (const ScoredStrategy& row : scores.rows) {
    rows.push_back(ranked_strategy_json(row));
    rows.back()["cases"] = row.cases;
    rows.back()["hidden"] = or_null(row.hidden);
    rows.back()["compute_slowdown"] = or_null(row.compute_slowdown);
    rows.back()["slowdown_proven"] = row.proven_slowdown.has_value();
    rows.back()["compression_ns"] = or_null(row.compression_ns);
  }
  return {{"compressor", scores.compressor},
          {"comm_ratio", or_null(scores.comm_ratio)},
          {"rankings", scores.rankings},
          {"left_out_rankings", scores.left_out_rankings},
          {"left_out_strategies", scores.left_out_strategies},
          {"outcome", name_of(scores.standing)},
          {"bound_change", or_null(scores.bound_change)},
          {"latency_ns", or_null(scores.latency_ns)},
          {"rows", std::move(rows)}};
}

json headline_json(const Headline& headline) {
  json out{{"compressor", headline.compressor},
           {"outcome", name_of(headline.standing)},
           {"by", id_among(std::array{"job", "score", "jobs_led"}, headline.rule)},
           {"jobs", headline.jobs},
           {"jobs_led", headline.jobs_led},
           {"jobs_won", headline.jobs_won},
           {"leaders", headline.leaders},
           {"range", change_range_json(headline.range)},
           {"machine_bound", headline.machine_bound},
           {"change", step_change_json(headline.change)}};
  const auto add = [&](const std::string& key, const std::optional<RunnerUp>& other) {
    out[key] = other ? json(other->index) : json();
    out[key + "_change"] = step_change_json(other ? other->change : std::nullopt);
  };
  add("for_clipping", headline.for_clipping);
  add("for_ddp", headline.for_ddp);
  add("for_fp32", headline.for_fp32);
  return out;
}

json change_pair_json(const ChangePair& change) {
  return {{"with_slowdown", change.with_slowdown}, {"without_slowdown", change.without_slowdown}};
}

json cluster_entry_json(const ClusterEntry& entry) {
  json changes = json::array();
  for (const ChangePair& change : entry.changes) changes.push_back(change_pair_json(change));
  return {{"label", entry.label},
          {"kind", id_among(std::array{"placed", "needs_mixed_precision", "lossy"}, entry.kind)},
          {"place", or_null(entry.place)},
          {"needs", name_of(entry.needs)},
          {"half_weights", entry.half_weights},
          {"bytes_per_parameter", or_null(entry.bytes_per_parameter)},
          {"cases", entry.cases},
          {"changes", std::move(changes)},
          {"score", change_pair_json(entry.score)}};
}

json cluster_ranking_json(const ClusterRanking& ranking) {
  json rows = json::array();
  for (const ClusterEntry& entry : ranking.entries) rows.push_back(cluster_entry_json(entry));
  json groups = json::array();
  for (const EntryGroup& group : ranking.groups)
    groups.push_back({{"heading", group.heading}, {"rows", group.entries}});
  return {{"title", ranking.title},
          {"baseline_name", ranking.baseline_name},
          {"assumed", ranking.assumed},
          {"groups", std::move(groups)},
          {"advised_for_ddp", or_null(ranking.changes_ddp ? ranking.best_for_ddp : std::nullopt)},
          {"advised_beyond_ddp", or_null(ranking.beyond_ddp)},
          {"outcome", id_among(std::array{"winner", "leading_group", "hardly_matters", "unranked"},
                               ranking.outcome)},
          {"baselines", ranking.baselines},
          {"left_out_jobs", ranking.left_out_jobs},
          {"left_out_strategies", ranking.left_out_strategies},
          {"rows", std::move(rows)},
          {"conclusion", ranking.conclusion},
          {"notes", ranking.notes}};
}

}  // namespace

const char* name_of(Standing standing) {
  return id_among(
      std::array{"winner", "tie", "inconclusive", "too_few_samples", "alone", "unranked"},
      standing);
}

const RankedCase* JobRanking::row_of(std::size_t index) const {
  const auto row = std::ranges::find(rows, index, &RankedCase::index);
  return row == rows.end() ? nullptr : &*row;
}

const JobRanking& StrategyVerdict::ranking_of(std::size_t index) const {
  const auto ranking = std::ranges::partition_point(
      rankings, [&](const JobRanking& earlier) { return earlier.cases.back() < index; });
  return rankings.at(static_cast<std::size_t>(ranking - rankings.begin()));
}

const Scores* StrategyVerdict::overall_scores(const std::string& compressor) const {
  const auto found = std::ranges::find_if(
      scores, [&](const Scores& own) { return own.compressor == compressor && !own.comm_ratio; });
  return found == scores.end() ? nullptr : &*found;
}

std::optional<StepChange> StrategyVerdict::shown_change(const RankedCase& row) const {
  return !has_several_jobs() && row.job_change ? row.job_change : row.change;
}

std::optional<std::size_t> StrategyVerdict::shown_baseline(const JobRanking& ranking) const {
  return has_several_jobs() ? ranking.baseline : ranking.job_baseline;
}

json to_json(const StrategyVerdict& verdict) {
  json out{{"basis", id_among(std::array{"measured", "predicted", "launches"}, verdict.basis)},
           {"launches", verdict.launches},
           {"rows", json::array()},
           {"rankings", json::array()},
           {"scores", json::array()},
           {"headlines", json::array()}};
  if (!verdict.answer.sentences.empty()) out["answer"] = answer_json(verdict.answer);
  if (!verdict.conditions.empty()) out["conditions"] = verdict.conditions;
  for (const CaseRow& row : verdict.rows) {
    out["rows"].push_back(case_row_json(row));
    if (row.is_corrected) out["rows"].back()["corrected"] = true;
  }
  for (const JobRanking& ranking : verdict.rankings)
    out["rankings"].push_back(job_ranking_json(ranking));
  for (const Scores& scores : verdict.scores) out["scores"].push_back(scores_json(scores));
  for (const Headline& headline : verdict.headlines)
    out["headlines"].push_back(headline_json(headline));
  for (const ClusterRanking& ranking : verdict.clusters)
    out["clusters"].push_back(cluster_ranking_json(ranking));
  for (const RivalChange& row : verdict.rivals) out["rivals"].push_back(rival_change_json(row));
  return out;
}

}  // namespace mergewise
