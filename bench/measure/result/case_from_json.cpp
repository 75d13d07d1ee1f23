// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/result/case_from_json.hpp"

#include <limits>

namespace mergewise {
namespace {

using nlohmann::json;

std::optional<double> optional_number(const json& object, const char* key) {
  const json& value = object.at(key);
  return value.is_null() ? std::nullopt : std::optional(value.get<double>());
}

double number_or_nan(const json& object, const char* key) {
  return optional_number(object, key).value_or(std::numeric_limits<double>::quiet_NaN());
}

Options options_from(const json& object) {
  Options options;
  for (const auto& [name, value] : object.items()) {
    if (value.is_number_integer()) {
      options.set(name, value.get<std::int64_t>());
    } else if (value.is_number()) {
      options.set(name, value.get<double>());
    } else {
      options.set(name, value.get<std::string>());
    }
  }
  return options;
}

Summary summary_from(const json& object) {
  Summary summary;
  summary.count = object.at("count");
  summary.median = number_or_nan(object, "median_ns");
  summary.interval = {number_or_nan(object, "low_ns"), number_or_nan(object, "high_ns"),
                      number_or_nan(object, "confidence")};
  return summary;
}

CompressionRecord compression_from(const json& object) {
  CompressionRecord record;
  record.dense_bytes = object.at("dense_bytes");
  record.planned_bytes = object.at("planned_bytes");
  record.copies =
      number_or_nan(object, "planned_sent_bytes") / number_or_nan(object, "planned_bytes");
  record.dense_copies =
      number_or_nan(object, "dense_sent_bytes") / number_or_nan(object, "dense_bytes");
  return record;
}

Account account_from(const json& object) {
  Account account;
  if (const json& device = object.at("device"); !device.is_null()) {
    account.device = {number_or_nan(device, "iteration_ns"), number_or_nan(device, "compute_ns"),
                      number_or_nan(device, "busy_ns"), number_or_nan(device, "exposed_ns")};
  }
  if (!object.at("objection").is_null()) account.objection = object["objection"];
  return account;
}

void read_measurements(CaseRecord& record, const json& document) {
  record.samples_ns = document.at("samples_ns").get<std::vector<Nanoseconds>>();
  record.predicted_ns = optional_number(document, "predicted_ns");
  record.optimal_ns = optional_number(document, "optimal_ns");
  record.compute_alone_ns = optional_number(document, "compute_alone_ns");
  record.tax_ns = optional_number(document, "tax_ns");
  if (const json& part = document.at("summary"); !part.is_null())
    record.summary = summary_from(part);
  if (const json& part = document.at("account"); !part.is_null())
    record.account = account_from(part);
  if (const json& part = document.at("compression"); !part.is_null())
    record.compression = compression_from(part);
  if (const json& part = document.at("breakdown"); !part.is_null()) {
    Breakdown& breakdown = record.breakdown.emplace();
    breakdown.busy_ns = number_or_nan(part, "busy_ns");
    breakdown.hidden_ns = number_or_nan(part, "hidden_ns");
  }
  if (const json& part = document.at("launches"); !part.is_null())
    record.launches =
        LaunchTimes{number_or_nan(part, "graph_ns"), number_or_nan(part, "pieces_ns")};
  if (const json& part = document.at("link"); !part.is_null()) {
    record.link = LinkRecord{number_or_nan(part, "a_us"), number_or_nan(part, "gbps"),
                             part.at("ranks"), part.at("collectives"), part.at("overran")};
  }
}

}  // namespace

CaseRecord case_from_json(const json& document) {
  CaseRecord record;
  const json& workload = document.at("workload");
  record.workload = workload.at("name");
  record.batch = workload.at("batch");
  for (const DType dtype : {DType::kBfloat16, DType::kFloat16}) {
    if (workload.value("grad_dtype", "") == name_of(dtype)) record.grad_dtype = dtype;
  }
  record.strategy = document.at("strategy");
  record.options = options_from(document.at("options"));
  record.compressor = document.at("compressor");
  record.ranks = document.at("ranks");
  record.hosts = document.value("hosts", std::vector<std::string>{});
  for (const CaseStatus status : {CaseStatus::kOk, CaseStatus::kPartial, CaseStatus::kFailed}) {
    if (document.at("status") == name_of(status)) record.status = status;
  }
  record.reason = document.at("reason");
  record.stopped = document.at("stopped");
  record.profile = document.at("profile");
  record.flags = document.at("flags").get<std::vector<std::string>>();
  record.topology = document.value("topology", "");
  if (document.contains("compute")) record.compute = document["compute"].get<GpuCompute>();
  record.one_node = document.value("one_node", false);
  record.sweep = document.value("sweep", "");
  record.not_used = document.value("not_used", "");
  record.diagnosis = document.value("diagnosis", json());
  if (const json& plan = document.at("plan"); !plan.is_null()) {
    record.plan =
        plan_from_ends(record.strategy, plan.at("groups").get<std::vector<std::size_t>>());
    record.stored_sends = plan.value("sends", json());
  }
  if (const json other = document.value("other_plan", json()); !other.is_null()) {
    record.other_plan = OtherPlan{other.at("costs"), other.at("groups"), other.at("predicted_ns")};
  }
  for (const json& found : document.value("findings", json::array())) {
    record.findings.push_back({found.at("kind"), found.at("mend"),
                               found.at("hosts").get<std::vector<std::string>>(), found.at("text"),
                               found.at("remedy")});
  }
  read_measurements(record, document);
  return record;
}

}  // namespace mergewise
