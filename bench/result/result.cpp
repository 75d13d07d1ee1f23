// SPDX-License-Identifier: Apache-2.0
// Converts a result to JSON. docs/reference/formats.md defines each key.
#include "bench/result/result.hpp"

#include "bench/result/comparisons.hpp"
#include "bench/result/facts.hpp"
#include "bench/result/json_values.hpp"
#include "bench/result/trust.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <limits>

namespace mergewise {
namespace {

using nlohmann::json;

// JSON knows no NaN and no infinity: what is not defined is null.
json number(double value) { return std::isfinite(value) ? json(value) : json(nullptr); }

json numbers(const std::vector<double>& values) {
  json out = json::array();
  for (const double value : values) out.push_back(number(value));
  return out;
}

const char* name_of(Lane lane) {
  if (lane == Lane::kReplicas) return "replicas";
  return lane == Lane::kCompute ? "compute" : "communication";
}

json span_json(int rank, Lane lane, const std::string& activity, std::size_t group,
               Nanoseconds begin, Nanoseconds end) {
  return {{"rank", rank},   {"lane", name_of(lane)},     {"activity", activity},
          {"group", group}, {"begin_ns", number(begin)}, {"end_ns", number(end)}};
}

json spans_json(const std::vector<MeasuredSpan>& spans) {
  json out = json::array();
  for (const MeasuredSpan& span : spans) {
    out.push_back(span_json(span.rank, span.lane, span.activity, span.group, span.begin, span.end));
    for (const MeasuredStage& stage : span.stages) {
      out.back()["stages"].push_back(
          {{"name", stage.name}, {"begin_ns", number(stage.begin)}, {"end_ns", number(stage.end)}});
    }
  }
  return out;
}

json summary_json(const std::optional<Summary>& summary) {
  if (!summary) return nullptr;
  return {{"count", summary->count},
          {"median_ns", number(summary->median)},
          {"low_ns", number(summary->interval.low)},
          {"high_ns", number(summary->interval.high)},
          {"confidence", number(summary->interval.confidence)},
          {"mean_ns", number(summary->mean)},
          {"min_ns", number(summary->minimum)},
          {"p95_ns", number(summary->p95)},
          {"p99_ns", number(summary->p99)}};
}

json breakdown_json(const std::optional<Breakdown>& breakdown) {
  if (!breakdown) return nullptr;
  json labels = json::object();
  for (const auto& [label, ns] : breakdown->labels_ns) labels[label] = number(ns);
  return {{"iteration_ns", number(breakdown->iteration_ns)},
          {"labels_ns", std::move(labels)},
          {"busy_ns", number(breakdown->busy_ns)},
          {"exposed_ns", number(breakdown->exposed_ns)},
          {"hidden_ns", number(breakdown->hidden_ns)},
          {"observer_ns", number(breakdown->observer_ns)},
          {"clock_error_ns", number(breakdown->clock_error_ns)}};
}

json launches_json(const std::optional<LaunchTimes>& launches) {
  if (!launches) return nullptr;
  return {{"graph_ns", number(launches->graph_ns)}, {"pieces_ns", number(launches->pieces_ns)}};
}

json overlap_json(const Overlap& overlap) {
  return {{"iteration_ns", number(overlap.iteration_ns)},
          {"compute_ns", number(overlap.compute_ns)},
          {"busy_ns", number(overlap.busy_ns)},
          {"exposed_ns", number(overlap.exposed_ns)},
          {"hidden_ns", number(overlap.hidden_ns())}};
}

// If CUPTI recorded nothing, only the reason (`objection`) is set.
json account_json(const std::optional<Account>& account) {
  if (!account) return nullptr;
  const bool recorded = account->device.iteration_ns > 0;
  return {{"device", recorded ? overlap_json(account->device) : json(nullptr)},
          {"events", recorded ? overlap_json(account->events) : json(nullptr)},
          {"tax_ns", account->tax_ns ? number(*account->tax_ns) : json(nullptr)},
          {"objection", text_or_null(account->objection)}};
}

json link_json(const std::optional<LinkRecord>& link) {
  if (!link) return nullptr;
  json out{{"a_us", number(link->a_us)},
           {"gbps", number(link->gbps)},
           {"ranks", link->ranks},
           {"collectives", link->collectives},
           {"overran", link->overran}};
  if (link->overrun_ns) out["overrun_ns"] = number(*link->overrun_ns);
  return out;
}

json error_json(const std::optional<CompressionError>& error) {
  if (!error) return nullptr;
  return {{"whole", number(error->whole)}, {"worst_tensor", number(error->worst_tensor)}};
}

json compression_json(const std::optional<CompressionRecord>& record) {
  if (!record) return nullptr;
  constexpr double kUnknown = std::numeric_limits<double>::quiet_NaN();
  const double message = record->message_bytes.value_or(kUnknown);
  json out{
      {"id", record->id},
      {"options", to_json(record->options)},
      {"memory_bytes", record->memory_bytes},
      {"dense_bytes", record->dense_bytes},
      {"planned_bytes", record->planned_bytes},
      {"planned_compress_ns", number(record->planned_compress_ns)},
      {"planned_decompress_ns", number(record->planned_decompress_ns)},
      {"message_bytes", number(message)},
      {"sent_bytes", number(record->sent_bytes(message))},
      {"received_bytes", number(record->sent_bytes(message))},
      {"planned_sent_bytes",
       number(record->sent_bytes(static_cast<double>(record->planned_bytes)))},
      {"dense_sent_bytes", number(record->dense_copies * static_cast<double>(record->dense_bytes))},
      {"nans", or_null(record->nans)},
      {"infinities", or_null(record->infinities)},
      {"error", error_json(record->error)}};
  if (record->simulated) out["simulated"] = true;
  if (record->host_copies) out["host_sent_bytes"] = number(*record->host_copies * message);
  return out;
}

json segments_json(const std::optional<SegmentedFit>& fit) {
  if (!fit) return nullptr;
  json segments = json::array();
  for (const SegmentedFit::Segment& segment : fit->segments) {
    segments.push_back({{"from_bytes", segment.from},
                        {"to_bytes", segment.to},
                        {"a_ns", number(segment.line.a_ns)},
                        {"b_ns_per_byte", number(segment.line.b_ns_per_byte)}});
  }
  return {{"segments", std::move(segments)},
          {"r_squared", number(fit->r_squared)},
          {"largest_error", number(fit->largest_error)}};
}

json workload_json(const CaseRecord& record, const Profile* profile) {
  json out{{"name", record.workload},         {"batch", record.batch}, {"times", record.times},
           {"times_from", record.times_from}, {"tensors", nullptr},    {"bytes", nullptr},
           {"forward_ns", nullptr},           {"backward_ns", nullptr}};
  if (record.grad_dtype != DType::kFloat32) out["grad_dtype"] = name_of(record.grad_dtype);
  if (record.comm_ratio) out["comm_ratio"] = number(*record.comm_ratio);
  if (record.ratio_fit) out.update(to_json(*record.ratio_fit));
  if (profile == nullptr) return out;
  Bytes bytes = 0;
  Nanoseconds backward = 0;
  for (const ProfileTensor& tensor : profile->tensors) {
    bytes += tensor.bytes;
    backward += tensor.backward_ns;
  }
  out["tensors"] = profile->tensors.size();
  out["bytes"] = bytes;
  out["forward_ns"] = number(profile->forward_ns);
  out["backward_ns"] = number(backward);
  return out;
}

json plan_json(const CaseRecord& record, const Profile* profile) {
  json out = to_json(record.plan);
  json sizes = json::array();
  // The list starts with the sizes of the buckets in `groups`, which are in ready order.
  const MergePlan& plan = record.plan;
  for (const Group& group :
       has_fixed_order(plan) ? plan_from_ends("", plan.ends()).groups : plan.groups) {
    if (profile == nullptr || group.end > profile->tensors.size()) break;
    Bytes bytes = 0;
    for (std::size_t i = group.begin; i < group.end; ++i) bytes += profile->tensors[i].bytes;
    sizes.push_back(bytes);
  }
  out["group_bytes"] = std::move(sizes);
  out["hash"] = record.plan_hash;
  return out;
}

// What follows from other fields of the record is computed here, so that it cannot disagree. NaN
// stands for unknown: it makes all that depends on it unknown too.
void add_times(json& out, const CaseRecord& record) {
  constexpr double kUnknown = std::numeric_limits<double>::quiet_NaN();
  const double median = record.summary ? record.summary->median : kUnknown;
  const double predicted = record.predicted_ns.value_or(kUnknown);
  const double optimal = record.optimal_ns.value_or(kUnknown);
  const double alone = record.compute_alone_ns.value_or(kUnknown);
  out["predicted_ns"] = number(predicted);
  out["optimal_ns"] = number(optimal);
  out["within_optimal"] = record.within_optimal;
  if (record.bound_ns) out["bound_ns"] = number(*record.bound_ns);
  if (record.needs == PlanNeeds::kNoClipping) out["updates_by_bucket"] = true;
  if (record.needs != PlanNeeds::kDdp) out["needs"] = name_of(record.needs);
  if (record.gathered_dtype) out["gathered_dtype"] = name_of(*record.gathered_dtype);
  out["gap"] = number(predicted / optimal - 1);
  out["prediction_error"] = number(predicted / median - 1);
  out["compute_alone_ns"] = number(alone);
  out["communication_cost_ns"] = number(median - alone);
  if (record.collective_latency_ns)
    out["collective_latency_ns"] = number(*record.collective_latency_ns);
  if (record.collectives_ns) out["collectives_ns"] = number(*record.collectives_ns);
  if (record.slowed_by_ns) out["slowed_by_ns"] = number(*record.slowed_by_ns);
  if (record.enqueue_ns) out["enqueue_ns"] = number(*record.enqueue_ns);
  out["tax_ns"] = number(record.tax_ns.value_or(kUnknown));
}

json probes_json(const std::vector<Probe>& probes) {
  json out = json::array();
  for (const Probe& probe : probes) {
    out.push_back({{"ends", probe.ends}, {"iteration_ns", number(probe.iteration_ns)}});
  }
  return out;
}

json step_pair_json(const StepPair& steps) {
  return {{"predicted_ns", number(steps.predicted_ns)},
          {"without_slowdown_ns", number(steps.without_slowdown_ns)}};
}

void add_simulated_keys(json& out, const CaseRecord& record) {
  if (record.latency_us) out["latency_us"] = *record.latency_us;
  if (record.sent_bytes) out["sent_bytes"] = number(*record.sent_bytes);
  if (record.compression_ns) out["compression_ns"] = number(*record.compression_ns);
  if (record.without_slowdown_ns) out["without_slowdown_ns"] = number(*record.without_slowdown_ns);
  if (const auto& hook = record.with_hook) {
    out["with_hook"] = step_pair_json(hook->steps);
    out["with_hook"]["compressor"] = hook->compressor;
    if (hook->uncompressed) out["with_hook"]["uncompressed"] = step_pair_json(*hook->uncompressed);
  }
  if (const auto& assumed = record.assumed)
    out["assumed"] = {{"values", assumed->values}, {"remarks", assumed->remarks}};
  if (record.one_node) out["one_node"] = true;
  if (record.memory) out["memory"] = to_json(*record.memory);
  if (!record.traffic.empty()) out["collectives"] = to_json(record.traffic);
}

json case_json(const CaseRecord& record, const std::map<std::string, Profile>& profiles) {
  const auto found = profiles.find(record.profile);
  const Profile* profile = found == profiles.end() ? nullptr : &found->second;
  json out{{"workload", workload_json(record, profile)},
           {"strategy", record.strategy},
           {"options", to_json(record.options)},
           {"compressor", record.compressor},
           {"ranks", record.ranks},
           {"communicator", text_or_null(record.communicator)},
           {"cluster", text_or_null(record.cluster)},
           {"accelerator", text_or_null(record.accelerator)},
           {"gbps", record.gbps > 0 ? number(record.gbps) : json(nullptr)},
           {"status", name_of(record.status)},
           {"reason", record.reason},
           {"verified", record.verified},
           {"plan", record.plan.groups.empty() ? json(nullptr) : plan_json(record, profile)},
           {"profile", record.profile},
           {"samples_ns", numbers(record.samples_ns)},
           {"warmup_ns", numbers(record.warmup_ns)},
           {"summary", summary_json(record.summary)},
           {"stopped", record.stopped},
           {"probes", probes_json(record.probes)},
           {"breakdown", breakdown_json(record.breakdown)},
           {"launches", launches_json(record.launches)},
           {"account", account_json(record.account)},
           {"link", link_json(record.link)},
           {"compression", compression_json(record.compression)},
           {"spans", spans_json(record.spans)},
           {"predicted_spans", predicted_json(record.predicted)},
           {"flags", record.flags}};
  if (record.named_options) out["named_options"] = to_json(*record.named_options);
  if (!record.tuned.values().empty()) out["tuned"] = to_json(record.tuned);
  if (!record.rounds.empty()) out["rounds"] = record.rounds;
  if (const Timeline& predicted = record.predicted; predicted.iteration_ns > 0) {
    out["predicted_parts"] = {{"busy_ns", number(predicted.comm_busy_ns)},
                              {"exposed_ns", number(predicted.exposed_ns)},
                              {"slowdown_ns", number(predicted.slowdown_ns)}};
  }
  if (!record.hosts.empty()) out["hosts"] = record.hosts;
  if (!record.compression_modelled_on.empty()) {
    out["compression_modelled_on"] = record.compression_modelled_on;
  }
  if (!record.topology.empty()) out["topology"] = record.topology;
  if (record.stream == CommunicationStream::kHighPriority) out["high_priority_stream"] = true;
  if (record.compute) out["compute"] = *record.compute;
  if (record.clocks.readings > 0) out["clocks"] = record.clocks;
  if (!record.sweep.empty()) out["sweep"] = record.sweep;
  if (!record.not_used.empty()) out["not_used"] = record.not_used;
  if (record.arrivals) out["arrivals"] = *record.arrivals;
  if (!record.neighbours.empty()) out["neighbours"] = record.neighbours;
  if (!record.findings.empty()) out["findings"] = record.findings;
  if (!record.diagnosis->is_null()) out["diagnosis"] = *record.diagnosis;
  if (const auto& other = record.other_plan) {
    out["other_plan"] = {
        {"costs", other->costs}, {"groups", other->ends}, {"predicted_ns", other->predicted_ns}};
  }
  add_simulated_keys(out, record);
  add_times(out, record);
  return out;
}

// A resumed result keeps the first run's start and environment, and lists later runs under
// `resumed`.
void add_earlier(json& out, const Result& result) {
  const json& earlier = *result.earlier;
  const json& cases = earlier.at("cases");
  out["resumed"] = earlier.at("resumed");
  out["resumed"].push_back({{"started", out["started"]},
                            {"environment", out["environment"]},
                            {"kept_cases", cases.size()}});
  out["started"] = earlier.at("started");
  out["environment"] = earlier.at("environment");
  out["profiles"].update(earlier.at("profiles"));
  const json& calibrations = earlier.at("calibrations");
  out["calibrations"].insert(out["calibrations"].begin(), calibrations.begin(), calibrations.end());
  for (std::size_t i = 0; i < result.cases.size(); ++i) {
    if (const auto& kept = result.cases[i].earlier_index) out["cases"][i] = cases.at(*kept);
  }
}

// The cases of a resumed run are judged too, since an older version may have written them.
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

void CaseRecord::set_plan(MergePlan planned) {
  plan = std::move(planned);
  needs = needs_of(plan);
  gathered_dtype = mergewise::gathered_dtype(plan, grad_dtype);
  tuned = plan.tuned;
  if (plan.search_limited) flags.emplace_back(kSearchLimitFlag);
  if (lacks_zero_waits(plan)) flags.emplace_back(kZeroWaitsFlag);
  if (!plan.groups.empty()) within_optimal = !is_before_forward(plan.groups.back());
}

DeviceKind device_of(const Result& result) {
  const bool has_gpu =
      result.environment->is_object() && result.environment->value("gpu", json()).is_object();
  return has_gpu ? DeviceKind::kCuda : DeviceKind::kCpu;
}

bool has_real_compute(const Result& result) {
  return !result.simulated && result.config->is_object() &&
         result.config->value("/compute/mode"_json_pointer, json()) == "gemm";
}

json to_json(const PeakMemory& memory) {
  return {{"needed_bytes", memory.needed()},
          {"available_bytes", memory.available ? json(*memory.available) : json(nullptr)},
          {"lower_bound", memory.lower_bound},
          {"state_bytes", memory.state},
          {"gathered_parameters_bytes", memory.gathered_parameters},
          {"unsharded_gradients_bytes", memory.unsharded_gradients},
          {"activations_bytes", memory.activations},
          {"logits_bytes", memory.logits}};
}

json to_json(const std::map<Collective, Traffic>& traffic) {
  json out = json::object();
  for (const auto& [collective, sent] : traffic) {
    out[name_of(collective)] = {{"calls", sent.calls}, {"bytes", sent.bytes}};
  }
  return out;
}

const char* name_of(CaseStatus status) {
  switch (status) {
    case CaseStatus::kOk:
      return "ok";
    case CaseStatus::kPartial:
      return "partial";
    case CaseStatus::kFailed:
      return "failed";
    case CaseStatus::kSkipped:
      return "skipped";
  }
  return "unknown";
}

json predicted_json(const Timeline& timeline) {
  json out = json::array();
  for (const Span& span : timeline.spans) {
    out.push_back(
        span_json(0, span.lane, name_of(span.activity), span.index, span.begin, span.end));
  }
  return out;
}

json to_json(const Calibration& calibration) {
  json points = json::array();
  for (const CalibrationPoint& point : calibration.points) {
    points.push_back({{"bytes", point.bytes},
                      {"ns", number(point.ns)},
                      {"low_ns", number(point.low_ns)},
                      {"high_ns", number(point.high_ns)},
                      {"repetitions", point.repetitions}});
  }
  const LineFit& fit = calibration.fit;
  return {{"profile", calibration.profile},
          {"collective", calibration.collective},
          {"variant", calibration.variant},
          {"points", std::move(points)},
          {"fit",
           {{"a_ns", number(fit.line.a_ns)},
            {"b_ns_per_byte", number(fit.line.b_ns_per_byte)},
            {"r_squared", number(fit.r_squared)},
            {"largest_error", number(fit.largest_error)},
            {"negative_intercept", fit.negative_intercept},
            {"gigabits_per_s", number(fit.gigabits_per_s)}}},
          {"used_line", calibration.used_line},
          {"used", calibration.used},
          {"why", calibration.why},
          {"segments", segments_json(calibration.segments)},
          {"bus_gbps", calibration.bus_gbps ? number(*calibration.bus_gbps) : json(nullptr)},
          {"warnings", calibration.warnings}};
}

json to_json(const RatioFit& fit) {
  json out{{"requested_comm_ratio", fit.requested}};
  if (!fit.by_batch) out["time_scale"] = fit.time_scale;
  if (fit.of_compressed()) out["ratio_of"] = fit.compressor;
  if (const auto& link = fit.slowed) {
    out["slowed_link"] = {{"factor", link->factor},
                          {"latency_ns", link->waits.latency_ns},
                          {"ns_per_byte", link->waits.ns_per_byte}};
  }
  if (!fit.skipped.empty()) out["skipped"] = fit.skipped;
  return out;
}

json to_json(const Result& result) {
  json profiles = json::object();
  for (const auto& [key, profile] : result.profiles) {
    profiles[key] = to_json(profile);
    // No case's plan depends on this key, and older builds can read the profile without it.
    for (json& tensor : profiles[key]["tensors"]) tensor.erase("registered");
  }
  json calibrations = json::array();
  for (const Calibration& calibration : result.calibrations) {
    calibrations.push_back(to_json(calibration));
  }
  json cases = json::array();
  for (const CaseRecord& record : result.cases) {
    cases.push_back(case_json(record, result.profiles));
  }
  json out{{"schema", kResultSchema},
           {"method", kResultMethod},
           {"name", result.name},
           {"started", result.started},
           {"seed", result.seed},
           {"simulated", result.simulated},
           {"complete", result.complete},
           {"environment", *result.environment},
           {"config", *result.config},
           {"profiles", std::move(profiles)},
           {"calibrations", std::move(calibrations)},
           {"order", result.order},
           {"cases", std::move(cases)}};
  if (!result.run_id.empty()) out["run_id"] = result.run_id;
  if (!result.advice->is_null()) out["advice"] = *result.advice;
  if (!result.verdict.rankings.empty()) out["verdict"] = to_json(result.verdict);
  if (!result.conclusion->is_null()) out["conclusion"] = *result.conclusion;
  if (!result.setup->is_null()) out["setup"] = *result.setup;
  if (!result.complete && !result.fitted_jobs->empty()) out["fitted_jobs"] = *result.fitted_jobs;
  if (!result.earlier->is_null()) add_earlier(out, result);
  out["facts"] = facts_of(out);
  if (!result.simulated) add_trust_and_comparisons(out, result);
  return out;
}

}  // namespace mergewise
