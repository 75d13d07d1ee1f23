// SPDX-License-Identifier: Apache-2.0
// Predicts what other buckets or compressed gradients would gain in a traced DDP run. It fits a
// linear cost model to the transfers in the trace.
#pragma once

#include "bench/analysis/advice/choice.hpp"
#include "bench/analysis/torch_trace/diagnosis/trace_metrics.hpp"
#include "bench/cost/profile.hpp"

#include <optional>
#include <string>
#include <vector>

namespace mergewise {

struct TransferFit {
  LinearCost line;
  /// Set if the bucket sizes are too similar to reveal the latency. `line` then has no latency, and
  /// this fit has the largest possible one, which is the duration of the shortest transfer.
  std::optional<LinearCost> with_max_latency;
  /// The typical relative difference between a step's transfers and `line`.
  double scatter = 0;
};

/// What a compressor would gain with the traced buckets. It counts no time for encoding.
struct CompressionGain {
  std::string compressor;
  Nanoseconds gain = 0;
};

struct TracePrediction {
  /// Compute stands still for the buckets in most steps, so none of them overlaps it.
  bool blocking = false;
  /// Empty if the bucket sizes are unknown, or if the durations do not grow with them.
  std::optional<TransferFit> fit;
  /// The reference rank's tensors, with the fitted cost if there is one. Empty unless their sizes
  /// add up to the bucket sizes.
  std::optional<Profile> profile;
  /// DDP's bucket size limits for better buckets, in bytes. Empty unless they gain kMinGain of the
  /// step even if all transfers are slower than the fit by its scatter.
  std::vector<Bytes> caps;
  Candidate setting;             ///< the shortest way to give DDP the buckets of `caps`
  std::size_t bucket_count = 0;  ///< of the better buckets, also outside DDP; 0 if there are none
  /// The gain of `caps`, or else of the best buckets. Empty if other buckets cannot be evaluated.
  std::optional<Nanoseconds> gain;
  std::optional<Nanoseconds> bf16_bound;
  /// Empty unless the buckets are fp32, and the strongest compressor gains kMinGain of the step.
  std::vector<CompressionGain> compression;
};

/// The run must use DDP.
[[nodiscard]] TracePrediction predict_for_trace(const TracedRun& run, const RunMetrics& metrics);

}  // namespace mergewise
