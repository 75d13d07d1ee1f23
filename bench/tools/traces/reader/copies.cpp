// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/copies.hpp"

#include <algorithm>
#include <map>

namespace mergewise::detail {
namespace {

/// False where a kernel says that a backward pass all-reduces something else than fp32. With
/// several types, or with the integers that find_unused_parameters sends, the copies are not in
/// ready order. A 16-bit bucket can hold fp32 gradients that a hook has cast.
bool reduces_only_fp32(const TraceEvents& events) {
  for (const TraceWork& work : events.work) {
    const std::optional<Nanoseconds> launched = launch_of(events, work);
    if (work.reduced_type == 0 || events.names[work.reduced_type] == "Float" || !launched) continue;
    // Metrics are reduced outside the backward pass, which the copies end.
    const std::size_t gradients = begun_by(events.gradients, *launched);
    const std::size_t unpacks = begun_by(events.unpacks, *launched);
    if (gradients > 0 && (unpacks == 0 || events.unpacks[unpacks - 1].start <
                                              events.gradients[gradients - 1].start)) {
      return false;
    }
  }
  return true;
}

/// The bytes of the copies of each backward pass, by how many gradients had begun before them.
std::map<std::size_t, std::vector<double>> copies_by_pass(const TraceEvents& events) {
  std::map<std::int64_t, double> copied;
  for (const TraceWork& work : events.work) {
    if (work.bytes > 0) copied[work.correlation] = work.bytes;
  }
  std::map<std::size_t, std::vector<double>> passes;
  for (const TraceLaunch& launch : events.launches) {
    const std::size_t begun = begun_by(events.unpacks, launch.at);
    if (begun == 0 || !copied.contains(launch.correlation)) continue;
    const TraceOp& unpack = events.unpacks[begun - 1];
    if (unpack.thread != launch.thread || unpack.end < launch.at) continue;
    passes[begun_by(events.gradients, launch.at)].push_back(copied[launch.correlation]);
  }
  return passes;
}

}  // namespace

void take_sizes_from_copies(TraceEvents& events) {
  const auto has_shape = [&](const TraceOp& op) { return events.shapes[op.inputs] > 0; };
  if (std::ranges::any_of(events.gradients, has_shape)) return;
  if (!reduces_only_fp32(events)) return;
  std::size_t first = 0;
  for (const auto& [end, copies] : copies_by_pass(events)) {
    // Under no_sync() several passes accumulate the same gradients before they are copied once.
    const bool fit = end > first && (end - first) % copies.size() == 0;
    for (std::size_t i = first; fit && i < end; ++i) {
      const double bytes = std::min(copies[(i - first) % copies.size()], 1e18);
      events.gradients[i].inputs = events.shapes.size();
      events.shapes.insert(events.shapes.end(), {1, 1, static_cast<std::int64_t>(bytes / 4)});
    }
    events.sizes_from_copies = events.sizes_from_copies || fit;
    first = end;
  }
}

}  // namespace mergewise::detail
