// SPDX-License-Identifier: Apache-2.0
// Gives every job with a ratio the config's `min_latency`. The latency decides how many buckets
// pay, so the jobs of one score must share it, also those whose link is slow enough for their
// ratio.
#pragma once

#include "bench/plan/comm_ratio.hpp"

#include <optional>

namespace mergewise {

/// A link that has at least the rule's latency, and still its own rate.
struct MinLatencyLink {
  RatioTerms terms;                    ///< with the wait
  std::optional<SlowedLink> slowed{};  ///< nothing if the link needs no wait, or sends nothing
};

/// `ranks_per_host` is as in slow_down(). Throws what ratio_terms() throws.
[[nodiscard]] MinLatencyLink with_min_latency(const RatioFit& asked, Profile profile,
                                              const RatioRule& rule, int ranks_per_host = 1);

/// Returns whether the job's link got another rate, and not just a longer latency.
[[nodiscard]] inline bool changes_link_rate(const RatioFit& fit) {
  return fit.slowed && fit.slowed->waits.ns_per_byte != 0;
}

/// How a run brings real layers to their ratio.
struct RealLayers {
  BatchRule batch_rule = BatchRule::kSearched;
  bool link_follows_batch = false;
};

/// Returns the link that gives the ratio for a backward pass that must not change. If the link is
/// too slow for that, the job keeps it and misses its ratio, or is skipped at twice that ratio.
[[nodiscard]] RatioFit fit_link_to_batch(RatioFit fit, const Profile& profile,
                                         Nanoseconds backward_ns, const RatioRule& rule,
                                         RealLayers layers, int ranks_per_host = 1);

/// Returns the fit that a run is expected to find, where the profile's times stand in for its
/// layers. A `time_scale` then stands for another batch.
[[nodiscard]] RatioFit predicted_fit(const RatioFit& asked, const Profile& profile, RatioRule rule,
                                     RealLayers layers);

}  // namespace mergewise
