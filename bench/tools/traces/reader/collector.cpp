// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/collector.hpp"

#include "bench/tools/traces/reader/layers.hpp"

#include <algorithm>
#include <utility>

namespace mergewise::detail {
namespace {

constexpr std::string_view kModule = "nn.Module: ";

bool contains(std::string_view text, std::string_view part) { return text.contains(part); }

/// NCCL's, Gloo's and torch.distributed's operations, annotations and kernels.
bool is_collective(std::string_view name) {
  return contains(name, "nccl") || contains(name, "rccl") || contains(name, "gloo:") ||
         contains(name, "c10d::");
}

}  // namespace

TraceCollector::TraceCollector() { static_cast<void>(index_of("")); }

void TraceCollector::add(const TraceEvent& event) {
  if (event.category == "Operator") events_.operators = true;
  if (event.is_of_fsdp()) events_.fsdp = true;
  if (event.phase != "X") return;
  ++events_.complete_events;
  const bool collective = is_collective(event.name);
  events_.collectives = events_.collectives || collective;
  if (event.is_operation()) {
    add_operation(event);
  } else if (event.category == "python_function") {
    if (event.name.starts_with(kModule)) {
      events_.modules.push_back(op_of(event, std::string_view(event.name).substr(kModule.size())));
    }
  } else if (event.is_call()) {
    events_.launches.push_back(
        {event.correlation, nanoseconds(event.start_us), index_of(event.process), event.thread});
  } else if (event.is_kernel() || event.is_copy() || event.is_fill()) {
    const Nanoseconds start = nanoseconds(event.start_us);
    events_.work.push_back({start, start + 1e3 * event.duration_us, event.correlation, event.device,
                            event.stream, event.is_kernel(), collective, index_of(event.process),
                            event.is_copy() ? event.bytes : 0,
                            event.collective == "allreduce" ? index_of(event.type) : 0});
  }
}

TraceEvents TraceCollector::finish() {
  const auto earlier = [](const auto& a, const auto& b) { return a.start < b.start; };
  for (auto* list : events_.host_lists()) {
    std::ranges::stable_sort(*list, earlier);
  }
  std::ranges::stable_sort(events_.work, earlier);
  std::ranges::stable_sort(
      events_.launches, [](const auto& a, const auto& b) { return a.correlation < b.correlation; });
  return std::move(events_);
}

void TraceCollector::add_operation(const TraceEvent& event) {
  if (event.name == "aten::add_" || event.name == "aten::addcdiv_") {
    events_.additions.push_back(op_of(event, event.name));
  }
  if (is_layer(event.name) || is_matmul(event.name)) {
    events_.layers.push_back(op_of(event, event.name));
  }
  if (event.name == kGradient) {
    events_.gradients.push_back(op_of(event, event.name));
  } else if (event.name.starts_with(kStep)) {
    events_.steps.push_back(op_of(event, event.name));
  } else if (event.name.ends_with(kUnpack)) {
    events_.unpacks.push_back(op_of(event, event.name));
  } else if (event.name.starts_with("Optimizer.step#")) {
    events_.updates.push_back(op_of(event, event.name));
  } else if (event.name.starts_with("enumerate(Data") || event.name.starts_with("[pl][profile]")) {
    events_.phases.push_back(op_of(event, event.name));
  } else if (event.name == "aten::ones_like" && !event.shapes.empty() && event.shapes[0] == 0) {
    events_.seeds.push_back(op_of(event, event.name));
  } else if (event.name.starts_with(kEvaluate) || event.category == "user_annotation" ||
             event.sequence < 0) {
    return;
  } else if (event.forward_thread > 0) {
    events_.nodes.push_back(op_of(event, event.name));
  } else {
    events_.forward.push_back(op_of(event, event.name));
  }
}

TraceOp TraceCollector::op_of(const TraceEvent& event, std::string_view name) {
  const Nanoseconds start = nanoseconds(event.start_us);
  TraceOp op{start,
             start + 1e3 * event.duration_us,
             event.thread,
             event.sequence,
             index_of(name),
             index_of(event.type),
             events_.shapes.size(),
             index_of(event.process),
             static_cast<std::uint32_t>(event.forward_thread)};
  events_.shapes.push_back(event.shape_count);
  events_.shapes.append_range(event.shapes);
  return op;
}

// Microseconds since 1970 are too large for a double of nanoseconds.
Nanoseconds TraceCollector::nanoseconds(double start_us) {
  if (!origin_us_) origin_us_ = start_us;
  return 1e3 * (start_us - *origin_us_);
}

std::uint32_t TraceCollector::index_of(std::string_view name) {
  const auto [entry, is_new] =
      indices_.try_emplace(std::string(name), static_cast<std::uint32_t>(indices_.size()));
  if (is_new) events_.names.emplace_back(name);
  return entry->second;
}

}  // namespace mergewise::detail
