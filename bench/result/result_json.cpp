// SPDX-License-Identifier: Apache-2.0
// Adds the keys of result.json that follow from several parts of a result, and are never read.
#include "bench/result/comparisons.hpp"
#include "bench/result/facts.hpp"
#include "bench/result/job_link.hpp"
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
  workload["forward_ns"] = totals ? json(totals->forward_ns) : json();
  workload["backward_ns"] = totals ? json(totals->backward_ns) : json();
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
  json out = encode_result(result);
  for (std::size_t i = 0; i < result.cases.size(); ++i) {
    const CaseRecord& record = result.cases[i];
    json& written = out["cases"][i];
    add_model_totals(written["workload"], model_totals(result, record));
    if (const auto gbps = fitted_gbps(record, result.profiles))
      written["workload"]["link_gbps"] = *gbps;
    if (!record.planned.plan.groups.empty())
      written["plan"]["group_bytes"] = bucket_sizes(result, record);
  }
  if (!result.verdict.rankings.empty()) out["verdict"] = to_json(result.verdict);
  out["facts"] = facts_of(out);
  if (!result.simulated) add_trust_and_comparisons(out, result);
  return out;
}

}  // namespace mergewise
