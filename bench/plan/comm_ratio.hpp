// SPDX-License-Identifier: Apache-2.0
// Defines a job's `comm_ratio`: the time of one all-reduce of all uncompressed gradients, divided
// by the backward pass of one micro-batch.
#pragma once

#include "bench/cost/profile.hpp"

#include <optional>
#include <string>

namespace mergewise {

struct RatioTerms {
  Nanoseconds all_reduce_ns = 0;  ///< 0 if nothing is sent, or if its cost is unknown
  Nanoseconds backward_ns = 0;
  /// A shorter backward pass would be paced by the host, and not by the layer times.
  Nanoseconds shortest_backward_ns = 0;

  /// Returns nothing unless both times are positive.
  [[nodiscard]] std::optional<double> ratio() const;
};

/// It ignores the profile's compressor. Throws what TimeModel's constructor throws.
[[nodiscard]] RatioTerms ratio_terms(Profile profile);

/// How a job was brought to the ratio that its config asks for.
struct RatioFit {
  double requested = 0;
  bool by_batch = false;  ///< Real GEMMs get another batch, and simulated layers other times.
  double time_scale = 1;  ///< the factor of the simulated layer times
  std::string skipped{};  ///< why the job is not measured, or ""
  double reachable = 0;   ///< a ratio that a skipped job can have, or 0; results do not store it
};

[[nodiscard]] inline std::optional<double> requested_ratio(const std::optional<RatioFit>& fit) {
  return fit ? std::optional(fit->requested) : std::nullopt;
}

[[nodiscard]] inline bool is_skipped(const std::optional<RatioFit>& fit) {
  return fit && !fit->skipped.empty();
}

/// Returns the factor that gives simulated layers this ratio, or why it is out of reach.
[[nodiscard]] RatioFit fit_layer_times(double requested, const RatioTerms& terms);

/// Judges the nearest batch, whose backward pass `terms` has.
[[nodiscard]] RatioFit fit_of_batch(double requested, const RatioTerms& terms, std::int64_t batch);

/// Multiplies the forward and backward times.
void scale_layer_times(Profile& profile, double factor);

}  // namespace mergewise
