// SPDX-License-Identifier: Apache-2.0
// Private to workloads: keeps what an import needs of a trace's events.
#pragma once

#include "bench/traces/torch_trace_events.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace mergewise::detail {

/// The parts of an event that are kept, as the file has them.
struct TraceEvent {
  std::string phase;
  std::string category;
  std::string name;
  std::string type;
  std::string process;
  std::int64_t thread = 0;
  double start_us = 0;
  double duration_us = 0;
  std::int64_t sequence = -1;
  std::int64_t forward_thread = 0;
  std::int64_t correlation = -1;
  std::int64_t stream = 0;
  std::int64_t device = 0;
  std::vector<std::int64_t> shapes;  // rank and sizes of each
  std::int64_t shape_count = 0;

  void clear() {
    phase.clear();
    category.clear();
    name.clear();
    type.clear();
    process.clear();
    shapes.clear();
    thread = forward_thread = stream = device = shape_count = 0;
    start_us = duration_us = 0;
    sequence = correlation = -1;
  }
};

/// Sorts finished events into the lists.
class TraceCollector {
 public:
  TraceCollector();
  void add(const TraceEvent& event);
  [[nodiscard]] TraceEvents finish();

 private:
  void add_operation(const TraceEvent& event);
  TraceOp op_of(const TraceEvent& event, std::string_view name);
  Nanoseconds nanoseconds(double start_us);
  std::uint32_t index_of(std::string_view name);

  TraceEvents events_;
  std::unordered_map<std::string, std::uint32_t> indices_;
  std::optional<double> origin_us_;
};

}  // namespace mergewise::detail
