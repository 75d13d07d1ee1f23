// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/steps/rank_activity.hpp"

#include "bench/core/text.hpp"
#include "bench/tools/traces/steps/event_names.hpp"

#include <charconv>
#include <cmath>
#include <functional>

namespace mergewise::detail {
namespace {

/// "_all_gather_base" and "send 0->1" become "allgatherbase" and "send".
std::string collective_name(std::string_view text) {
  std::string name = as_id(text.substr(0, text.find(' ')));
  std::erase(name, '_');
  return excerpt(name, 40);
}

/// The rest of such a kernel's name does not tell which collective it runs.
bool is_collective_kernel(const TraceEvent& event) {
  std::string_view name = event.name;
  if (!event.collective.empty() && name.contains("ccl")) return true;
  if (name.starts_with("void ")) name.remove_prefix(5);
  return (name.starts_with("nccl") || name.starts_with("rccl") || name.starts_with("msccl")) &&
         name.substr(0, name.find_first_of("(<")).contains("Kernel");
}

/// 0 where the event has no shapes.
double first_input_elements(const TraceEvent& event) {
  if (event.shapes.empty()) return 0;
  double elements = 1;
  for (std::size_t i = 1; i <= static_cast<std::size_t>(event.shapes[0]); ++i) {
    elements *= static_cast<double>(event.shapes[i]);
  }
  return elements;
}

/// FSDP's function waits for collectives, and computes nothing.
bool computes(const TraceEvent& event) {
  return event.name.starts_with("aten::") ||
         (event.sequence >= 0 && event.category != "user_annotation" &&
          !event.name.starts_with("RegisterPostBackward"));
}

/// The second name is Lightning's.
bool loads_data(std::string_view name) {
  return name.starts_with("enumerate(Data") || name.ends_with("_dataloader_next");
}

/// The flat output and input of an all-gather or a reduce-scatter differ by the number of ranks.
std::int64_t group_size_of_call(const TraceEvent& event) {
  const std::vector<std::int64_t>& shapes = event.shapes;
  if (shapes.size() < 4 || shapes[0] != 1 || shapes[2] != 1 || !event.name.starts_with("c10d::_"))
    return 0;
  const auto [shard, whole] = std::minmax(shapes[1], shapes[3]);
  return shard > 0 ? whole / shard : 0;
}

void add_host_activity(const TraceEvent& event, const HostSpan& span, RankActivity& rank) {
  const std::optional<HostLabel> label = host_label(event);
  if (!label) return;
  std::vector<HostSpan>& spans = rank.host[*label];
  const bool nested = !spans.empty() && spans.back().thread == span.thread &&
                      spans.back().start <= span.start && span.end <= spans.back().end;
  if (!nested) spans.push_back(span);
}

void add_host_collective(const TraceEvent& event, const HostSpan& span, RankActivity& rank) {
  const std::string_view name = event.name;
  const std::string kind = collective_name(name.substr(name.rfind(':') + 1));
  if (name.starts_with("c10d::")) {
    rank.c10d_calls.push_back({span, kind, event.elements, {}, group_size_of_call(event)});
  } else {
    (name.starts_with("gloo:") ? rank.gloo_work : rank.nccl_calls)
        .push_back({span, kind, first_input_elements(event), element_type(event.type)});
  }
}

void add_host_event(const TraceEvent& event, const HostSpan& span, RankActivity& rank) {
  const std::string_view name = event.name;
  if (name == "aten::_amp_foreach_non_finite_check_and_unscale_") rank.unscales = true;
  if (name.starts_with(kEvaluate)) {
    rank.functions.push_back(span);
    if (name.ends_with("AccumulateGrad")) rank.nodes.push_back(span);
    if (name.ends_with("CompiledFunctionBackward")) rank.compiled = true;
  } else if (name == kGradient) {
    rank.gradients.push_back(
        {span, bytes_of(first_input_elements(event), element_type(event.type).bytes)});
    rank.processes.insert(event.process);
  } else if (name.starts_with(kStep)) {
    std::int64_t number = 0;
    std::from_chars(name.data() + kStep.size(), name.data() + name.size(), number);
    rank.steps.push_back({span, number});
    rank.processes.insert(event.process);
  } else if (name == "DistributedDataParallel.forward") {
    rank.forwards.push_back(span.start);
  } else if (name.ends_with(kUnpack)) {
    rank.unpacks.push_back(span);
    rank.reducer = true;
  } else if (name.starts_with("torch::distributed::reducer::")) {
    rank.reducer = true;
  } else if (name.starts_with("Optimizer.step#")) {
    rank.updates.push_back(span);
  } else if (loads_data(name)) {
    rank.loads.push_back(span);
  } else if (name.ends_with("c10d_functional::wait_tensor")) {
    rank.waits.push_back(span);
  } else if (name.starts_with("nccl:") || name.starts_with("gloo:") || name.starts_with("c10d::")) {
    add_host_collective(event, span, rank);
  } else if (event.is_of_fsdp()) {
    rank.fsdp = true;
    rank.fsdp2 = rank.fsdp2 || name.starts_with("FSDP::");
    if (name.starts_with("FSDP::all_gather") || name.starts_with("FSDP::post_backward_reduce"))
      rank.fsdp_calls.emplace_back(span.start, span.end);
    if (!name.ends_with(".forward")) rank.fsdp_hooks.emplace_back(span.start, span.end);
  } else if (computes(event)) {
    rank.operations.push_back(span);
  }
}

void add_device_event(const TraceEvent& event, const HostSpan& span, RankActivity& rank) {
  WorkKind kind = event.is_copy() ? WorkKind::kCopy : WorkKind::kFill;
  const bool of_nccl = event.is_kernel() && is_collective_kernel(event);
  const std::string function = of_nccl ? "" : function_name(event.name);
  const std::string_view foreign =
      rank.kernel_times.contains(function) ? "" : foreign_collective(function);
  const bool communicates = of_nccl || !foreign.empty();
  if (event.is_kernel()) kind = communicates ? WorkKind::kCollective : WorkKind::kKernel;
  if (kind == WorkKind::kKernel) rank.kernel_times[function] += span.end - span.start;
  rank.work.push_back({kind,
                       span.start,
                       span.end,
                       {event.device, event.stream},
                       event.correlation,
                       std::hash<std::string>()(event.name) ^ event.grid,
                       bytes_of(event.bytes, 1)});
  if (!communicates) return;
  RankCollective& collective = rank.collectives.emplace_back();
  collective.name = collective_name(of_nccl ? std::string_view(event.collective) : foreign);
  collective.foreign = !of_nccl;
  if (!of_nccl && rank.foreign_kernel.empty()) rank.foreign_kernel = function;
  // Long lists of ranks differ in their first members too. An empty one says nothing.
  if (event.group != "[]") collective.group = excerpt(event.group, 200);
  collective.stream = {event.device, event.stream};
  collective.group_size = event.group_size;
  collective.type = element_type(event.type);
  collective.bytes = bytes_of(event.elements, collective.type.bytes);
  if (of_nccl && collective.bytes == 0) collective.bytes = bytes_of(event.bytes, 1);
  collective.start = span.start;
  collective.end = span.end;
  collective.correlation = event.correlation;
}

}  // namespace

Bytes bytes_of(double elements, Bytes element_bytes) {
  constexpr double kMaxPlausibleElements = 1e12;
  return elements > 0 && elements <= kMaxPlausibleElements
             ? static_cast<Bytes>(elements) * element_bytes
             : 0;
}

void ActivityCollector::add(const TraceEvent& event) {
  constexpr double kLatestMicrosecond = 1e17;
  const bool work = event.is_kernel() || event.is_copy() || event.is_fill();
  if (event.phase != "X" || !(work || event.is_operation() || event.is_call()) ||
      std::abs(event.start_us) + event.duration_us > kLatestMicrosecond) {
    return;
  }
  if (event.start_us == 0) {
    at_zero_.push_back(event);
  } else {
    add_timed(event);
  }
}

std::size_t ActivityCollector::finish() {
  constexpr double kMinuteUs = 6e7;
  if (!ranks.empty() && ranks.begin()->second.origin_us > kMinuteUs) return at_zero_.size();
  for (const TraceEvent& event : at_zero_) add_timed(event);
  return 0;
}

void ActivityCollector::add_timed(const TraceEvent& event) {
  // The first event shows whether the file is merged, so that a stray `rank` splits nothing.
  RankActivity& rank = ranks[ranks.contains(-1) ? -1 : std::max<std::int64_t>(event.rank, -1)];
  // Whole microseconds stay whole, which the rules of Holistic Trace Analysis depend on.
  if (!rank.origin_us) rank.origin_us = std::floor(event.start_us);
  const Nanoseconds start = 1e3 * (event.start_us - *rank.origin_us);
  const HostSpan span{event.thread, start, start + 1e3 * event.duration_us};
  if (event.is_kernel() || event.is_copy() || event.is_fill()) {
    add_device_event(event, span, rank);
    return;
  }
  add_host_activity(event, span, rank);
  if (event.is_operation()) {
    add_host_event(event, span, rank);
  } else {
    if (event.correlation >= 0) rank.launches.push_back({event.correlation, {span.thread, start}});
    if (event.category == "autograd_runtime") rank.autograd_threads.insert(span.thread);
    if (waits_for_device(event.name)) rank.syncs.push_back(span);
    if (event.name.contains("LaunchKernel")) rank.kernel_launches.push_back(start);
    if (event.name.contains("GraphLaunch")) rank.graphs = true;
  }
}

}  // namespace mergewise::detail
