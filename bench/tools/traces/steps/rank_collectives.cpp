// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/steps/rank_collectives.hpp"

#include "bench/tools/traces/reader/busy_time.hpp"

#include <algorithm>
#include <deque>

namespace mergewise::detail {
namespace {

template <typename Span>
void sort_by_start(std::vector<Span>& spans) {
  std::ranges::stable_sort(spans, [](const Span& a, const Span& b) { return a.start < b.start; });
}

template <typename Span>
void sort_by_thread(std::vector<Span>& spans) {
  std::ranges::sort(spans, [](const Span& a, const Span& b) {
    return std::pair(a.thread, a.start) < std::pair(b.thread, b.start);
  });
}

std::optional<Launch> launch_with(const RankActivity& activity, std::int64_t correlation) {
  const auto found = std::ranges::partition_point(
      activity.launches, [&](const auto& launch) { return launch.first < correlation; });
  if (found == activity.launches.end() || found->first != correlation) return std::nullopt;
  return found->second;
}

/// Estimates the shift from the device's clock to the host's. No work starts before its launch. If
/// the host waits for the device in every step, some work starts right after its launch.
Nanoseconds device_clock_shift(const RankActivity& activity) {
  constexpr Nanoseconds kUsualLag = 8e3;
  std::vector<Nanoseconds> lags;
  for (const DeviceWork& work : activity.work) {
    if (work.launch) lags.push_back(work.start - work.launch->at);
  }
  if (lags.empty()) return 0;
  const auto least = lags.begin() + std::ssize(lags) / 200;
  std::nth_element(lags.begin(), least, lags.end());
  const bool waits = activity.syncs.size() >= activity.steps.size();
  return *least < -1e5 || (*least > 1e7 && waits) ? kUsualLag - *least : 0;
}

/// Older traces name a collective and its size only in the annotation around its launch.
void describe_by_annotation(const RankActivity& activity, RankCollective& collective) {
  const HostCollective* call =
      collective.launch ? span_around(activity.nccl_calls, *collective.launch) : nullptr;
  if (collective.name.empty()) collective.name = call != nullptr ? call->name : "collective";
  if (call == nullptr || collective.bytes > 0) return;
  if (collective.type.bytes == 0) collective.type = call->type;
  collective.bytes = bytes_of(call->elements, collective.type.bytes);
}

/// Gloo's threads take the calls in order. Two of them can start at almost the same time, and then
/// only the sizes tell which has which.
const HostCollective* take_call(std::deque<const HostCollective*>& waiting,
                                const HostCollective& work) {
  constexpr std::ptrdiff_t kMaxGlooThreads = 16;
  const auto last = waiting.begin() + std::min(std::ssize(waiting), kMaxGlooThreads);
  auto call = std::find_if(waiting.begin(), last, [&](const HostCollective* one) {
    return one->elements == work.elements;
  });
  if (call == last) call = waiting.begin();
  if (call == waiting.end()) return nullptr;
  const HostCollective* taken = *call;
  waiting.erase(call);
  return taken;
}

/// Returns the name of the work that Gloo does for a call. Its reduce-scatter is an all-reduce.
std::string gloo_name(const std::string& call) {
  if (call == "reducescatterbase") return "allreduce";
  return call == "allgatherbase" ? "allgather" : call;
}

void pair_gloo_work(RankActivity& activity) {
  sort_by_start(activity.gloo_work);
  std::map<std::string, std::deque<const HostCollective*>> waiting;
  auto call = activity.c10d_calls.cbegin();
  auto step = activity.steps.cbegin();
  for (const HostCollective& work : activity.gloo_work) {
    for (; call != activity.c10d_calls.cend() && call->start <= work.start; ++call) {
      waiting[gloo_name(call->name)].push_back(&*call);
    }
    // A call whose work the trace lacks must not shift the pairs of all later steps.
    while (step != activity.steps.cend() && step->end < work.start) ++step;
    auto& calls = waiting[work.name];
    while (step != activity.steps.cend() && !calls.empty() && calls.front()->start < step->start) {
      calls.pop_front();
    }
    RankCollective& collective = activity.collectives.emplace_back();
    const HostCollective* taken = take_call(calls, work);
    const HostCollective& origin = taken != nullptr ? *taken : work;
    collective.name = origin.name;
    collective.group_size = origin.group_size;
    collective.type = work.type;
    collective.bytes = bytes_of(work.elements, work.type.bytes);
    collective.start = work.start;
    collective.end = work.end;
    collective.launch = Launch{origin.thread, origin.start};
  }
}

/// Without autograd's events, the backward pass is what its threads launch. Their collectives carry
/// gradients if they have a stream to themselves. Those of tensor parallelism and SyncBatchNorm
/// share theirs with compute, or with the collectives of the forward pass.
void find_backward_by_threads(RankActivity& activity) {
  constexpr std::size_t kMetricsOfStep = 3;
  struct StreamUse {
    std::size_t backward = 0;
    std::size_t other = 0;
    bool computes = false;
  };
  const auto in_backward = [&](const auto& one) {
    return one.launch && activity.autograd_threads.contains(one.launch->thread);
  };
  std::map<std::pair<std::int64_t, std::int64_t>, std::size_t> kernels;
  std::vector<HostSpan> launches;
  for (const DeviceWork& work : activity.work) {
    if (work.kind != WorkKind::kKernel || !in_backward(work)) continue;
    ++kernels[work.stream];
    launches.push_back({work.launch->thread, work.launch->at - 1, work.launch->at});
  }
  sort_by_start(launches);
  std::map<std::pair<std::int64_t, std::int64_t>, StreamUse> streams;
  for (const RankCollective& one : activity.collectives) {
    StreamUse& use = streams[one.stream];
    use.computes = 2 * kernels[one.stream] > launches.size();
    if (in_backward(one)) {
      ++use.backward;
    } else if (one.name != "broadcast" && (!one.is_tiny() || one.gathers())) {
      ++use.other;
    }
  }
  for (RankCollective& one : activity.collectives) {
    const StreamUse& use = streams[one.stream];
    const bool own_stream =
        use.other <= std::max(use.backward / 4, kMetricsOfStep * activity.steps.size());
    // FSDP gathers its parameters on the stream of its reduce-scatters.
    one.from_gradient =
        in_backward(one) && !one.is_message() && !use.computes && (own_stream || one.scatters());
  }
  if (activity.functions.empty()) activity.functions = std::move(launches);
}

void find_gradient_collectives(RankActivity& activity) {
  for (RankCollective& one : activity.collectives)
    one.from_gradient = one.launch && span_around(activity.nodes, *one.launch) != nullptr;
  if (activity.nodes.empty() && !activity.autograd_threads.empty())
    find_backward_by_threads(activity);
}

/// A batch of messages is one kernel, whose name does not say so.
void find_messages(RankActivity& activity, RankTrace& rank) {
  const auto call = std::ranges::find_if(activity.c10d_calls, [](const HostCollective& one) {
    return one.name == "send" || one.name == "recv";
  });
  if (call == activity.c10d_calls.end()) {
    const auto first = std::ranges::find_if(activity.collectives, &RankCollective::is_message);
    rank.sends_first = first != activity.collectives.end() && first->name == "send";
    return;
  }
  rank.sends_first = call->name == "send";
  for (RankCollective& one : activity.collectives) {
    if (!one.foreign && (one.name == "coalesced" || one.name == "collective"))
      one.name = "sendrecv";
  }
}

Parallelism parallelism_of(const RankActivity& activity, const RankTrace& rank) {
  const auto messages = std::ranges::count_if(activity.collectives, &RankCollective::is_message);
  bool sharded = activity.fsdp;
  bool reduces = false;
  bool one_stage = false;  // Ring attention sends messages too.
  for (const RankCollective& one : activity.collectives) {
    one_stage = one_stage || ((one.from_gradient || one.scatters()) && !one.is_message() &&
                              !one.is_tiny() && one.group_size == rank.world_size);
    sharded = sharded || (one.from_gradient && one.scatters());
    reduces = reduces || (one.from_gradient && one.name == "allreduce");
  }
  if (!one_stage && messages > 0 && 2 * messages >= std::ssize(activity.steps))
    return Parallelism::kPipeline;
  if (sharded) return Parallelism::kSharded;
  const bool only_totals =
      rank.from_nsight && activity.steps.empty() && activity.forwards.size() < 2;
  return reduces && !only_totals ? Parallelism::kDdp : Parallelism::kOther;
}

/// A group without a list of ranks is taken for that of all ranks, unless the job shows others.
void describe_groups(RankActivity& activity, const RankTrace& rank) {
  const BusyTime hooks(activity.fsdp_hooks);
  bool subgroups = rank.parallelism == Parallelism::kPipeline;
  for (RankCollective& one : activity.collectives) {
    if (one.launch && hooks.within(one.launch->at, one.launch->at + 1) > 0) {
      if (one.gathers() || one.scatters()) one.kind = GroupKind::kShards;
      if (one.name == "allreduce") one.kind = GroupKind::kReplicas;
    }
    subgroups = subgroups ||
                (one.group.empty() && (one.kind == GroupKind::kReplicas ||
                                       (one.group_size > 0 && one.group_size < rank.world_size)));
  }
  for (RankCollective& one : activity.collectives) {
    one.unknown_peers = one.group.empty() && (subgroups || one.foreign);
    one.element_bytes = one.type.bytes;
  }
}

}  // namespace

void link_launches(RankActivity& activity) {
  sort_by_start(activity.work);
  sort_by_start(activity.steps);
  sort_by_start(activity.syncs);
  sort_by_start(activity.updates);
  sort_by_start(activity.collectives);
  sort_by_start(activity.c10d_calls);
  sort_by_thread(activity.nodes);
  sort_by_thread(activity.unpacks);
  sort_by_thread(activity.nccl_calls);
  std::ranges::sort(activity.forwards);
  sort_by_start(activity.functions);
  std::ranges::sort(activity.kernel_launches);
  std::ranges::stable_sort(activity.launches,
                           [](const auto& a, const auto& b) { return a.first < b.first; });
  for (DeviceWork& work : activity.work) work.launch = launch_with(activity, work.correlation);
  const Nanoseconds shift = device_clock_shift(activity);
  for (DeviceWork& work : activity.work) {
    work.start += shift;
    work.end += shift;
  }
  for (RankCollective& collective : activity.collectives) {
    collective.start += shift;
    collective.end += shift;
    collective.launch = launch_with(activity, collective.correlation);
    describe_by_annotation(activity, collective);
  }
  if (activity.gloo_work.empty() || !activity.nccl_calls.empty() ||
      !std::ranges::all_of(activity.collectives, &RankCollective::foreign))
    return;
  activity.collectives.clear();
  pair_gloo_work(activity);
}

void find_buckets(RankActivity& activity, RankTrace& rank) {
  rank.has_collectives = !activity.collectives.empty();
  rank.lacks_collective_kernels = !rank.has_collectives && !activity.nccl_calls.empty();
  rank.gloo = rank.has_collectives && activity.collectives.front().correlation < 0 &&
              activity.nccl_calls.empty() && !activity.gloo_work.empty();
  find_messages(activity, rank);
  find_gradient_collectives(activity);
  rank.parallelism = parallelism_of(activity, rank);
  describe_groups(activity, rank);
  if (rank.parallelism != Parallelism::kDdp) return;
  std::set<Bytes> widths;
  for (RankCollective& one : activity.collectives) {
    if (one.name != "allreduce" || !one.from_gradient) continue;
    // With find_unused_parameters, DDP also all-reduces a map of the parameters that were used.
    one.bucket = !one.type.integer;
    rank.finds_unused = rank.finds_unused || one.type.integer;
    if (!one.bucket) continue;
    widths.insert(one.type.bytes);
    rank.group_size = one.group_size;
  }
  if (widths.size() == 1) rank.element_bytes = *widths.begin();
}

}  // namespace mergewise::detail
