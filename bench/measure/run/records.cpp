// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/records.hpp"

#include "bench/core/enough_samples.hpp"
#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/two_rounds.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/measure/calibration/calibration_fit.hpp"
#include "bench/measure/cluster_check/stragglers.hpp"
#include "bench/measure/run/stored_costs.hpp"
#include "bench/plan/messages.hpp"
#include "bench/plan/unmeasured.hpp"
#include "bench/result/gpu_flags.hpp"
#include "bench/result/one_speed.hpp"
#include "bench/result/resume.hpp"
#include "bench/result/stated_rounds.hpp"
#include "bench/result/untimed.hpp"
#include "bench/stats/comparison.hpp"
#include "bench/stats/drift.hpp"
#include "kernels/compress/host_compressor.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <ranges>

namespace mergewise {
namespace {

// If collectives that end later than the emulated link allows cost more than this share of the
// step, the machine's speed was measured instead of the link's.
constexpr double kMachineBound = 0.05;

void set_status(CaseRecord& record, const BenchmarkCaseResult& measured,
                const BenchmarkResult& benchmark) {
  record.timed.verified = measured.verified;
  if (!measured.failure.empty()) {
    record.outcome.status = CaseStatus::kFailed;
    record.outcome.reason = measured.failure;
  } else if (measured.verified && !measured.samples_ns.empty() && !measured.stopped.empty() &&
             !benchmark.interrupted) {
    record.outcome.status = CaseStatus::kOk;
  } else {
    record.outcome.status = CaseStatus::kPartial;
    record.outcome.reason = benchmark.interrupted     ? "stopped by a signal"
                            : benchmark.out_of_budget ? "the budget ran out before it was measured"
                                                      : "still being measured";
  }
}

// Returns how much longer compute takes when it overlaps with communication. This needs real GEMMs,
// and both times must be launched in the same way, but spans are never recorded with CUDA graphs.
// A breakdown has the mean of the ranks, which is scaled to the slowest one, like compute alone.
std::optional<Nanoseconds> compute_slowdown(const RunSettings& settings, const CaseRecord& record,
                                            const std::vector<double>& balances) {
  if (!settings.real_compute || settings.config.graphs) return std::nullopt;
  if (!record.recorded.breakdown || !record.compute_alone_ns) return std::nullopt;
  const double balance = balances.empty() ? 1 : median(balances);
  for (const auto& [label, time] : record.recorded.breakdown->labels_ns) {
    if (label == "compute") return time / balance - *record.compute_alone_ns;
  }
  return std::nullopt;
}

// Returns the time that a step lost to collectives which ended later than the emulated link allows.
// It cannot exceed the cost of all communication.
std::optional<Nanoseconds> overrun_cost(const CaseRecord& record,
                                        const BenchmarkCaseResult& measured) {
  if (!record.timed.summary || measured.overruns_ns.empty()) return std::nullopt;
  return std::min(
      median(measured.overruns_ns),
      std::max(record.timed.summary->median - record.compute_alone_ns.value_or(0), 0.0));
}

// A collective that takes twice as long beside the layers is nothing but work for their cores. One
// that takes 1.5 times as long is half such work.
bool sending_is_compute(const SetRecords& of) {
  constexpr double kMostlyWork = 0.5;
  constexpr double kNotableShareOfBackward = 0.1;
  if (of.settings.on_gpus() || !of.set.costs.profile.has_idle_costs) return false;
  const TimeModel model(of.set.costs.profile);
  const std::size_t count = model.tensor_count();
  const Nanoseconds lost = model.bucket_sharing(0, count);
  const Nanoseconds alone = model.transfer(0, count) - lost;
  return lost > kMostlyWork * alone && lost > kNotableShareOfBackward * model.ready(count - 1);
}

void set_flags(CaseRecord& record, bool cut_short) {
  if (record.outcome.flags.has(Flag::kVirtualClock)) record.timed.verified = false;
  set_gpu_flags(record);
  if (cut_short) record.outcome.flags.add(Flag::kSearchCutShort);
  if (record.planned.other_plan) {
    const auto [shorter, longer] =
        std::minmax(*record.predicted.step_ns, record.planned.other_plan->predicted_ns);
    if (longer >= shorter * (1 + kMinDifference)) record.outcome.flags.add(Flag::kPlanSensitive);
  }
  if (!record.timed.summary) return;
  if (record.timed.link &&
      record.timed.link->overrun_ns > kMachineBound * record.timed.summary->median) {
    record.outcome.flags.add(Flag::kMachineBound);
  }
}

void flag_samples(CaseRecord& record) {
  const Timing& timed = record.timed;
  if (drifts(stated_rounds(timed))) record.outcome.flags.add(Flag::kDrift);
  const auto samples = std::ssize(timed.samples_ns);
  const int enough = timed.corrected ? kEnoughCorrectedSamples : kEnoughRawSamples;
  if (samples > 0 && samples < enough) record.outcome.flags.add(Flag::kFewSamples);
}

// Returns the last backward pass of compute alone in the rounds. A graph does not tell when that
// begins, so it gets its share of the profile's times.
std::optional<Nanoseconds> timed_backward(const Profile& profile, const RatioTerms& terms,
                                          const BenchmarkResult& benchmark) {
  if (!benchmark.compute_alone_backward_ns.empty())
    return median(benchmark.compute_alone_backward_ns);
  if (benchmark.compute_alone_rounds_ns.empty() || terms.backward_ns <= 0) return std::nullopt;
  return median(benchmark.compute_alone_rounds_ns) / profile.accumulation * terms.backward_ns /
         (profile.forward_ns + terms.backward_ns);
}

// Returns how long a case with one bucket took for the message that the ratio counts.
std::optional<Nanoseconds> timed_message(const CaseSet& set, std::span<const CaseRecord> records) {
  const bool of_compressed = set.job->ratio && set.job->ratio->of_compressed();
  if (set.compressor.id != "none" && !of_compressed) return std::nullopt;
  for (const CaseRecord& record : records) {
    const MergePlan& plan = record.planned.plan;
    const bool is_one_message = plan.groups.size() == 1 && !is_before_forward(plan.groups[0]);
    if (is_one_message && record.recorded.breakdown && !is_swept(record))
      return record.recorded.breakdown->busy_ns;
  }
  return std::nullopt;
}

// What a rank sends in a step. Only the hierarchical exchange of int8 and int4 has the last two.
struct SentBytes {
  double per_message_byte = 0;
  double uncompressed = 0;                        // within its host, on average
  std::optional<double> host_per_message_byte{};  // what its host sends to other hosts

  [[nodiscard]] double of_rank(double messages) const {
    return per_message_byte * messages + uncompressed;
  }
};

// With H senders of G ranks each, a rank sends H - 1 of the message's G H shares in each round. The
// other ranks of its host each get a slice of its gradient, and later its H reduced shares.
SentBytes sent_in_two_rounds(const Topology& topology, int ranks, Bytes dense) {
  const auto each = static_cast<double>(topology.ranks_each());
  const double senders = ranks / each;
  SentBytes sent{.per_message_byte = (2 * (senders - 1) + (each - 1) * senders) / (each * senders)};
  if (!topology.hierarchical()) return sent;
  sent.uncompressed = (each - 1) / each * static_cast<double>(dense);
  sent.host_per_message_byte = 2 * (senders - 1) / senders;
  return sent;
}

// The totals are those of all ranks. The kernels of int8 and int4 count no NaNs or infinities.
void count(CompressionRecord& record, const CaseSet& set, const MessageTotals& totals,
           const SentBytes& sent) {
  if (set.spec.bits == 0 && !set.simulated_cost) {
    record.nans = totals.nans;
    record.infinities = totals.infinities;
  }
  if (totals.iterations == 0) return;
  const double messages =
      static_cast<double>(totals.bytes) / static_cast<double>(totals.iterations);
  record.message_bytes = messages;
  record.sent_bytes = sent.of_rank(messages);
  if (sent.host_per_message_byte) record.host_sent_bytes = *sent.host_per_message_byte * messages;
}

// Returns nothing for uncompressed gradients.
std::optional<CompressionRecord> compression_of(const SetRecords& of,
                                                const PlannedStrategy& strategy,
                                                const std::optional<MessageTotals>& measured) {
  const CaseSet& set = of.set.asked;
  const Profile& profile = of.set.costs.profile;
  if (set.compressor.id == "none") return std::nullopt;
  const TimeModel model(profile);
  const CompressorCost& cost = profile.compressors.at(set.compressor.id);
  CompressionRecord record;
  record.id = set.compressor.id;
  record.simulated = set.simulated_cost.has_value();
  record.options = stored_options(record.id, set.compressor.options);
  record.dense_bytes = model.bytes(0, model.tensor_count());
  const bool in_rounds = set.spec.bits != 0;
  const int ranks = set.ranks();
  const std::size_t kept =
      in_rounds ? 0 : make_host_compressor(set.spec)->state_floats() * sizeof(float);
  record.memory_bytes =
      static_cast<Bytes>(kept) * (record.dense_bytes / size_of(profile.grad_dtype));
  for (const Group& group : strategy.planned.plan.groups) {
    const Bytes dense = model.bytes(group.begin, group.end);
    const Bytes message = model.wire_bytes(group.begin, group.end);
    record.planned_bytes += in_rounds ? ranks * share_bytes(model.wire(), message, ranks) : message;
    record.planned_compress_ns += cost.compress(dense);
    record.planned_decompress_ns += cost.decompress(dense);
  }
  const SentBytes sent = in_rounds
                             ? sent_in_two_rounds(of.site.topology, ranks, record.dense_bytes)
                             : SentBytes{.per_message_byte = bus_factor(model.collective(), ranks)};
  record.planned_sent_bytes = sent.of_rank(static_cast<double>(record.planned_bytes));
  record.dense_sent_bytes =
      bus_factor(Collective::kAllReduce, ranks) * static_cast<double>(record.dense_bytes);
  if (measured) count(record, set, *measured, sent);
  record.error = strategy.error;
  return record;
}

bool sweeps(const PlannedSet& set) {
  return (!set.strategies.empty() && set.strategies.back().swept) ||
         (!set.left_out.empty() && set.left_out.back().strategy.swept);
}

// Costs were calibrated with the unchanged setting, and predict nothing about another.
void set_swept(CaseRecord& record, const SweptCase& swept) {
  record.timed.communicator = swept.communicator;
  record.outcome.not_used = swept.not_used;
  record.predicted = {.within_optimal = record.predicted.within_optimal};
  record.planned.probes.clear();
  record.planned.other_plan.reset();
}

void note_measured_ranks(CaseRecord& record, const SetRecords& of, const Cluster& cluster,
                         const MergePlan& plan) {
  record.job.measured_ranks = measured_ranks_of(cluster);
  record.job.network_noise = cluster.noise;
  const TimeModel model(as_replayed(of.set.costs.profile));
  if (!plan.groups.empty() && sends_unmeasured(plan, model, cluster, record.job.ranks))
    record.outcome.flags.add(Flag::kCostsScaled);
}

// Returns a record with the fields that are known before anything is measured.
CaseRecord planned_record(const SetRecords& of, const PlannedStrategy& strategy) {
  const CaseSet& set = of.set.asked;
  const SetCosts& costs = of.set.costs;
  CaseRecord record{.job = {.model = set.job->workload.name,
                            .batch = set.job->workload.batch,
                            .grad_dtype = costs.profile.grad_dtype,
                            .times = costs.times,
                            .times_from = costs.times_from,
                            .ratio_fit = set.job->ratio,
                            .ranks = set.ranks(),
                            .running_ranks = set.shape.running_ranks,
                            .accumulation = of.settings.config.accumulation},
                    .set = {.compressor = label_of(set.compressor),
                            .profile = of.profile_key(),
                            .topology = set.spec.bits != 0 ? of.site.topology.name() : "",
                            .hosts = of.site.hosts,
                            .compute = costs.compute},
                    .choice = strategy.choice(),
                    .outcome = {.flags = of.site.flags, .not_used = of.site.not_used},
                    .planned = {.hash = fmt::format("{:016x}", strategy.hash),
                                .probes = strategy.probes,
                                .other_plan = strategy.other_plan},
                    .predicted = {.optimal_ns = strategy.planned.optimal_ns,
                                  .within_optimal = strategy.within_optimal,
                                  .bound_ns = strategy.planned.bound_ns},
                    .timed = {.communicator = of.site.communicator}};
  if (const auto& held = set.shape.held) {
    record.job.cluster = held->name.cluster;
    record.job.gbps = held->name.gbps;
    record.job.latency_us = held->name.latency_us;
    record.job.one_node = held->one_node;
    if (held->measured) note_measured_ranks(record, of, *held->measured, strategy.planned.plan);
  }
  if (costs.too_large_to_train) record.outcome.flags.add(Flag::kTooLargeToTrain);
  record.set_plan(strategy.planned.plan);
  record.predicted.set_timeline(strategy.planned.timeline);
  record.predicted.steps_by_speed = strategy.steps_by_speed;
  if (strategy.swept) {
    set_swept(record, *strategy.swept);
  } else if (sweeps(of.set)) {
    record.choice.sweep = kUnswept;
  }
  return record;
}

CaseRecord skipped_record(const SetRecords& of, const SkippedStrategy& left_out) {
  CaseRecord record = planned_record(of, left_out.strategy);
  if (record.planned.plan.groups.empty()) {  // A strategy that rejects the compressor has no plan.
    record.planned.hash.clear();
    record.predicted.step_ns.reset();
  } else {
    record.timed.compression = compression_of(of, left_out.strategy, std::nullopt);
  }
  record.outcome.status = left_out.failed ? CaseStatus::kFailed : CaseStatus::kSkipped;
  record.outcome.reason = left_out.reason;
  return record;
}

double uncompressed_bytes_sent(const SetRecords& of, const MergePlan& plan) {
  Profile profile = of.set.costs.profile;
  // A profile with given costs need not name its ranks.
  profile.ranks = of.set.asked.ranks();
  return ring_bytes(messages_of(TimeModel(profile), plan));
}

CaseRecord make_record(const SetRecords& of, std::size_t index, const BenchmarkResult& benchmark,
                       const GpuClocks& clocks) {
  const RunConfig& config = of.settings.config;
  const PlannedStrategy& strategy = of.set.strategies[index];
  const BenchmarkCaseResult& measured = benchmark.cases[index];
  CaseRecord record = planned_record(of, strategy);
  set_status(record, measured, benchmark);
  record.timed.compression = compression_of(of, strategy, measured.messages);
  if (!record.timed.compression && record.outcome.status != CaseStatus::kFailed)
    record.planned.sent_bytes = uncompressed_bytes_sent(of, record.planned.plan);
  record.timed.warmup_ns = measured.warmup_ns;
  record.timed.samples_ns = measured.samples_ns;
  record.timed.forward_samples_ns = measured.forward_ns;
  record.timed.rounds = measured.rounds;
  record.timed.stopped = measured.stopped;
  record.timed.block = static_cast<std::size_t>(config.iterations.block);
  if (!measured.samples_ns.empty())
    record.timed.summary = summarize(measured.samples_ns, record.timed.block, config.seed);
  if (!benchmark.compute_alone_ns.empty()) {
    record.compute_alone_ns = median(benchmark.compute_alone_ns);
  }

  if (record.set.compute && !benchmark.unpaced_compute_ns.empty())
    record.set.compute->unpaced_ns = median(benchmark.unpaced_compute_ns);
  record.timed.compute_alone_rounds_ns = benchmark.compute_alone_rounds_ns;
  record.timed.compute_alone_forward_ns = benchmark.compute_alone_forward_ns;

  record.recorded.breakdown = measured.breakdown;
  record.recorded.is_apart = measured.is_recorded_apart;
  // Cases with the same plan share one recording.
  const auto& stamps = measured.stamps.empty() && measured.breakdown
                           ? benchmark.cases[measured.same_plan_as.value_or(index)].stamps
                           : measured.stamps;
  if (!stamps.empty() && !sends_nothing(record.outcome.flags)) {
    record.recorded.collectives_ns = collectives_time(stamps);
    if (of.set.asked.waits() && !of.set.asked.shape.held)
      record.recorded.slowed_by_ns = slowed_time(stamps);
  }
  record.recorded.graph_times = measured.launches;
  record.recorded.enqueue_ns = measured.enqueue_ns;
  record.recorded.device_records = measured.account;
  if (!of.settings.real_compute && record.recorded.device_records)
    record.recorded.device_records->tax_ns.reset();
  record.recorded.compute_slowdown_ns =
      compute_slowdown(of.settings, record, benchmark.compute_balances);
  if (const auto link = of.set.asked.held_link()) {
    record.timed.link = LinkRecord{link->a_us,
                                   link->gbps,
                                   record.job.ranks,
                                   measured.link.collectives,
                                   measured.link.overran,
                                   overrun_cost(record, measured),
                                   measured.link_blocks};
  }
  std::ranges::copy_if(measured.spans, std::back_inserter(record.recorded.spans),
                       [](const MeasuredSpan& span) { return span.rank == 0; });
  record.timed.clocks = clocks;
  set_flags(record, strategy.cut_short);
  return record;
}

// A rank counts as a straggler by its arrivals in all cases of the set. They were recorded at
// different times, so a single disturbance does not decide.
void add_slow_hosts(std::vector<CaseRecord>& records, const Site& site,
                    const BenchmarkResult& benchmark) {
  for (CaseRecord& record : records) record.set.findings = site.neighbours.findings;
  if (why_untimed(site.flags) || records.empty()) return;
  std::vector<const std::vector<RankStamps>*> stamps;
  for (const BenchmarkCaseResult& measured : benchmark.cases) stamps.push_back(&measured.stamps);
  const bool oversubscribed = site.flags.has(Flag::kOversubscribed);
  std::vector<Finding> findings = find_stragglers(stamps, site.host_list, oversubscribed);
  for (std::size_t i = 0; i < records.size(); ++i) {
    const std::size_t recorded =
        stamps[i]->empty() ? benchmark.cases[i].same_plan_as.value_or(i) : i;
    records[i].recorded.arrivals = arrivals_of(*stamps[recorded]);
    records[i].set.neighbours = site.neighbours.links;
    records[i].set.findings.append_range(findings);
  }
}

}  // namespace

std::string SetRecords::profile_key() const {
  const LoadedWorkload& job = *set.asked.job;
  std::string key =
      fmt::format("{}/batch {}/{} ranks", job.workload.name, job.workload.batch, set.asked.ranks());
  if (set.asked.shape.has_named_network()) key += "/" + set.asked.shape.network().title();
  if (job.ratio) key += fmt::format("/ratio {}", job.ratio->requested);
  return set.asked.compressor.id == "none" ? key : key + "/" + label_of(set.asked.compressor);
}

std::vector<CaseRecord> SetRecords::cases(const BenchmarkResult& benchmark,
                                          const std::vector<GpuClocks>& clocks) const {
  std::vector<CaseRecord> records;
  for (std::size_t i = 0; i < set.strategies.size(); ++i)
    records.push_back(make_record(*this, i, benchmark, clocks.empty() ? GpuClocks() : clocks[i]));
  correct_to_one_speed({records});  // The result then corrects all its sets together.
  for (CaseRecord& record : records) flag_samples(record);
  add_slow_hosts(records, site, benchmark);
  for (const SkippedStrategy& left_out : set.left_out)
    records.push_back(skipped_record(*this, left_out));
  if (is_skipped(set.asked.job->ratio) || why_untimed(site.flags) || sends_nothing(site.flags))
    return records;
  const auto& fit = set.asked.job->ratio;
  RatioTerms terms = ratio_terms(set.costs.profile, fit && fit->of_compressed());
  const std::optional<Nanoseconds> backward = timed_backward(set.costs.profile, terms, benchmark);
  terms.backward_ns = backward.value_or(terms.backward_ns);
  const bool is_compute = sending_is_compute(*this);
  for (CaseRecord& record : records) {
    record.set.set_ratio(terms);
    if (is_compute) record.outcome.flags.add(Flag::kSendingIsCompute);
  }
  check_stored_costs(*this, records);
  if (const auto message = timed_message(set.asked, records); backward > 0 && message > 0) {
    for (CaseRecord& record : records) record.set.comm_ratio = *message / *backward;
  }
  return records;
}

std::vector<TraceCase> SetRecords::traces(const BenchmarkResult& benchmark) const {
  const Workload& workload = set.asked.job->workload;
  const auto namesakes = std::ranges::count_if(
      settings.workloads, [&](const auto& other) { return other.workload.name == workload.name; });
  const std::string batch = namesakes > 1 ? fmt::format(", batch {}", workload.batch) : "";
  const auto untimed = why_untimed(site.flags);
  const std::vector<std::string> labels = set.labels();
  std::vector<TraceCase> traces;
  for (std::size_t i = 0; i < labels.size(); ++i) {
    if (benchmark.cases[i].spans.empty()) continue;
    traces.push_back({fmt::format("{} {}{}, {}{}", set.asked.title(), labels[i], batch,
                                  set.asked.ranks_title(), untimed ? ": " + *untimed : ""),
                      benchmark.cases[i].spans, set.strategies[i].planned.timeline});
  }
  return traces;
}

std::vector<std::string> SetRecords::order(const BenchmarkResult& benchmark) const {
  std::vector<std::string> names;
  for (const PlannedStrategy& strategy : set.strategies)
    names.push_back(block_name(planned_record(*this, strategy)));
  std::vector<std::string> order;
  for (const std::size_t i : benchmark.order) order.push_back(names[i]);
  return order;
}

}  // namespace mergewise
