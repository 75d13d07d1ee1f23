// SPDX-License-Identifier: Apache-2.0
// Says what is uncertain in the diagnosis of profiler traces.
#include "bench/core/text.hpp"
#include "bench/tools/traces/diagnosis/trace_findings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise::detail {
namespace {

bool knows_bucket_sizes(const RankMetrics& metrics) {
  return std::ranges::all_of(metrics.buckets,
                             [](const BucketMetrics& bucket) { return bucket.bytes > 0; });
}

/// Lists the ranks that have no trace, such as "1 to 3, 5".
std::string missing_ranks_text(const TracedRun& run) {
  std::vector<std::string> gaps;
  std::int64_t previous = -1;
  const auto add_gap_before = [&](std::int64_t given) {
    const std::int64_t first = previous + 1;
    if (given - 1 == first) gaps.push_back(std::to_string(first));
    if (given - 1 > first) gaps.push_back(fmt::format("{} to {}", first, given - 1));
    previous = given;
  };
  for (const RankTrace& rank : run.ranks) add_gap_before(*rank.rank);
  add_gap_before(*run.world_size);
  return excerpt(join(gaps));
}

/// Returns how many of the traced ranks share the first one's host, or 0 if that is not known.
std::int64_t ranks_per_host(const TracedRun& run) {
  const std::string& host = run.ranks.front().host;
  return host.empty() || !run.has_all_ranks()
             ? 0
             : std::ranges::count(run.ranks, host, &RankTrace::host);
}

/// A kernel that waits for other ranks is shortest on the latest rank, and so evens out their
/// compute.
std::string unread_traffic(const TracedRun& run) {
  for (const RankTrace& rank : run.ranks) {
    if (rank.foreign_kernel.empty()) continue;
    return fmt::format(
        "`{}` communicates without NCCL, so its sizes and process groups are unread. Waits in it "
        "follow from the ranks' own times.",
        rank.foreign_kernel);
  }
  for (const std::vector<std::size_t>& stage : run.stages) {
    const RankTrace& first = run.ranks[stage[0]];
    for (const std::size_t index : stage) {
      const RankTrace& other = run.ranks[index];
      std::map<std::string, Nanoseconds> more = other.kernel_times;
      for (const auto& [name, time] : first.kernel_times) more[name] -= time;
      if (more.empty()) continue;
      const auto [least, most] =
          std::ranges::minmax_element(more, {}, [](const auto& one) { return one.second; });
      const Nanoseconds moved = std::max(most->second, -least->second);
      const auto own = [](const RankTrace& rank) { return rank.whole.span - rank.whole.exposed; };
      if (moved < first.whole.span / 10 || std::abs(own(other) - own(first)) > moved / 4 ||
          least->second > -moved / 10 || most->second < moved / 10)
        continue;
      return fmt::format(
          "Rank {} spends more time in `{}` than rank {} does, and less in `{}`. If one of these "
          "communicates through a library other than NCCL, its traffic is unread and counts as "
          "compute, which hides a late rank.",
          other.rank.value_or(0), most->first, first.rank.value_or(0), least->first);
    }
  }
  return "";
}

}  // namespace

TraceCaveat why_no_tensors(const TraceDiagnosis& diagnosis) {
  const RankTrace& rank = diagnosis.run.ranks[diagnosis.metrics.reference];
  if (!diagnosis.run.is_ddp())
    return {"no_buckets", "the trace has no all-reduced gradient buckets"};
  if (rank.steps.back().several_passes) {
    return {"several_passes",
            "several backward passes of a step send buckets (with gradient accumulation, run the "
            "others under no_sync())"};
  }
  if (rank.finds_unused) {
    return {"find_unused_parameters",
            "find_unused_parameters is on, and the trace does not show in which order DDP then "
            "fills its buckets (`mergewise.tune()` can search for them)"};
  }
  if (rank.from_nsight) {
    return {"no_sizes",
            "the profile does not show the gradients that fill the buckets (run the steps under "
            "`torch.autograd.profiler.emit_nvtx(record_shapes=True)`, or use torch.profiler)"};
  }
  if (!knows_bucket_sizes(diagnosis.metrics.of_reference())) {
    return {"no_sizes", "the trace has no sizes (record it with record_shapes=True)"};
  }
  return {"tensors_do_not_add_up",
          "the tensors do not add up to the buckets, as with a communication hook, several DDP "
          "modules, or a trace without record_shapes=True"};
}

void TraceFindings::add_recording_caveats() {
  std::vector<TraceCaveat>& caveats = diagnosis_.caveats;
  if (!run_.has_all_ranks()) {
    const bool known = rank_.rank && run_.world_size && run_.world_size == rank_.world_size &&
                       run_.ranks.front().rank >= 0 && run_.ranks.back().rank < run_.world_size;
    caveats.push_back(
        {"missing_ranks",
         fmt::format("{}, so transfers may be waiting for a late rank. Give the files of the other "
                     "ranks too{}.",
                     run_.world_size ? "Not all ranks are given"
                                     : "The traces do not say how many ranks the run has",
                     known ? " (" + missing_ranks_text(run_) + ")" : "")});
  }
  if (run_.clocks_apart) {
    caveats.push_back({"clocks_apart",
                       "By their clocks, the traces were not recorded at the same time. Either the "
                       "hosts' clocks differ, which does no harm, or these are different runs."});
  }
  if (run_.step_count() < 3) {
    caveats.push_back(
        {"few_steps",
         fmt::format(
             "There are fewer than 3 steps, which may not be typical. Record more, with {}.",
             rank_.from_nsight
                 ? "an NVTX range around each"
                 : "schedule(wait=2, warmup=2, active=5) and step() of the profiler")});
  }
  if (lacks_kernels()) {
    caveats.push_back(
        {"kernels_missing",
         fmt::format(
             "Kernels are missing, as happens with CUDA graphs: for {} work is launched and "
             "nothing runs. The idle time, the exposed time and the cost may be too high.",
             amount(metrics_.missing))});
  }
  if (rank_.lacks_micro_batches) {
    caveats.push_back({"steps_without_buckets",
                       "The recording may hold only a part of an optimizer step, so the shares may "
                       "be too high. Record several whole optimizer steps."});
  }
  if (std::string text = unread_traffic(run_); !text.empty())
    caveats.push_back({"unread_communication", std::move(text)});
  if (!waits_.empty() && std::ranges::none_of(waits_, &StepWaits::matched)) {
    caveats.push_back({"collectives_unmatched",
                       "The ranks' collectives do not fit together, as with process groups that "
                       "the traces do not name. Waiting for a late rank may count as transfer."});
  }
  if (const auto& cluster = diagnosis_.cluster; cluster && !cluster->published()) {
    const std::int64_t traced = ranks_per_host(run_);
    if (traced == 0 ||
        traced == std::min<std::int64_t>(cluster->gpus_per_node, std::ssize(run_.ranks)))
      return;
    caveats.push_back(
        {"cluster_differs",
         fmt::format("The run has {} on a host, and the cluster has {} in a node, so "
                     "their bandwidths may not be comparable.",
                     counted(traced, "rank"), counted(cluster->gpus_per_node, "GPU"))});
  }
}

void TraceFindings::add_prediction_caveats() {
  std::vector<TraceCaveat>& caveats = diagnosis_.caveats;
  if (!prediction_.fit && knows_bucket_sizes(metrics_)) {
    caveats.push_back({"mostly_waiting",
                       "Nothing is predicted, because the durations do not grow with the bytes: "
                       "they are mostly waiting."});
  }
  if (prediction_.fit && prediction_.fit->with_max_latency) {
    caveats.push_back({"latency_unknown",
                       fmt::format("The latency is not measurable with so few bucket sizes: it is "
                                   "between 0 and {}. Bucket sizes are proposed only if they gain "
                                   "at both ends, and the gains of compression take it as 0.",
                                   milliseconds_text(prediction_.fit->with_max_latency->a_ns))});
  }
  if (!prediction_.profile) {
    const TraceCaveat why = why_no_tensors(diagnosis_);
    caveats.push_back({why.id, "Other buckets cannot be judged, because " + why.text + "."});
  }
  if (rank_.compiled && prediction_.profile && prediction_.fit) {
    caveats.push_back({"compiled",
                       "torch.compile cuts its graphs by bucket size, so other buckets would also "
                       "change when the gradients are ready."});
  }
}

}  // namespace mergewise::detail
