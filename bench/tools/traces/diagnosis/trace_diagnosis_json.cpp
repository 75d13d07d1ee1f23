// SPDX-License-Identifier: Apache-2.0
// Writes the diagnosis of profiler traces as JSON.
#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"
#include "bench/tools/traces/diagnosis/trace_findings.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <cmath>

namespace mergewise {
namespace {

using nlohmann::json;

json whole_ns(Nanoseconds time) { return std::llround(time); }
json whole_ns(const std::optional<Nanoseconds>& time) { return time ? whole_ns(*time) : json(); }

template <typename Value>
json value_or_null(const std::optional<Value>& value) {
  return value ? json(*value) : json();
}

json traced_bytes(Bytes bytes) { return bytes > 0 ? json(bytes) : json(); }

/// A path need not be UTF-8, which JSON must be.
std::string as_json_text(const std::string& text) { return excerpt(text, std::string::npos); }

json traced_buckets(const RankMetrics& rank) {
  json list = json::array();
  for (const BucketMetrics& bucket : rank.buckets) {
    list.push_back({{"bytes", traced_bytes(bucket.bytes)},
                    {"ready_ns", whole_ns(bucket.ready)},
                    {"start_ns", whole_ns(bucket.start)},
                    {"end_ns", whole_ns(bucket.end)},
                    {"queued_ns", whole_ns(bucket.queued)},
                    {"waiting_ns", whole_ns(bucket.waiting)},
                    {"transfer_ns", whole_ns(bucket.transfer)}});
  }
  return list;
}

/// Lists the buckets of the reference rank, each with the longest wait of any rank of its group.
json traced_buckets(const TracedRun& run, const RunMetrics& metrics) {
  RankMetrics shown = metrics.of_reference();
  for (std::size_t index = 0; run.is_ddp() && index < run.ranks.size(); ++index) {
    if (!run.share_buckets(index, metrics.reference)) continue;
    const RankMetrics& rank = metrics.ranks[index];
    for (std::size_t i = 0; i < rank.buckets.size(); ++i) {
      shown.buckets[i].waiting = std::max(shown.buckets[i].waiting, rank.buckets[i].waiting);
    }
  }
  return traced_buckets(shown);
}

json traced_tail(const RankMetrics& rank) {
  if (rank.buckets.empty()) return {};
  return {{"ns", whole_ns(rank.tail_late_rank + rank.tail_line_busy + rank.tail_last_transfer)},
          {"late_rank_ns", whole_ns(rank.tail_late_rank)},
          {"line_busy_ns", whole_ns(rank.tail_line_busy)},
          {"last_transfer_ns", whole_ns(rank.tail_last_transfer)}};
}

json traced_whole_file(const WholeTrace& whole) {
  return {{"span_ns", whole_ns(whole.span)},
          {"compute_ns", whole_ns(whole.compute)},
          {"idle_ns", whole_ns(whole.idle)},
          {"busy_ns", whole_ns(whole.busy)},
          {"exposed_ns", whole_ns(whole.exposed)},
          {"exposed_with_memsets_as_compute_ns", whole_ns(whole.exposed_with_memsets_as_compute)},
          {"overlap", whole.busy > 0 ? json(1 - whole.exposed / whole.busy) : json()},
          {"overlap_by_hta_rules", value_or_null(whole.overlap_by_hta_rules)}};
}

json traced_rank(const TraceDiagnosis& diagnosis, std::size_t index) {
  const TracedRun& run = diagnosis.run;
  const RankTrace& rank = run.ranks[index];
  const RankMetrics& of = diagnosis.metrics.ranks[index];
  const bool ddp = run.is_ddp();
  const bool steps = run.step_count() > 0;
  const auto known = [](bool is_known, Nanoseconds time) {
    return is_known ? whole_ns(time) : json();
  };
  return {{"rank", value_or_null(rank.rank)},
          {"file", as_json_text(rank.file.string())},
          {"host", rank.host.empty() ? json() : json(as_json_text(rank.host))},
          {"clock_offset_ns", whole_ns(run.clock_lead(index))},
          {"step_ns", known(steps, of.step)},
          {"busy_ns", known(steps, ddp ? of.busy : of.other_busy)},
          {"exposed_ns", known(steps, ddp ? of.exposed : of.other_exposed)},
          {"other_busy_ns", known(ddp, of.other_busy)},
          {"other_exposed_ns", known(ddp, of.other_exposed)},
          {"idle_ns", known(steps, of.idle)},
          {"missing_kernels_ns", known(steps && rank.on_device, of.missing)},
          {"slowdown_ns", whole_ns(rank.slowdown)},
          {"tail_ns", known(ddp, of.tail)},
          {"tail", traced_tail(of)},
          {"cost_ns", known(ddp, of.cost)},
          {"late_wait_ns", known(steps && run.shows_waits(), of.late_wait)},
          {"buckets", traced_buckets(of)},
          {"whole_file", traced_whole_file(rank.whole)}};
}

/// Returns the name that the HTML report uses for a part of the tail.
const char* tail_part(Cause cause) {
  return cause == Cause::kEarlierBuckets || cause == Cause::kNotStarted ? "line_busy"
                                                                        : name_of(cause);
}

/// `origin` is on the common clock.
json timeline_of_rank(const TraceDiagnosis& diagnosis, std::size_t index, Nanoseconds origin) {
  const MatchedStep& matched = diagnosis.metrics.steps[diagnosis.metrics.typical_step];
  const RankTrace& rank = diagnosis.run.ranks[index];
  const TracedStep& step = rank.steps[diagnosis.metrics.typical_step];
  const auto common = [&](Nanoseconds at) { return whole_ns(at - origin); };
  const auto own = [&](Nanoseconds at) { return common(at - diagnosis.run.offsets[index]); };
  json lane{
      {"rank", value_or_null(rank.rank)}, {"start_ns", own(step.start)}, {"end_ns", own(step.end)}};
  for (const char* list : {"compute", "buckets", "other", "causes"}) lane[list] = json::array();
  for (const auto& [begin, end] : step.compute) lane["compute"].push_back({own(begin), own(end)});
  for (const BucketTimes& bucket : matched.ranks[index].buckets) {
    lane["buckets"].push_back({{"bytes", traced_bytes(bucket.bytes)},
                               {"ready_ns", common(bucket.ready)},
                               {"start_ns", common(bucket.start)},
                               {"transfer_start_ns", common(bucket.end - *bucket.transfer)},
                               {"end_ns", common(bucket.end)}});
  }
  for (const TracedCollective& other : step.others) {
    lane["other"].push_back(
        {{"name", other.name}, {"start_ns", own(other.start)}, {"end_ns", own(other.end)}});
  }
  if (matched.tails.empty()) return lane;
  for (const Stall& stall : matched.tails[index].stalls) {
    lane["causes"].push_back({{"cause", tail_part(stall.cause)},
                              {"start_ns", common(stall.begin)},
                              {"end_ns", common(stall.end)}});
  }
  return lane;
}

json traced_timeline(const TraceDiagnosis& diagnosis) {
  const TracedRun& run = diagnosis.run;
  if (run.step_count() == 0) return {};
  std::vector<Nanoseconds> times;
  for (std::size_t i = 0; i < run.ranks.size(); ++i) {
    const TracedStep& step = run.ranks[i].steps[diagnosis.metrics.typical_step];
    times.insert(times.end(), {step.start - run.offsets[i], step.end - run.offsets[i]});
    for (const auto* list : {&step.buckets, &step.others}) {
      for (const TracedCollective& one : *list) {
        times.insert(times.end(), {one.ready - run.offsets[i], one.end - run.offsets[i]});
      }
    }
  }
  const auto [first, last] = std::ranges::minmax_element(times);
  json timeline{{"step", run.ranks.front().steps[diagnosis.metrics.typical_step].number},
                {"end_ns", whole_ns(*last - *first)}};
  for (std::size_t i = 0; i < run.ranks.size(); ++i) {
    timeline["ranks"].push_back(timeline_of_rank(diagnosis, i, *first));
  }
  return timeline;
}

void add_traced_prediction(const TracePrediction& prediction, Nanoseconds step, json& document) {
  const bool proposes = !prediction.caps.empty();
  document["bucket_cap_mb_list"] = proposes ? json(in_mebibytes(prediction.caps)) : json();
  document["predicted_step_ns"] =
      prediction.bucket_count > 0 ? whole_ns(step - *prediction.gain) : json();
  const auto& range = prediction.gain_range;
  document["predicted_step_range_ns"] =
      range ? json{whole_ns(step - range->most), whole_ns(step - range->least)} : json();
  document["bf16_gain_bound_ns"] = whole_ns(prediction.bf16_bound);
  document["overlaps"] = document["kind"] == "ddp" ? json(!prediction.blocking) : json();
  if (prediction.after_backward) document["overlaps"] = false;
  document["compression"] = json::array();
  for (const CompressionGain& one : prediction.compression) {
    document["compression"].push_back({{"compressor", one.compressor},
                                       {"available", true},
                                       {"predicted_step_ns", whole_ns(step - one.gain)}});
  }
  document["fit"] = json();
  if (const auto& fit = prediction.fit) {
    document["fit"] = {{"a_ns", fit->line.a_ns},
                       {"b_ns_per_byte", fit->line.b_ns_per_byte},
                       {"scatter", fit->scatter},
                       {"latency_measured", !fit->with_max_latency && !fit->latency_from_cluster},
                       {"latency_from_cluster", fit->latency_from_cluster}};
  }
}

json traced_reason(Reason reason) {
  constexpr std::array kNames{"", "data_loader", "slower_kernels", "host_gaps",
                              "slower_collectives"};
  return reason == Reason::kUnknown ? json() : json(kNames[static_cast<std::size_t>(reason)]);
}

json rank_numbers(const TracedRun& run, const std::vector<std::size_t>& ranks) {
  std::vector<std::int64_t> numbers;
  numbers.reserve(ranks.size());
  for (const std::size_t rank : ranks) numbers.push_back(run.ranks[rank].rank.value_or(0));
  std::ranges::sort(numbers);
  return numbers;
}

void add_traced_verdict(const TracedRun& run, const TraceVerdict& verdict, json& document) {
  constexpr std::array kKinds{"waiting", "idle", "collectives", "compute"};
  const bool steps = run.step_count() > 0;
  const bool named = !verdict.late_ranks.empty();
  document["mean_step_ns"] = steps ? whole_ns(verdict.mean_step) : json();
  document["longest_step_ns"] = steps ? whole_ns(verdict.longest_step) : json();
  document["late_rank"] = named ? value_or_null(run.ranks[verdict.late_ranks[0]].rank) : json();
  document["late_ranks"] = rank_numbers(run, verdict.late_ranks);
  document["late_hosts"] = json::array();
  for (const std::string& host : verdict.late_hosts)
    document["late_hosts"].push_back(as_json_text(host));
  const Lateness& late = verdict.steady.ranks.empty() ? verdict.slow.stalling : verdict.steady;
  document["evidence"] =
      !named
          ? json()
          : json{{"steps", late.steps},
                 {"late_steps", late.late_steps},
                 {"late_by_ns", whole_ns(late.by)},
                 {"deviation_ns", verdict.steady.ranks.empty() ? json() : whole_ns(late.deviation)},
                 {"chance", late.chance}};
  json& slow = document["slow_steps"];
  if (verdict.slow.steps.empty()) return;
  slow = {{"share", verdict.slow.share},
          {"mostly", kKinds[static_cast<std::size_t>(verdict.slow.kind)]},
          {"waited_for", rank_numbers(run, verdict.slow.stalling.ranks)}};
  for (const std::size_t step : verdict.slow.steps)
    slow["steps"].push_back(run.ranks.front().steps[step].number);
}

/// The lists of each step are parallel to the ranks.
json traced_steps(const TracedRun& run, const std::vector<StepWaits>& waits) {
  json steps = json::array();
  for (std::size_t i = 0; i < waits.size(); ++i) {
    json step{{"step", run.ranks.front().steps[i].number}, {"ns", whole_ns(waits[i].duration)}};
    for (std::size_t rank = 0; rank < run.ranks.size(); ++rank) {
      const TracedStep& traced = run.ranks[rank].steps[i];
      step["compute_ns"].push_back(whole_ns(traced.computing));
      step["data_loader_ns"].push_back(whole_ns(traced.loading));
      step["idle_ns"].push_back(whole_ns(traced.idle));
      step["late_wait_ns"].push_back(whole_ns(waits[i].waits[rank]));
    }
    steps.push_back(std::move(step));
  }
  return steps;
}

json traced_bandwidths(const std::vector<CollectiveBandwidth>& all) {
  json list = json::array();
  for (const CollectiveBandwidth& one : all) {
    list.push_back({{"collective", one.collective},
                    {"buckets", one.buckets},
                    {"ranks", one.ranks},
                    {"calls", one.calls},
                    {"bytes", std::llround(one.bytes)},
                    {"transfer_ns", whole_ns(one.transfer)},
                    {"algbw_gb_per_s", one.bytes / one.transfer},
                    {"busbw_gb_per_s", one.bus_bandwidth(one.transfer)},
                    {"cluster_busbw_gb_per_s",
                     one.on_cluster ? json(one.bus_bandwidth(*one.on_cluster)) : json()},
                    {"cluster_basis", one.on_cluster ? json(one.basis) : json()}});
  }
  return list;
}

void add_traced_groups(const TraceDiagnosis& diagnosis, json& document) {
  for (const char* key : {"traffic", "stages", "sharded_settings"}) document[key] = json::array();
  for (const GroupTraffic& one : diagnosis.traffic) {
    document["traffic"].push_back({{"collective", one.collective},
                                   {"parallelism", name_of(one.kind)},
                                   {"group", one.group.empty() ? json() : json(one.group)},
                                   {"calls", one.calls},
                                   {"transfer_ns", whole_ns(one.transfer)},
                                   {"exposed_ns", whole_ns(one.exposed)}});
  }
  for (const auto& stage : diagnosis.run.stages) {
    if (diagnosis.run.is_pipeline())
      document["stages"].push_back(rank_numbers(diagnosis.run, stage));
  }
  for (const Candidate& one : diagnosis.settings) {
    const bool advised = &one == &diagnosis.settings[diagnosis.advised_setting];
    document["sharded_settings"].push_back(
        {{"label", setting_name(one.setting, diagnosis.training)},
         {"predicted_step_ns", whole_ns(one.step_ns)},
         {"added_bytes", std::llround(one.added_bytes.value())},
         {"lossy", one.lossy()},
         {"fits", one.fits},
         {"advised", advised}});
    if (advised && diagnosis.advised_setting > 0)
      document["predicted_step_ns"] = whole_ns(one.step_ns);
  }
}

}  // namespace

json trace_diagnosis_document(const TraceDiagnosis& diagnosis) {
  const TracedRun& run = diagnosis.run;
  const RankTrace& reference = run.ranks[diagnosis.metrics.reference];
  const RankMetrics& metrics = diagnosis.metrics.of_reference();
  const bool steps = run.step_count() > 0;
  json document{
      {"schema", "mergewise/diagnosis/1"},
      {"source", "traces"},
      {"kind", run.is_ddp() ? "ddp" : "other"},
      {"backend", reference.gloo ? "gloo" : "nccl"},
      {"on_device", reference.on_device},
      {"world_size", value_or_null(run.world_size)},
      {"steps", run.step_count()},
      {"reference_rank", value_or_null(reference.rank)},
      {"step_ns", steps ? whole_ns(diagnosis.metrics.step) : json()},
      {"cost_ns", run.is_ddp() ? whole_ns(diagnosis.metrics.cost) : json()},
      {"cluster", diagnosis.cluster ? json(as_json_text(diagnosis.cluster->name)) : json()},
      {"bandwidths", traced_bandwidths(diagnosis.bandwidths)},
      {"by_step", traced_steps(run, diagnosis.metrics.waits)},
      {"summary", diagnosis.summary},
      {"tail", traced_tail(metrics)},
      {"advice", diagnosis.advice},
      {"code", diagnosis.code.empty() ? json() : json(diagnosis.code)},
      {"code_after", diagnosis.code_after},
      {"unsure", json::array()},
      {"notes", json::array()},
      {"buckets", traced_buckets(run, diagnosis.metrics)},
      {"timeline", traced_timeline(diagnosis)}};
  add_traced_prediction(diagnosis.prediction, diagnosis.metrics.step, document);
  add_traced_verdict(run, diagnosis.metrics.verdict, document);
  add_traced_groups(diagnosis, document);
  for (const TraceCause& cause : diagnosis.causes) {
    const Nanoseconds whole = cause.step.value_or(diagnosis.whole(diagnosis.metrics.reference));
    document["causes"].push_back({{"cause", cause.id},
                                  {"ns", whole_ns(cause.ns)},
                                  {"share", whole > 0 ? cause.ns / whole : 0},
                                  {"reason", traced_reason(cause.why.reason)},
                                  {"host_activity", cause.why.reason == Reason::kHostGaps
                                                        ? json(detail::words_for(cause.why.host).id)
                                                        : json()},
                                  {"text", cause.text}});
  }
  for (const TraceCaveat& caveat : diagnosis.caveats) {
    document["unsure"].push_back({{"id", caveat.id}, {"text", caveat.text}});
  }
  for (const std::string& note : run.notes) document["notes"].push_back(as_json_text(note));
  for (std::size_t i = 0; i < run.ranks.size(); ++i) {
    document["ranks"].push_back(traced_rank(diagnosis, i));
  }
  return document;
}

}  // namespace mergewise
