// SPDX-License-Identifier: Apache-2.0
// Applies the lists of keys, and adds the keys that follow from several parts of a result.
#include "bench/result/result_json.hpp"

#include "bench/result/comparisons.hpp"
#include "bench/result/facts.hpp"
#include "bench/result/json_values.hpp"
#include "bench/result/result_keys.hpp"
#include "bench/result/trust.hpp"

#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

using nlohmann::json;

void add_model_totals(json& workload, const std::optional<ModelTotals>& totals) {
  workload["tensors"] = totals ? json(totals->tensors) : json();
  workload["bytes"] = totals ? json(totals->bytes) : json();
  workload["forward_ns"] = totals ? stored::encode(totals->forward_ns) : json();
  workload["backward_ns"] = totals ? stored::encode(totals->backward_ns) : json();
}

// The list starts with the sizes of the buckets in `groups`, which are in ready order.
std::vector<Bytes> bucket_sizes(const Result& result, const CaseRecord& record) {
  const auto profile = result.profiles.find(record.set.profile);
  if (profile == result.profiles.end()) return {};
  const std::vector<ProfileTensor>& tensors = profile->second.tensors;
  const MergePlan& plan = record.planned.plan;
  std::vector<Bytes> sizes;
  for (const Group& group :
       has_fixed_order(plan) ? plan_from_ends("", plan.ends()).groups : plan.groups) {
    if (group.end > tensors.size()) break;
    Bytes& bytes = sizes.emplace_back(0);
    for (std::size_t i = group.begin; i < group.end; ++i) bytes += tensors[i].bytes;
  }
  return sizes;
}

void add_trust_and_comparisons(json& out, const Result& result) {
  const std::vector<CaseRecord>& cases = result.cases;
  for (std::size_t i = 0; i < cases.size(); ++i) {
    if (is_timed(cases[i])) out["cases"][i]["trust"] = trust_json(cases[i]);
  }
  out["trust"] = trust_json(cases, result.verdict);
  const std::vector<PlanComparison> comparisons = compare_plans(cases);
  const std::vector<CaseRow>& rows = result.verdict.rows;
  out["low_power"] = text_or_null(rows.empty() ? "" : low_power_text(cases, rows, comparisons));
  out["comparisons"] = json::array();
  for (const PlanComparison& comparison : comparisons)
    out["comparisons"].push_back(to_json(comparison));
}

}  // namespace

json to_json(const Result& result) {
  json out = stored::encode(result);
  for (std::size_t i = 0; i < result.cases.size(); ++i) {
    const CaseRecord& record = result.cases[i];
    json& written = out["cases"][i];
    add_model_totals(written["workload"], model_totals(result, record));
    if (!record.planned.plan.groups.empty())
      written["plan"]["group_bytes"] = bucket_sizes(result, record);
  }
  if (!result.verdict.rankings.empty()) out["verdict"] = to_json(result.verdict);
  out["facts"] = facts_of(out);
  if (!result.simulated) add_trust_and_comparisons(out, result);
  return out;
}

Result decode_result(const json& document) {
  auto result = stored::decode<Result>(document);
  const std::size_t block = document.value("/config/iterations/block"_json_pointer, std::size_t{1});
  for (CaseRecord& record : result.cases) {
    record.timed.block = std::max<std::size_t>(block, 1);
    record.planned.plan.tuned = record.planned.tuned;
    record.planned.plan.search_limited = record.outcome.flags.has(Flag::kSearchLimit);
  }
  return result;
}

json to_json(const Calibration& calibration) { return stored::encode(calibration); }
json to_json(const PeakMemory& memory) { return stored::encode(memory); }
json to_json(const std::map<Collective, Traffic>& traffic) { return stored::encode(traffic); }
json predicted_json(const Timeline& timeline) { return stored::encode(timeline.spans); }
json to_json(const std::vector<FittedJob>& jobs) { return stored::encode(jobs); }

std::vector<FittedJob> fitted_jobs_from(const json& jobs) {
  return stored::decode<std::vector<FittedJob>>(jobs);
}

Options options_from(const json& object) { return stored::decode<Options>(object); }

void to_json(json& out, const GpuCompute& compute) { out = stored::encode(compute); }
void from_json(const json& in, GpuCompute& compute) { compute = stored::decode<GpuCompute>(in); }
void to_json(json& out, const Finding& finding) { out = stored::encode(finding); }
void to_json(json& out, const LinkRate& link) { out = stored::encode(link); }
void to_json(json& out, const Arrivals& arrivals) { out = stored::encode(arrivals); }

}  // namespace mergewise
