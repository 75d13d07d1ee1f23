// SPDX-License-Identifier: Apache-2.0
// Names each key of result.json once, for reading and for writing. docs/reference/formats.md
// defines them. The lists are slow to compile, so they stand in this one source.
#include "bench/result/result_keys.hpp"

#include "bench/config/node.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/result/json_fields.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <limits>

namespace mergewise {
namespace stored {

using mergewise::name_of;
using nlohmann::json;

inline const char* name_of(Lane lane) {
  if (lane == Lane::kReplicas) return "replicas";
  return lane == Lane::kCompute ? "compute" : "communication";
}

// An enum is stored as its name_of().
template <auto kFirst, auto... kOthers>
struct NameCodec {
  using Enum = decltype(kFirst);
  static json encode(Enum value) { return name_of(value); }
  static Enum decode(const json& in) {
    const auto& name = in.get_ref<const std::string&>();
    for (const Enum value : {kFirst, kOthers...}) {
      if (name == name_of(value)) return value;
    }
    throw InputError(fmt::format("it has the unknown name '{}' where one like '{}' is expected",
                                 excerpt(name), name_of(kFirst)));
  }
};

template <>
struct Codec<DType> : NameCodec<DType::kFloat32, DType::kBfloat16, DType::kFloat16> {};
template <>
struct Codec<Lane> : NameCodec<Lane::kCompute, Lane::kCommunication, Lane::kReplicas> {};
template <>
struct Codec<Activity> : NameCodec<Activity::kForward, Activity::kBackward, Activity::kPack,
                                   Activity::kTransfer, Activity::kUnpack, Activity::kUpdate> {};
template <>
struct Codec<PlanNeeds>
    : NameCodec<PlanNeeds::kDdp, PlanNeeds::kOtherRuntime, PlanNeeds::kNoClipping> {};
template <>
struct Codec<CaseStatus>
    : NameCodec<CaseStatus::kOk, CaseStatus::kPartial, CaseStatus::kFailed, CaseStatus::kSkipped> {
};

template <>
struct Codec<CommunicationStream> {
  static json encode(CommunicationStream stream) {
    return stream == CommunicationStream::kHighPriority;
  }
  static CommunicationStream decode(const json& in) {
    return in.get<bool>() ? CommunicationStream::kHighPriority : CommunicationStream::kCommon;
  }
};

template <>
struct Codec<Flags> {
  static json encode(const Flags& flags) { return flags.names(); }
  static Flags decode(const json& in) { return Flags(in.get<std::vector<std::string>>()); }
};

template <>
struct Codec<Options> {
  static json encode(const Options& options) { return to_json(options); }
  static Options decode(const json& in) {
    Options options;
    for (const auto& [name, value] : in.items()) {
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
};

template <>
struct Codec<JsonMember> {
  static json encode(const JsonMember& member) { return *member; }
  static JsonMember decode(const json& in) {
    JsonMember member;
    *member = in;
    return member;
  }
};

template <>
struct Codec<MergePlan> {
  static json encode(const MergePlan& plan) { return plan.groups.empty() ? json() : to_json(plan); }
  static MergePlan decode(const json& in) {
    return in.is_null() ? MergePlan() : plan_from_json(in, in.value("strategy", ""));
  }
};

template <>
struct Codec<decltype(Breakdown::labels_ns)> {
  using Times = decltype(Breakdown::labels_ns);
  static json encode(const Times& times) {
    json out = json::object();
    for (const auto& [label, time] : times) out[label] = stored::encode(time);
    return out;
  }
  static Times decode(const json& in) {
    Times times;
    for (const auto& [label, time] : in.items())
      times.emplace_back(label, stored::decode<Nanoseconds>(time));
    return times;
  }
};

template <typename T>
struct Codec<std::map<Collective, T>> {
  static json encode(const std::map<Collective, T>& values) {
    json out = json::object();
    for (const auto& [collective, value] : values) out[name_of(collective)] = stored::encode(value);
    return out;
  }
  static std::map<Collective, T> decode(const json& in) {
    std::map<Collective, T> values;
    for (const auto& [name, value] : in.items())
      values[collective_from(name)] = stored::decode<T>(value);
    return values;
  }
};

template <>
struct Codec<std::map<std::string, Profile>> {
  static json encode(const std::map<std::string, Profile>& profiles) {
    json out = json::object();
    for (const auto& [key, profile] : profiles) out[key] = to_json(profile);
    return out;
  }
  static std::map<std::string, Profile> decode(const json& in) {
    std::map<std::string, Profile> profiles;
    for (const auto& [key, profile] : in.items()) {
      const std::string name = fmt::format("profile '{}'", excerpt(key));
      profiles[key] = profile_from(parse_text(profile.dump(), name, kDataLimits));
    }
    return profiles;
  }
};

constexpr Presence kOptional = Presence::kOptional;
constexpr Presence kNull = Presence::kNull;
constexpr Presence kOmit = Presence::kOmit;

void fields(auto& io, Is<SlowedLink> auto& link) {
  io("factor", link.factor);
  io("latency_ns", link.waits.latency_ns);
  io("ns_per_byte", link.waits.ns_per_byte);
}

void fields(auto& io, Is<RatioFit> auto& fit) {
  io("requested_comm_ratio", fit.requested);
  if constexpr (Is<decltype(io), Reader<json>>) fit.by_batch = !io.in.contains("time_scale");
  if (!fit.by_batch) io("time_scale", fit.time_scale);
  io("ratio_of", fit.compressor, kOmit);
  io("slowed_link", fit.slowed, kOmit);
  io("skipped", fit.skipped, kOmit);
}

void fields(auto& io, Is<JobRecord> auto& job) {
  auto workload = io.inside("workload");
  workload("name", job.model);
  workload("batch", job.batch);
  workload("accumulation", job.accumulation, kOmit);
  workload("grad_dtype", job.grad_dtype, kOmit);
  workload("times", job.times, kOptional);
  workload("times_from", job.times_from, kOptional);
  workload.flattened("requested_comm_ratio", job.ratio_fit);
  io("ranks", job.ranks);
  io("running_ranks", job.running_ranks, kOmit);
  io("accelerator", job.accelerator, kNull);
  io("cluster", job.cluster, kNull);
  io("gbps", job.gbps, kNull);
  io("latency_us", job.latency_us, kOmit);
  io("one_node", job.one_node, kOmit);
  io("measured_ranks", job.measured_ranks, kOmit);
  io("network_noise", job.network_noise, kOmit);
}

void fields(auto& io, Is<HostPace> auto& pace) {
  io("forward_ns", pace.forward_ns);
  io("backward_ns", pace.backward_ns);
  io("collective_ns", pace.collective_ns);
}

void fields(auto& io, Is<GpuCompute> auto& compute) {
  io("precision", compute.precision);
  io("cudnn_convolutions", compute.cudnn_convolutions);
  io("gemm_convolutions", compute.gemm_convolutions);
  io("gemm_reason", compute.gemm_reason);
  io("convolution_launch", compute.convolution_launch, kOmit);
  io("capture_error", compute.capture_error, kOmit);
  io("eager_ns", compute.eager_ns, kOmit);
  io("pace", compute.pace, kOmit);
  io("unpaced_ns", compute.unpaced_ns, kOmit);
}

void fields(auto& io, Is<LinkRate> auto& link) {
  io("from", link.from);
  io("to", link.to);
  io("gbps", link.gbps);
  io("latency_ns", link.latency_ns);
  io("both_ways", link.both_ways, kOptional);
  io("tries", link.tries, kOptional);
}

void fields(auto& io, Is<Finding> auto& finding) {
  io("kind", finding.kind);
  io("mend", finding.must_fix);
  io("hosts", finding.hosts);
  io("text", finding.text);
  io("remedy", finding.remedy);
}

void fields(auto& io, Is<SetRecord> auto& set) {
  io("compressor", set.compressor);
  io("profile", set.profile);
  io.inside("workload")("comm_ratio", set.comm_ratio, kOmit);
  io("collective_latency_ns", set.collective_latency_ns, kOmit);
  io("overlapped_latency_ns", set.overlapped_latency_ns, kOmit);
  io("topology", set.topology, kOmit);
  io("compression_modelled_on", set.compression_modelled_on, kOmit);
  io("hosts", set.hosts, kOmit);
  io("compute", set.compute, kOmit);
  io("neighbours", set.neighbours, kOmit);
  io("findings", set.findings, kOmit);
}

void fields(auto& io, Is<CaseChoice> auto& choice) {
  io("strategy", choice.strategy);
  io("options", choice.options);
  io("named_options", choice.named_options, kOmit);
  io("sweep", choice.sweep, kOmit);
  io("high_priority_stream", choice.stream, kOmit);
}

void fields(auto& io, Is<CaseOutcome> auto& outcome) {
  io("status", outcome.status);
  io("reason", outcome.reason);
  io("flags", outcome.flags);
  io("not_used", outcome.not_used, kOmit);
}

void fields(auto& io, Is<Traffic> auto& traffic) {
  io("calls", traffic.calls);
  io("bytes", traffic.bytes);
}

void fields(auto& io, Is<Probe> auto& probe) {
  io("ends", probe.ends);
  io("iteration_ns", probe.iteration_ns);
}

void fields(auto& io, Is<OtherPlan> auto& other) {
  io("costs", other.costs);
  io("groups", other.ends);
  io("predicted_ns", other.predicted_ns);
}

void fields(auto& io, Is<PlanRecord> auto& planned) {
  io("plan", planned.plan);
  if (!planned.plan.groups.empty()) io.inside("plan")("hash", planned.hash, kOptional);
  io("needs", planned.needs, kOmit);
  io.derived("updates_by_bucket", planned.needs == PlanNeeds::kNoClipping, kOmit);
  io("gathered_dtype", planned.gathered_dtype, kOmit);
  io("tuned", planned.tuned, kOmit);
  io("sent_bytes", planned.sent_bytes, kOmit);
  io("collectives", planned.traffic, kOmit);
  io("probes", planned.probes, kOptional);
  io("other_plan", planned.other_plan, kOmit);
}

void fields(auto& io, Is<PredictedParts> auto& parts) {
  io("busy_ns", parts.busy_ns);
  io("exposed_ns", parts.exposed_ns);
  io("slowdown_ns", parts.slowdown_ns);
}

void fields(auto& io, Is<Span> auto& span) {
  io.derived("rank", 0);
  io("lane", span.lane);
  io("activity", span.activity);
  io("group", span.index);
  io("begin_ns", span.begin);
  io("end_ns", span.end);
}

void fields(auto& io, Is<PeakMemory> auto& memory) {
  io.derived("needed_bytes", memory.needed());
  io("available_bytes", memory.available, kOptional);
  io("lower_bound", memory.lower_bound);
  io("state_bytes", memory.state);
  io("gathered_parameters_bytes", memory.gathered_parameters, kOptional);
  io("unsharded_gradients_bytes", memory.unsharded_gradients, kOptional);
  io("activations_bytes", memory.activations, kOptional);
  io("logits_bytes", memory.logits, kOptional);
}

void fields(auto& io, Is<StepPair> auto& steps) {
  io("predicted_ns", steps.predicted_ns);
  io("without_slowdown_ns", steps.without_slowdown_ns);
}

void fields(auto& io, Is<HookStep> auto& hook) {
  io("compressor", hook.compressor);
  fields(io, hook.steps);
  io("uncompressed", hook.uncompressed, kOmit);
}

void fields(auto& io, Is<Assumptions> auto& assumed) {
  io("values", assumed.values);
  io("remarks", assumed.remarks);
}

void fields(auto& io, Is<SpeedPoint> auto& point) {
  io("compute_alone_ns", point.compute_ns);
  io("step_ns", point.step_ns);
}

void fields(auto& io, Is<Prediction> auto& predicted) {
  io("predicted_ns", predicted.step_ns);
  // A step without communication has parts too, which are all 0.
  if (predicted.step_ns > 0) io("predicted_parts", predicted.parts, kOptional);
  io("predicted_spans", predicted.spans, kOptional);
  io("optimal_ns", predicted.optimal_ns);
  io("within_optimal", predicted.within_optimal, kOptional);
  io("bound_ns", predicted.bound_ns, kOmit);
  io("compression_ns", predicted.compression_ns, kOmit);
  io("memory", predicted.memory, kOmit);
  io("without_slowdown_ns", predicted.without_slowdown_ns, kOmit);
  io("with_hook", predicted.with_hook, kOmit);
  io("assumed", predicted.assumed, kOmit);
  io("predicted_by_speed", predicted.steps_by_speed, kOmit);
}

void fields(auto& io, Is<Summary> auto& summary) {
  io("count", summary.count);
  io("median_ns", summary.median);
  io("low_ns", summary.interval.low);
  io("high_ns", summary.interval.high);
  io("confidence", summary.interval.confidence);
  io("mean_ns", summary.mean, kOptional);
  io("min_ns", summary.minimum, kOptional);
  io("p95_ns", summary.p95, kOptional);
  io("p99_ns", summary.p99, kOptional);
}

void fields(auto& io, Is<LinkRecord> auto& link) {
  io("a_us", link.a_us);
  io("gbps", link.gbps);
  io("ranks", link.ranks);
  io("collectives", link.collectives);
  io("overran", link.overran);
  io("overrun_ns", link.overrun_ns, kOmit);
  io("blocks", link.blocks, kOmit);
}

void fields(auto& io, Is<CompressionError> auto& error) {
  io("whole", error.whole);
  io("worst_tensor", error.worst_tensor);
}

void fields(auto& io, Is<CompressionRecord> auto& record) {
  io("id", record.id, kOptional);
  io("options", record.options, kOptional);
  io("memory_bytes", record.memory_bytes, kOptional);
  io("dense_bytes", record.dense_bytes);
  io("planned_bytes", record.planned_bytes);
  io("planned_compress_ns", record.planned_compress_ns, kOptional);
  io("planned_decompress_ns", record.planned_decompress_ns, kOptional);
  io("message_bytes", record.message_bytes, kOptional);
  io("sent_bytes", record.sent_bytes, kOptional);
  io.derived("received_bytes", record.sent_bytes);
  io("planned_sent_bytes", record.planned_sent_bytes);
  io("dense_sent_bytes", record.dense_sent_bytes);
  io("host_sent_bytes", record.host_sent_bytes, kOmit);
  io("nans", record.nans, kOptional);
  io("infinities", record.infinities, kOptional);
  io("error", record.error, kOptional);
  io("simulated", record.simulated, kOmit);
}

void fields(auto& io, Is<CorrectedSteps> auto& corrected) {
  io("compute_alone_ns", corrected.compute_ns);
  io("compute_alone_margin", corrected.compute_margin);
  io("samples_ns", corrected.samples_ns);
  io("step_ns", corrected.step_ns);
  io("margin", corrected.margin);
  io("launch_compute_alone_ns", corrected.launch_compute_ns, kOmit);
  io("launch_margin", corrected.launch_margin, kOmit);
  io("hidden_fractions", corrected.hidden_shares, kOmit);
}

void fields(auto& io, Is<Timing> auto& timed) {
  io("verified", timed.verified, kOptional);
  io("warmup_ns", timed.warmup_ns, kOptional);
  io("samples_ns", timed.samples_ns);
  io("rounds", timed.rounds, kOmit);
  io("summary", timed.summary);
  io("forward_samples_ns", timed.forward_samples_ns, kOmit);
  io("compute_alone_rounds_ns", timed.compute_alone_rounds_ns, kOmit);
  io("compute_alone_forward_ns", timed.compute_alone_forward_ns, kOmit);
  io("corrected", timed.corrected, kOmit);
  io("stopped", timed.stopped);
  io("communicator", timed.communicator, kNull);
  io("link", timed.link);
  io("compression", timed.compression, kNull);
  io("clocks", timed.clocks, kOmit);
}

void fields(auto& io, Is<MeasuredStage> auto& stage) {
  io("name", stage.name);
  io("begin_ns", stage.begin);
  io("end_ns", stage.end);
}

void fields(auto& io, Is<MeasuredSpan> auto& span) {
  io("rank", span.rank);
  io("lane", span.lane);
  io("activity", span.activity);
  io("group", span.group);
  io("begin_ns", span.begin);
  io("end_ns", span.end);
  io("stages", span.stages, kOmit);
}

void fields(auto& io, Is<Breakdown> auto& parts) {
  io("iteration_ns", parts.iteration_ns);
  io("labels_ns", parts.labels_ns);
  io("busy_ns", parts.busy_ns);
  io("exposed_ns", parts.exposed_ns, kOptional);
  io("hidden_ns", parts.hidden_ns);
  io("observer_ns", parts.observer_ns, kOptional);
  io("clock_error_ns", parts.clock_error_ns, kOptional);
  io("hidden_fractions", parts.hidden_shares, kOmit);
}

void fields(auto& io, Is<Arrivals> auto& arrivals) {
  io("ends", arrivals.ends);
  io("late_ns", arrivals.late_ns);
  io("last", arrivals.last);
}

void fields(auto& io, Is<LaunchTimes> auto& times) {
  io("graph_ns", times.graph_ns);
  io("pieces_ns", times.pieces_ns);
}

void fields(auto& io, Is<Overlap> auto& overlap) {
  io("iteration_ns", overlap.iteration_ns);
  io("compute_ns", overlap.compute_ns);
  io("busy_ns", overlap.busy_ns);
  io("exposed_ns", overlap.exposed_ns);
  io.derived("hidden_ns", overlap.hidden_ns());
}

void fields(auto& io, Is<Account> auto& account) {
  io("device", account.device, kNull);
  io("events", account.events, kNull);
  io("tax_ns", account.tax_ns, kNull);
  io("objection", account.objection, kNull);
}

void fields(auto& io, Is<Recording> auto& recorded) {
  io("spans", recorded.spans, kOptional);
  io("breakdown", recorded.breakdown);
  io("recorded_apart", recorded.is_apart, kOmit);
  io("arrivals", recorded.arrivals, kOmit);
  io("collectives_ns", recorded.collectives_ns, kOmit);
  io("slowed_by_ns", recorded.slowed_by_ns, kOmit);
  io("tax_ns", recorded.compute_slowdown_ns);
  io("enqueue_ns", recorded.enqueue_ns, kOmit);
  io("launches", recorded.graph_times, kNull);
  io("account", recorded.device_records, kNull);
}

// The parts of a case share one flat map.
void fields(auto& io, Is<CaseRecord> auto& record) {
  fields(io, record.job);
  fields(io, record.set);
  fields(io, record.choice);
  fields(io, record.outcome);
  fields(io, record.planned);
  fields(io, record.predicted);
  fields(io, record.timed);
  fields(io, record.recorded);
  io("compute_alone_ns", record.compute_alone_ns);
  io("diagnosis", record.diagnosis, kOmit);

  // NaN stands for unknown, and makes all that depends on it unknown too.
  constexpr double kUnknown = std::numeric_limits<double>::quiet_NaN();
  const double predicted = record.predicted.step_ns.value_or(kUnknown);
  const double median = record.timed.summary ? record.timed.summary->median : kUnknown;
  io.derived("gap", predicted / record.predicted.optimal_ns.value_or(kUnknown) - 1);
  io.derived("prediction_error", predicted / median - 1);
  io.derived("communication_cost_ns", median - record.compute_alone_ns.value_or(kUnknown));
}

void fields(auto& io, Is<CalibrationPoint> auto& point) {
  io("bytes", point.bytes);
  io("ns", point.ns);
  io("low_ns", point.low_ns, kOptional);
  io("high_ns", point.high_ns, kOptional);
  io("repetitions", point.repetitions, kOptional);
}

void fields(auto& io, Is<LinearCost> auto& line) {
  io("a_ns", line.a_ns);
  io("b_ns_per_byte", line.b_ns_per_byte);
}

void fields(auto& io, Is<LineFit> auto& fit) {
  fields(io, fit.line);
  io("r_squared", fit.r_squared);
  io("largest_error", fit.largest_error);
  io("negative_intercept", fit.negative_intercept);
  io("gigabits_per_s", fit.gigabits_per_s);
}

void fields(auto& io, Is<SegmentedFit::Segment> auto& segment) {
  io("from_bytes", segment.from);
  io("to_bytes", segment.to);
  fields(io, segment.line);
}

void fields(auto& io, Is<SegmentedFit> auto& fit) {
  io("segments", fit.segments);
  io("r_squared", fit.r_squared);
  io("largest_error", fit.largest_error);
}

void fields(auto& io, Is<Calibration> auto& calibration) {
  io("profile", calibration.profile);
  io("collective", calibration.collective);
  io("variant", calibration.variant);
  io("points", calibration.points);
  io("fit", calibration.fit, kOptional);
  io("used_line", calibration.used_line, kOptional);
  io("used", calibration.used, kOptional);
  io("why", calibration.why, kOptional);
  io("segments", calibration.segments, kOptional);
  io("bus_gbps", calibration.bus_gbps, kOptional);
  io("warnings", calibration.warnings, kOptional);
}

void fields(auto& io, Is<FittedJob> auto& job) {
  auto workload = io.inside("workload");
  workload("name", job.model);
  workload("batch", job.batch);
  fields(workload, job.fit);
  io("ranks", job.ranks);
}

void fields(auto& io, Is<Resumption> auto& resumption) {
  io("started", resumption.started);
  io("environment", resumption.environment);
  io("kept_cases", resumption.kept_cases);
}

void fields(auto& io, Is<RunSetup> auto& setup) {
  io("ranks", setup.ranks, kOmit);
  io("ranks_per_host", setup.ranks_per_host, kOmit);
  io("machines", setup.machines, kOmit);
  io("networks", setup.models, kOmit);
  io("workloads", setup.workloads, kOmit);
  io("strategy_commands", setup.strategy_commands, kOmit);
  io("scripts", setup.scripts, kOmit);
  io("plan_files", setup.plan_files, kOmit);
  io("link_costs", setup.link_costs, kOmit);
  io("repeats", setup.repeats, kOmit);
}

void fields(auto& io, Is<Result> auto& result) {
  io.derived("schema", std::string(kResultSchema));
  io("method", result.method);
  io("name", result.name, kOptional);
  io("started", result.started, kOptional);
  io("resumed", result.resumed, kOmit);
  io("run_id", result.run_id, kOmit);
  io("seed", result.seed, kOptional);
  io("simulated", result.simulated);
  io("complete", result.complete);
  io("environment", result.environment);
  io("config", result.config, kOptional);
  io("setup", result.setup, kOmit);
  io("fitted_jobs", result.fitted_jobs, kOmit);
  io("profiles", result.profiles);
  io("calibrations", result.calibrations, kOptional);
  io("order", result.order, kOptional);
  io("cases", result.cases);
  io("advice", result.advice, kOmit);
  io("recommendation", result.recommendation, kOmit);
}

}  // namespace stored

using nlohmann::json;

json encode_result(const Result& result) { return stored::encode(result); }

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
void to_json(json& out, const RunSetup& setup) { out = stored::encode(setup); }
void to_json(json& out, const Finding& finding) { out = stored::encode(finding); }
void to_json(json& out, const LinkRate& link) { out = stored::encode(link); }
void to_json(json& out, const Arrivals& arrivals) { out = stored::encode(arrivals); }

}  // namespace mergewise
