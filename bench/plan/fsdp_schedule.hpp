// SPDX-License-Identifier: Apache-2.0
// Predicts a step of PyTorch's fully_shard (FSDP2) in eager mode. It follows the waits between
// FSDP's streams, and assumes that the host runs ahead of the GPU.
#pragma once

#include "bench/plan/merge_plan.hpp"
#include "bench/plan/messages.hpp"
#include "bench/plan/time_model.hpp"
#include "bench/plan/timeline.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace mergewise {

/// One rank's calls of a collective in a step.
struct Traffic {
  std::int64_t calls = 0;
  double bytes = 0;  ///< The sum of each call's larger buffer, before any compression.
};

struct FsdpStep {
  Timeline timeline;
  std::map<Collective, Traffic> traffic;
};

/// Throws UnsupportedError unless the model has all costs that the job needs, and suits its units.
void require_costs(const TimeModel& model, const Sharding& sharding);

/// The units of a Sharding with `unit_bytes`.
struct JoinedLayers {
  std::vector<std::size_t> ends;     ///< of the units, in ready order
  std::optional<Bytes> next_size{};  ///< the smallest larger size that gives other units
};
/// Fills the units in forward order, each up to `size` bytes or with one larger layer.
[[nodiscard]] JoinedLayers join_layers(const TimeModel& model, Bytes size);

/// `plan` must have a Sharding, and must have passed check(). The root unit's spans have the
/// indices of its last bucket in ready order. Without spans, the time is linear in the number of
/// tensors, whatever the number of micro-batches is. Throws like require_costs().
[[nodiscard]] FsdpStep predict_fsdp(const TimeModel& model, const MergePlan& plan, bool with_spans);

/// A collective that a step of FSDP2 runs for one unit, in one of the two passes.
struct UnitCollective {
  Message message;
  bool is_root = false;
  Nanoseconds duration = 0;  ///< Of one call.
};

/// Returns what the plan really sends, in the order of the first calls. It takes and throws the
/// same as predict_fsdp().
[[nodiscard]] std::vector<UnitCollective> fsdp_collectives(const TimeModel& model,
                                                           const MergePlan& plan);

/// Ends a step of any plan with the optimizer's update.
inline void append_update(Timeline& timeline, Nanoseconds duration, bool with_span) {
  const Nanoseconds begin = timeline.iteration_ns;
  timeline.iteration_ns += duration;
  timeline.compute_ns += duration;
  if (with_span && duration > 0)
    timeline.spans.push_back({Lane::kCompute, Activity::kUpdate, 0, begin, timeline.iteration_ns});
}

}  // namespace mergewise
