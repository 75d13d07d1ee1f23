// SPDX-License-Identifier: Apache-2.0
// Predicts the timeline and the time of one training iteration under a bucketing plan. This is the
// only implementation of the performance model, which docs/performance-model.md describes. A
// "group" in these names is a bucket.
#pragma once

#include "bench/plan/merge_plan.hpp"
#include "bench/plan/time_model.hpp"

#include <cstddef>
#include <string>
#include <vector>

namespace mergewise {

/// A stream of the device. Work on one stream is sequential, and the streams overlap. Only
/// HSDP has kReplicas, for the all-reduces between its replicas.
enum class Lane { kCompute, kCommunication, kReplicas };

/// The kind of work in a span. kPack is packing and compression. kUnpack is decompression,
/// unpacking and the optimizer's update.
enum class Activity { kForward, kBackward, kPack, kTransfer, kUnpack, kUpdate };
/// Returns "forward", "backward", "pack", "transfer", "unpack" or "update", as a static string.
[[nodiscard]] const char* name_of(Activity activity);

/// An interval of work on one stream. Its times count from the start of the iteration.
struct Span {
  Lane lane;
  Activity activity;
  /// The bucket's index in MergePlan::groups. For kBackward, it is the bucket whose tensors this
  /// work completes. For kForward, it is the last bucket that this work waited for. It is 0 for a
  /// forward pass that waits for nothing, and for micro-batches that send nothing.
  std::size_t index;
  Nanoseconds begin;
  Nanoseconds end;
};

/// The prediction for one iteration: the forward pass, the backward pass and all communication. If
/// the plan overlaps with the next forward pass, the timeline is one steady-state period. It then
/// runs from the start of one backward pass to the start of the next, so the forward pass comes
/// last. Micro-batches that send nothing come first. A plan with a Sharding begins with its forward
/// pass.
struct Timeline {
  std::vector<Span> spans;       ///< In time order within each stream. Empty spans are omitted.
  Nanoseconds iteration_ns = 0;  ///< The end of the last activity.
  /// The total work on the compute stream: the passes of all micro-batches, kPack and kUnpack.
  Nanoseconds compute_ns = 0;
  Nanoseconds comm_busy_ns = 0;  ///< The total time of the collectives.
  Nanoseconds exposed_ns = 0;    ///< The communication time that overlaps with no compute.
  /// The time by which collectives lengthen the spans of compute. It is not part of compute_ns.
  Nanoseconds slowdown_ns = 0;
};

/// Predicts the timeline of a plan, which must be valid for the model's tensors according to
/// check(). The function has no side effects. Its time is linear in the number of tensors, chunks
/// and micro-batches.
/// Throws UnsupportedError if the profile lacks a collective's cost or the number of ranks that the
/// plan needs, or if the plan's collectives cannot carry the profile's compressed gradients. Throws
/// InputError if a bucket waits for itself or the plan has more than ten million chunks.
[[nodiscard]] Timeline predict(const TimeModel& model, const MergePlan& plan);
/// Returns exactly predict().iteration_ns, and throws the same errors. It records no spans, and
/// allocates nothing unless the plan overlaps with the next forward pass.
[[nodiscard]] Nanoseconds predict_iteration(const TimeModel& model, const MergePlan& plan);
/// Predicts the iteration time of buckets that end at these increasing tensor counts. Each is sent
/// by model.collective() as soon as it is ready. The last count must be model.tensor_count().
[[nodiscard]] Nanoseconds predict_iteration(const TimeModel& model,
                                            const std::vector<std::size_t>& ends);

/// Returns the time of the optimizer's update that ends a step of this plan.
[[nodiscard]] Nanoseconds update_time(const TimeModel& model, const MergePlan& plan);

}  // namespace mergewise
