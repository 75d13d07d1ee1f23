// SPDX-License-Identifier: Apache-2.0
#include "bench/result/result_reader.hpp"

#include "bench/config/node.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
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
  record.simulated = object.value("simulated", false);
  record.planned_bytes = object.at("planned_bytes");
  if (object.contains("planned_compress_ns")) {
    record.planned_compress_ns = number_or_nan(object, "planned_compress_ns");
    record.planned_decompress_ns = number_or_nan(object, "planned_decompress_ns");
  }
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
  record.rounds = document.value("rounds", std::vector<std::size_t>());
  record.predicted_ns = optional_number(document, "predicted_ns");
  record.optimal_ns = optional_number(document, "optimal_ns");
  if (document.contains("bound_ns")) record.bound_ns = optional_number(document, "bound_ns");
  record.compute_alone_ns = optional_number(document, "compute_alone_ns");
  if (document.contains("enqueue_ns")) record.enqueue_ns = optional_number(document, "enqueue_ns");
  record.tax_ns = optional_number(document, "tax_ns");
  if (const json& part = document.at("summary"); !part.is_null())
    record.summary = summary_from(part);
  if (const json& part = document.at("account"); !part.is_null())
    record.account = account_from(part);
  if (const json& part = document.at("compression"); !part.is_null())
    record.compression = compression_from(part);
  if (const json& part = document.at("breakdown"); !part.is_null()) {
    Breakdown& breakdown = record.breakdown.emplace();
    breakdown.iteration_ns = number_or_nan(part, "iteration_ns");
    for (const auto& label : part.at("labels_ns").items())
      breakdown.labels_ns.emplace_back(label.key(),
                                       number_or_nan(part["labels_ns"], label.key().c_str()));
    breakdown.busy_ns = number_or_nan(part, "busy_ns");
    breakdown.hidden_ns = number_or_nan(part, "hidden_ns");
    // Results with `method` 1 counted communication during compression as exposed. Their
    // `labels_ns` are right, so the hidden time is recomputed from them.
    if (const json& labels = part["labels_ns"]; labels.value("pack", json()) > 0) {
      const Nanoseconds hidden =
          breakdown.busy_ns - number_or_nan(labels, "transfer") - number_or_nan(labels, "wait");
      if (hidden > breakdown.hidden_ns + 1) breakdown.hidden_ns = hidden;
    }
    breakdown.exposed_ns = breakdown.busy_ns - breakdown.hidden_ns;
  }
  if (const json& part = document.at("launches"); !part.is_null())
    record.launches =
        LaunchTimes{number_or_nan(part, "graph_ns"), number_or_nan(part, "pieces_ns")};
  if (const json& part = document.at("link"); !part.is_null()) {
    record.link = LinkRecord{number_or_nan(part, "a_us"), number_or_nan(part, "gbps"),
                             part.at("ranks"), part.at("collectives"), part.at("overran")};
  }
}

std::vector<MeasuredSpan> stored_spans(const json& spans, const MergePlan& plan) {
  std::vector<MeasuredSpan> read;
  for (const json& span : spans) {
    Lane lane = span.at("lane") == "compute" ? Lane::kCompute : Lane::kCommunication;
    if (span.at("lane") == "replicas") lane = Lane::kReplicas;
    const MeasuredSpan measured{span.at("rank"),     lane,
                                span.at("activity"), span.at("group"),
                                span.at("begin_ns"), span.at("end_ns")};
    const bool work = measured.activity == "forward" || measured.activity == "backward";
    if (!work && measured.group >= plan.groups.size()) {
      throw InputError(
          fmt::format("a span refers to bucket {}, which its plan lacks", measured.group));
    }
    if (measured.rank == 0) read.push_back(measured);
  }
  return read;
}

StepPair step_pair(const json& document) {
  return {.predicted_ns = document.at("predicted_ns"),
          .without_slowdown_ns = document.at("without_slowdown_ns")};
}

void read_simulated_keys(CaseRecord& record, const json& document) {
  const auto number = [&](const char* key) {
    return document.contains(key) ? optional_number(document, key) : std::nullopt;
  };
  record.times_from = document.at("workload").value("times_from", "");
  record.latency_us = number("latency_us");
  record.compression_ns = number("compression_ns");
  record.without_slowdown_ns = number("without_slowdown_ns");
  record.sent_bytes = number("sent_bytes");
  if (const auto hook = document.find("with_hook"); hook != document.end()) {
    record.with_hook = HookStep{.compressor = hook->at("compressor"), .steps = step_pair(*hook)};
    if (hook->contains("uncompressed"))
      record.with_hook->uncompressed = step_pair(hook->at("uncompressed"));
  }
  if (const auto assumed = document.find("assumed"); assumed != document.end()) {
    record.assumed = Assumptions{.values = assumed->at("values").get<std::vector<std::string>>(),
                                 .remarks = assumed->at("remarks").get<std::vector<std::string>>()};
  }
  record.compression_modelled_on = document.value("compression_modelled_on", "");
  if (const auto parts = document.find("predicted_parts"); parts != document.end()) {
    record.predicted.comm_busy_ns = number_or_nan(*parts, "busy_ns");
    record.predicted.exposed_ns = number_or_nan(*parts, "exposed_ns");
    record.predicted.slowdown_ns = number_or_nan(*parts, "slowdown_ns");
  }
  record.predicted.iteration_ns = record.predicted_ns.value_or(0);
  const json traffic = document.value("collectives", json::object());
  for (const auto& [name, sent] : traffic.items())
    record.traffic[collective_from(name)] = {sent.at("calls"), sent.at("bytes")};
  if (const auto memory = document.find("memory"); memory != document.end()) {
    PeakMemory& peak = record.memory.emplace();
    peak.state = memory->value("state_bytes", number_or_nan(*memory, "needed_bytes"));
    peak.gathered_parameters = memory->value("gathered_parameters_bytes", 0.0);
    peak.unsharded_gradients = memory->value("unsharded_gradients_bytes", 0.0);
    peak.activations = memory->value("activations_bytes", 0.0);
    peak.logits = memory->value("logits_bytes", 0.0);
    peak.lower_bound = memory->value("lower_bound", true);
    if (const json bytes = memory->value("available_bytes", json()); !bytes.is_null())
      peak.available = bytes.get<Bytes>();
  }
  for (const PlanNeeds needs : {PlanNeeds::kOtherRuntime, PlanNeeds::kNoClipping}) {
    if (document.value("needs", "") == name_of(needs)) record.needs = needs;
  }
}

Span predicted_span(const MeasuredSpan& span) {
  for (const Activity activity : {Activity::kForward, Activity::kBackward, Activity::kPack,
                                  Activity::kTransfer, Activity::kUnpack, Activity::kUpdate}) {
    if (span.activity == name_of(activity)) {
      return {span.lane, activity, span.group, span.begin, span.end};
    }
  }
  throw InputError(fmt::format("a span has the unknown activity '{}'", excerpt(span.activity)));
}

}  // namespace

json read_result_document(const std::filesystem::path& file) {
  const auto shallow = [](int depth, json::parse_event_t, const json&) {
    if (depth > kDataLimits.max_depth) throw InputError("it is nested too deeply");
    return true;
  };
  json document;
  try {
    document = json::parse(read_file(file, kDataLimits), shallow);
  } catch (const json::exception& error) {
    throw InputError(excerpt(error.what(), 200));
  }
  if (!document.is_object() || document.value("schema", json()) != kResultSchema) {
    throw InputError(fmt::format("its schema is not {}", kResultSchema));
  }
  return document;
}

std::optional<RatioFit> ratio_fit_from(const json& workload) {
  if (!workload.contains("requested_comm_ratio")) return std::nullopt;
  RatioFit fit{workload["requested_comm_ratio"], !workload.contains("time_scale"),
               workload.value("time_scale", 1.0), workload.value("skipped", "")};
  fit.compressor = workload.value("ratio_of", "");
  if (const auto link = workload.find("slowed_link"); link != workload.end()) {
    fit.slowed = {{link->at("latency_ns"), link->at("ns_per_byte")}, link->at("factor")};
    // Only a link that follows the batch is sped up.
    if (fit.slowed->waits.latency_ns < 0 || (fit.slowed->waits.ns_per_byte < 0 && !fit.by_batch))
      throw InputError("a wait of its `slowed_link` is negative");
  }
  return fit;
}

CaseRecord case_from_json(const json& document) {
  CaseRecord record;
  const json& workload = document.at("workload");
  record.workload = workload.at("name");
  record.batch = workload.at("batch");
  if (workload.contains("comm_ratio")) record.comm_ratio = optional_number(workload, "comm_ratio");
  if (document.contains("collectives_ns"))
    record.collectives_ns = optional_number(document, "collectives_ns");
  if (document.contains("collective_latency_ns"))
    record.collective_latency_ns = optional_number(document, "collective_latency_ns");
  record.ratio_fit = ratio_fit_from(workload);
  for (const DType dtype : {DType::kFloat32, DType::kBfloat16, DType::kFloat16}) {
    if (document.value("gathered_dtype", "") == name_of(dtype)) record.gathered_dtype = dtype;
    if (workload.value("grad_dtype", "") == name_of(dtype)) record.grad_dtype = dtype;
  }
  record.strategy = document.at("strategy");
  record.options = options_from(document.at("options"));
  if (document.contains("named_options"))
    record.named_options = options_from(document["named_options"]);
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
  if (document.value("high_priority_stream", false))
    record.stream = CommunicationStream::kHighPriority;
  if (document.contains("compute")) record.compute = document["compute"].get<GpuCompute>();
  record.within_optimal = document.value("within_optimal", true);
  if (document.contains("clocks")) record.clocks = document["clocks"].get<GpuClocks>();
  record.one_node = document.value("one_node", false);
  record.sweep = document.value("sweep", "");
  record.not_used = document.value("not_used", "");
  *record.diagnosis = document.value("diagnosis", json());
  if (const json& plan = document.at("plan"); !plan.is_null()) {
    record.plan =
        plan_from_ends(record.strategy, plan.at("groups").get<std::vector<std::size_t>>());
    *record.stored_sends = plan.value("sends", json());
    if (plan.contains("sends") || plan.contains("chunking") ||
        plan.value("collective", "") == name_of(Collective::kReduceScatter))
      record.needs = PlanNeeds::kOtherRuntime;
    if (document.value("updates_by_bucket", record.strategy == "dear"))
      record.needs = PlanNeeds::kNoClipping;
    record.tuned = options_from(document.value("tuned", json::object()));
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

CaseRecord case_with_timeline(json& document, bool simulated) {
  // Older files of the same schema lack these keys.
  for (const char* key : {"account", "compression", "launches", "cluster", "accelerator", "gbps"}) {
    document.emplace(key, nullptr);
  }
  document.erase("diagnosis");
  CaseRecord record = case_from_json(document);
  if (!document["cluster"].is_null()) record.cluster = document["cluster"];
  if (!document["accelerator"].is_null()) record.accelerator = document["accelerator"];
  if (!document["gbps"].is_null()) record.gbps = document["gbps"];
  if (simulated) read_simulated_keys(record, document);
  if (record.plan.groups.empty()) return record;
  record.plan = plan_from_json(document.at("plan"), record.strategy);
  record.plan.tuned = record.tuned;
  record.plan.search_limited = std::ranges::count(record.flags, kSearchLimitFlag) > 0;
  if (simulated) {
    for (const MeasuredSpan& span : stored_spans(document.at("predicted_spans"), record.plan)) {
      record.predicted.spans.push_back(predicted_span(span));
    }
  } else {
    record.spans = stored_spans(document.at("spans"), record.plan);
  }
  return record;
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

}  // namespace mergewise
