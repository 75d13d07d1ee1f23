// SPDX-License-Identifier: Apache-2.0
// Says what would shorten the exposed collectives of sharding and of the other process groups.
#include "bench/core/text.hpp"
#include "bench/settings/step_text.hpp"
#include "bench/tools/advice/advice.hpp"
#include "bench/tools/advice/sharding/fsdp_settings.hpp"
#include "bench/tools/advice/sharding/switches.hpp"
#include "bench/tools/traces/diagnosis/trace_findings.hpp"
#include "bench/tools/traces/reader/busy_time.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

namespace mergewise::detail {
namespace {

constexpr double kWorthARedesign = 0.1;  // of the step

/// Keeps the traced and the advised setting, and those that no other matches with as little memory.
void keep_settings(const std::vector<Candidate>& all, std::size_t advised, Nanoseconds compute_ns,
                   TraceDiagnosis& diagnosis) {
  const Nanoseconds little = kMinGain * all[0].step_ns;
  const auto price = [&](std::size_t i) {
    return std::tuple(all[i].added_bytes.value(), all[i].step_ns, i);
  };
  for (std::size_t i = 0; i < all.size(); ++i) {
    bool matched = all[i].step_ns > all[0].step_ns - little;
    for (std::size_t other = 0; other < all.size(); ++other) {
      matched =
          matched || ((!all[other].lossy() || all[other].compressor() == all[i].compressor()) &&
                      price(other) < price(i) && all[other].step_ns < all[i].step_ns + little);
    }
    if (i == advised) diagnosis.advised_setting = diagnosis.settings.size();
    if (i == 0 || i == advised || !matched) diagnosis.settings.push_back(all[i]);
  }
  std::vector<std::size_t> shown(diagnosis.settings.size());
  std::ranges::iota(shown, std::size_t{0});
  diagnosis.table =
      advice_table(diagnosis.settings, {shown, 0, diagnosis.advised_setting, compute_ns, true},
                   diagnosis.training);
}

}  // namespace

Nanoseconds TraceFindings::exposed_in(GroupKind kind) const {
  Nanoseconds sum = 0;
  for (const GroupTraffic& traffic : diagnosis_.traffic)
    sum += traffic.kind == kind ? traffic.exposed : 0;
  return std::min(sum, whole_);
}

/// A group counts only if a host has several ranks, among which it could stay.
bool TraceFindings::spans_hosts(GroupKind kind) const {
  const auto most = std::ranges::find(diagnosis_.traffic, kind, &GroupTraffic::kind);
  if (most == diagnosis_.traffic.end() ||
      std::ranges::count(run_.ranks, rank_.host, &RankTrace::host) < 2)
    return false;
  return std::ranges::any_of(run_.ranks, [&](const RankTrace& rank) {
    return rank.host != rank_.host &&
           std::ranges::any_of(rank.steps.back().others, [&](const TracedCollective& collective) {
             return collective.group == most->group && !collective.unknown_peers;
           });
  });
}

void TraceFindings::advise_on_units() {
  constexpr double kSmallUnit = 4 << 20;
  constexpr Nanoseconds kShortTransfer = 1e5;
  constexpr double kManyGathers = 50;  // in a micro-batch
  const TracedStep& step = rank_.steps[diagnosis_.metrics.typical_step];
  const BusyTime uncovered(step.uncovered);
  const Nanoseconds layer = step.computing / std::max(static_cast<double>(step.others.size()), 1.0);
  std::vector<TimeRange> sending;
  double gathers = 0;
  double small = 0;
  double blocking = 0;
  Nanoseconds blocked = 0;
  for (const TracedCollective& collective : step.others) {
    if (collective.kind != GroupKind::kShards) continue;
    sending.push_back(collective.wire);
    if (!collective.gathers()) continue;
    ++gathers;
    const double bytes =
        static_cast<double>(collective.bytes) * static_cast<double>(collective.group_size);
    if ((bytes > 0 && bytes < kSmallUnit) ||
        collective.wire.second - collective.wire.first < kShortTransfer)
      ++small;
    // A prefetched all-gather is ready before the compute that precedes its use.
    if (uncovered.free_within(collective.ready, collective.end) >
        std::min(collective.end - collective.ready, layer) / 5)
      continue;
    ++blocking;
    blocked += uncovered.within(collective.wire.first, collective.wire.second);
  }
  const auto passes = static_cast<double>(std::max<std::size_t>(step.backward_passes.size(), 1));
  const Nanoseconds gain =
      std::min(blocked, length(difference(step.compute, union_of(std::move(sending)))));
  if (small >= std::max(kManyGathers * passes, gathers / 2)) {
    diagnosis_.advice.push_back(
        fmt::format("Use larger units, such as one for each block of the model: {} of the {} "
                    "all-gathers of a step carry less than 4 MiB or take less than 0.1 ms, and "
                    "each has a latency.",
                    small, gathers));
  }
  // Nothing can hide the first all-gathers of a pass, and Gloo overlaps none of FSDP's.
  if (rank_.gloo || blocking <= std::max(3 * passes, gathers / 4) || !matters(gain)) return;
  diagnosis_.advice.push_back(
      fmt::format("Prefetch the parameters{}, or remove what synchronizes the host between layers, "
                  "such as `.item()`. Of {} all-gathers, {} overlap no compute, although the link "
                  "is idle during compute.",
                  rank_.names_fsdp2  ? " with FSDP's `set_modules_to_forward_prefetch()` and "
                                       "`set_modules_to_backward_prefetch()`"
                  : rank_.names_fsdp ? " with FSDP's `forward_prefetch` and `backward_prefetch`"
                                     : "",
                  gathers, blocking));
  if (run_.has_all_ranks())
    diagnosis_.advice.back() += fmt::format(" Overlap gains at most {}.", amount(gain));
}

bool TraceFindings::advise_on_switches() {
  if (!rank_.names_fsdp || run_.is_pipeline() || !run_.has_all_ranks() || run_.unmatched)
    return false;
  const Nanoseconds step = diagnosis_.metrics.step;
  const Nanoseconds exposed = exposed_in(GroupKind::kShards) + exposed_in(GroupKind::kReplicas);
  const TracedSettings found =
      traced_settings(rank_, rank_.steps[diagnosis_.metrics.typical_step], step, exposed);
  std::vector<Candidate> all = found.candidates;
  if (all.empty()) return false;
  all[0].predicted = false;
  Training& training = diagnosis_.training;
  training.micro_batches = found.micro_batches;
  const std::string plain = plain_pytorch_note(
      all, 0, choose(all, 0, training, {kMinGain}).advised.value(), training, {kMinGain});
  if (!plain.empty()) diagnosis_.advice.push_back(plain);
  const auto is_out = [&](const Candidate& candidate) {
    return !can_set(candidate.setting, training) ||
           hazard_of(candidate.setting, training) != Hazard::kNone;
  };
  all.erase(std::remove_if(all.begin() + 1, all.end(), is_out), all.end());
  const std::size_t advised = choose(all, 0, training, {kMinGain}).advised.value();
  keep_settings(all, advised, std::max(step - exposed, 0.0), diagnosis_);
  if (advised == 0) {
    diagnosis_.advice.emplace_back(
        "Keep FSDP's switches: none that fits into the memory gains 2 % of the step, or 10 % if it "
        "is lossy.");
    return true;
  }
  const Candidate& best = all[advised];
  std::string text = fmt::format(
      "With \"{}\", the step{} is predicted to take {}, {} less.",
      setting_name(best.setting, training),
      found.micro_batches > 1 ? fmt::format(" of {} micro-batches", found.micro_batches) : "",
      step_text(best.step_ns, true), percent_text(saving(best.step_ns, step)));
  if (const double added = best.added_bytes.value(); added > 0) {
    text += fmt::format(" That needs up to {} more memory on each rank, so check that it is free.",
                        human_bytes(static_cast<Bytes>(added)));
  }
  if (best.loss() == Loss::kInt8)
    text += " The time and the buffers of `compress_gradients` are not counted.";
  text += " " + zero_stage_text(best.sharding());
  if (best.lossy()) text += " The setting is lossy, so check your loss.";
  if (rank_.names_fsdp2) {
    diagnosis_.code = fsdp_change_code(all[0].sharding(), best.sharding(), training.framework());
    diagnosis_.code_after = diagnosis_.advice.size();
  } else {
    text += " " + fsdp1_sentence(all[0].sharding(), best.sharding());
  }
  diagnosis_.advice.push_back(std::move(text));
  return true;
}

void TraceFindings::advise_on_traffic() {
  const auto add = [&](GroupKind kind, const char* subject, const std::string& remedy) {
    if (exposed_in(kind) < kWorthARedesign * whole_) return;
    diagnosis_.advice.push_back(
        fmt::format("{} are exposed for {}{}: {}.", subject, amount(exposed_in(kind)),
                    run_.has_all_ranks() ? "" : ". If that is transfer", remedy));
  };
  if (run_.step_count() == 0) return;
  if (matters(exposed_in(GroupKind::kShards) + exposed_in(GroupKind::kReplicas))) {
    const std::size_t before = diagnosis_.advice.size();
    if (matters(exposed_in(GroupKind::kShards))) advise_on_units();
    const bool link_limits = diagnosis_.advice.size() == before;
    const bool predicted = advise_on_switches();
    if (link_limits) {
      add(GroupKind::kShards,
          rank_.names_fsdp ? "FSDP's collectives among the shards"
                           : "The collectives of the reduce-scattered gradients",
          fmt::format("{}{}take a larger micro-batch, which needs more memory",
                      spans_hosts(GroupKind::kShards) ? "shard only within a host (HSDP), or " : "",
                      predicted ? "" : "gather and reduce only once in a step, in bf16, or "));
    }
    if (!predicted || !rank_.names_fsdp2) {
      add(GroupKind::kReplicas, "The all-reduces between the replicas",
          fmt::format("run them only in the last micro-batch, or compress them{}, which is lossy",
                      rank_.names_fsdp2 ? " with `mergewise.compress_gradients`" : ""));
    }
  } else if (rank_.names_fsdp &&
             std::ranges::contains(diagnosis_.traffic, GroupKind::kShards, &GroupTraffic::kind)) {
    diagnosis_.advice.emplace_back(
        "FSDP's switches will not help: its transfers are exposed for less than 2 % of the step.");
  }
  add(GroupKind::kTensor, "The collectives of tensor parallelism",
      spans_hosts(GroupKind::kTensor) ? "keep each of its groups within a host"
                                      : "use smaller groups, or overlap them with the matmuls");
  add(GroupKind::kAllToAll, "The all-to-alls",
      spans_hosts(GroupKind::kAllToAll) ? "keep each of their groups within a host"
                                        : "overlap them with the compute of another batch");
  add(GroupKind::kPipeline, "The sends and receives",
      "check the links between their ranks, or send fewer bytes");
}

}  // namespace mergewise::detail
