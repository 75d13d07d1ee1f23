// SPDX-License-Identifier: Apache-2.0
// Predicts the timeline of plans whose communication overlaps with the next forward pass, such as
// those of DeAR, ByteScheduler and FSDP. Only bench/plan uses this header. L is the number of
// tensors.
#pragma once

#include "bench/plan/merge_plan.hpp"
#include "bench/plan/time_model.hpp"
#include "bench/plan/timeline.hpp"

#include <cstddef>
#include <functional>
#include <vector>

namespace mergewise {

/// Receives each span as (activity, bucket index, begin, end, duration). The spans of one stream
/// arrive in time order. The duration is exact, whereas end - begin has rounding errors.
using SpanSink = std::function<void(Activity, std::size_t, Nanoseconds, Nanoseconds, Nanoseconds)>;

/// Throws UnsupportedError unless the model can time all collectives of such a plan. Compressed
/// gradients need a plan with a fixed order, and a compressor of one round.
void require_costs_of_sends(const TimeModel& model, const MergePlan& plan);

/// Returns the time of one collective of a plan that has passed that check, without compression.
[[nodiscard]] Nanoseconds uncompressed_time(const TimeModel& model, const MergePlan& plan,
                                            const Group& group);

/// Returns the steady-state iteration time of such a plan, which must have passed check(). It is
/// the time from the start of one backward pass to the start of the next, or with gradient
/// accumulation between those of the last micro-batches. Spans count from the start of that period.
/// The caller adds the spans of micro-batches that send nothing. It takes O(L + chunks) time.
/// Throws like require_costs_of_sends(), and InputError for a bucket that waits for itself.
[[nodiscard]] Nanoseconds walk_next_forward(const TimeModel& model, const MergePlan& plan,
                                            const SpanSink& sink);

/// Returns the arrival time of each bucket of a chunked plan. `ready` has the buckets' ready times,
/// in ready order. It takes O(buckets + chunks) time. Throws InputError for more than ten million
/// chunks.
[[nodiscard]] std::vector<Nanoseconds> send_chunks(const TimeModel& model, const MergePlan& plan,
                                                   const std::vector<Nanoseconds>& ready,
                                                   const SpanSink& sink);

}  // namespace mergewise
