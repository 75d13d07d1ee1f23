// SPDX-License-Identifier: Apache-2.0
// Collects the events of one rank that a diagnosis needs: steps, gradients, collectives and GPU
// work. All times count from the rank's first event.
#pragma once

#include "bench/tools/traces/reader/stream.hpp"
#include "bench/tools/traces/steps/rank_trace.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace mergewise::detail {

struct HostSpan {
  std::int64_t thread = 0;
  Nanoseconds start = 0;
  Nanoseconds end = 0;
};

/// A host event that describes a collective: NCCL's annotation, a call of torch.distributed, or the
/// work of a Gloo thread.
struct HostCollective : HostSpan {
  std::string name;  ///< in lower case without underscores, such as "allreduce"
  double elements = 0;
  ElementType type;
  std::int64_t group_size = 0;  ///< 0: its shapes do not show it
};

struct HostGradient : HostSpan {
  Bytes bytes = 0;  ///< 0: not recorded, or undefined
};

struct HostStep : HostSpan {
  std::int64_t number = 0;
};

/// When and by which thread something was launched.
struct Launch {
  std::int64_t thread = 0;
  Nanoseconds at = 0;
};

enum class WorkKind { kKernel, kCopy, kFill, kCollective };

struct DeviceWork {
  WorkKind kind = WorkKind::kKernel;
  Nanoseconds start = 0;
  Nanoseconds end = 0;
  std::pair<std::int64_t, std::int64_t> stream;  ///< (device, stream)
  std::int64_t correlation = -1;
  std::uint64_t kernel = 0;  ///< a hash of its name and grid
  Bytes bytes = 0;           ///< of a copy
  std::optional<Launch> launch{};
};

struct RankCollective : TracedCollective {
  std::int64_t correlation = -1;
  ElementType type;
  std::optional<Launch> launch;
  std::pair<std::int64_t, std::int64_t> stream;  ///< of its kernel
  bool bucket = false;
  bool from_gradient = false;  ///< A completed gradient launches it.
  bool foreign = false;        ///< Neither NCCL nor Gloo runs it.
};

struct RankActivity {
  std::optional<double> origin_us;
  std::vector<HostStep> steps;
  std::vector<Nanoseconds> forwards;  ///< the start times of DDP's forward passes
  std::vector<HostSpan> functions;    ///< of autograd
  std::vector<TimeRange> fsdp_hooks;  ///< in which FSDP launches its collectives
  std::vector<TimeRange> fsdp_calls;  ///< those of them that exist only for a collective
  std::map<HostLabel, std::vector<HostSpan>> host;
  std::map<std::string, Nanoseconds> kernel_times;
  std::string foreign_kernel;
  std::vector<Nanoseconds> kernel_launches;
  std::vector<HostSpan> nodes;  ///< around an AccumulateGrad and its hooks
  std::vector<HostGradient> gradients;
  std::set<std::int64_t> autograd_threads;  ///< Only Nsight Systems names them.
  std::vector<HostSpan> unpacks;
  std::vector<HostSpan> syncs;       ///< the host waits for the device
  std::vector<HostSpan> operations;  ///< compute on the host
  std::vector<HostSpan> waits;       ///< the host waits for a functional collective
  std::vector<HostSpan> loads;       ///< the host is in a data loader
  std::vector<HostSpan> updates;     ///< steps of an optimizer
  std::vector<HostCollective> nccl_calls;
  std::vector<HostCollective> c10d_calls;
  std::vector<HostCollective> gloo_work;
  std::vector<std::pair<std::int64_t, Launch>> launches;  ///< with their correlation
  std::vector<DeviceWork> work;
  std::vector<RankCollective> collectives;
  std::set<std::string> processes;  ///< that have steps or gradients
  bool fsdp = false;
  bool fsdp2 = false;
  bool unscales = false;  ///< it has the operator with which GradScaler unscales
  bool reducer = false;   ///< it has events of DDP's reducer
  bool graphs = false;
  bool compiled = false;
};

/// Sorts events by rank and kind; the rank of a file that is not merged is -1.
class ActivityCollector final : public TraceSink {
 public:
  void add(const TraceEvent& event) override;
  void restart() override { *this = ActivityCollector(); }
  /// Decides on the events at time 0, which the profiler writes when it has lost their time. They
  /// are kept only if the other times are small too. Returns how many are left out.
  std::size_t finish();

  std::map<std::int64_t, RankActivity> ranks;

 private:
  void add_timed(const TraceEvent& event);

  std::vector<TraceEvent> at_zero_;
};

/// Returns the size in bytes, or 0 if the number of elements is implausible.
[[nodiscard]] Bytes bytes_of(double elements, Bytes element_bytes);

/// Returns the span that contains the launch, or null. The spans must be sorted by thread and
/// start, and must not nest.
template <typename Span>
[[nodiscard]] const Span* span_around(const std::vector<Span>& spans, const Launch& launch) {
  const auto later = std::ranges::partition_point(spans, [&](const Span& span) {
    return std::pair(span.thread, span.start) <= std::pair(launch.thread, launch.at);
  });
  if (later == spans.begin()) return nullptr;
  const Span& span = *std::prev(later);
  return span.thread == launch.thread && launch.at <= span.end ? &span : nullptr;
}

/// The elements of a list that is sorted by `time_of` whose times are in [begin, end).
template <typename Element, typename TimeOf>
[[nodiscard]] std::span<const Element> between(const std::vector<Element>& list, Nanoseconds begin,
                                               Nanoseconds end, TimeOf time_of) {
  const auto first =
      std::ranges::partition_point(list, [&](const Element& one) { return time_of(one) < begin; });
  return {first, std::partition_point(first, list.end(),
                                      [&](const Element& one) { return time_of(one) < end; })};
}

}  // namespace mergewise::detail
