// SPDX-License-Identifier: Apache-2.0
// Defines a job's `comm_ratio`: the time of one all-reduce of all uncompressed gradients, divided
// by the backward pass of one micro-batch. A config may count the compressed message instead.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/core/link_waits.hpp"
#include "bench/cost/profile.hpp"

#include <optional>
#include <string>

namespace mergewise {

struct RatioTerms {
  Nanoseconds all_reduce_ns = 0;  ///< 0 if nothing is sent, or if its cost is unknown
  Nanoseconds backward_ns = 0;
  /// A shorter backward pass would be paced by the host, and not by the layer times.
  Nanoseconds shortest_backward_ns = 0;
  Nanoseconds latency_ns = 0;             ///< of the collective that sends the counted message
  Nanoseconds overlapped_latency_ns = 0;  ///< the same while layers run
  bool is_extrapolated = false;           ///< Only smaller all-reduces were measured.

  /// Returns nothing unless both times are positive.
  [[nodiscard]] std::optional<double> ratio() const;
};

/// It ignores the profile's compressor, unless `of_compressed`. Throws what TimeModel's
/// constructor throws.
[[nodiscard]] RatioTerms ratio_terms(Profile profile, bool of_compressed = false);

/// An emulated link that follows the batch may also be sped up. Its wait for each byte is then
/// negative, and its factor may be below 1.
struct SlowedLink {
  LinkWaits waits;
  double factor = 1;  ///< by which the counted message takes longer
};

/// How a job was brought to the ratio that its config asks for.
struct RatioFit {
  double requested = 0;
  bool by_batch = false;     ///< Real GEMMs get another batch, and simulated layers other times.
  double time_scale = 1;     ///< the factor of the simulated layer times
  std::string skipped{};     ///< why the job is not measured, or ""
  double reachable = 0;      ///< a ratio that a skipped job can have, or 0; results do not store it
  std::string compressor{};  ///< the label of the one whose message counts, or "" if none does
  std::optional<SlowedLink> slowed{};

  [[nodiscard]] bool of_compressed() const { return !compressor.empty(); }
  /// Returns whether the job has a link or layer times that no training has.
  [[nodiscard]] bool is_artificial() const { return slowed || time_scale != 1; }
};

[[nodiscard]] inline std::optional<double> requested_ratio(const std::optional<RatioFit>& fit) {
  return fit ? std::optional(fit->requested) : std::nullopt;
}

[[nodiscard]] inline bool is_skipped(const std::optional<RatioFit>& fit) {
  return fit && !fit->skipped.empty();
}

[[nodiscard]] inline std::string counted_compressor(const std::optional<RatioFit>& fit) {
  return fit ? fit->compressor : "";
}

/// Returns whether the ratio would need a backward pass below the rule's minimum.
[[nodiscard]] bool needs_slower_link(const RatioFit& asked, const RatioTerms& terms,
                                     const RatioRule& rule);

/// Returns the waits that give the profile's link the asked ratio for this backward pass, or
/// nothing if it is slow enough. `ranks_per_host` is as in slow_down().
[[nodiscard]] std::optional<SlowedLink> slow_link(const RatioFit& asked, const Profile& profile,
                                                  Nanoseconds backward_ns, const RatioRule& rule,
                                                  int ranks_per_host = 1);

/// Does the same for an emulated link with linear costs, but also speeds it up. Returns nothing if
/// its latency alone is too long for the ratio.
[[nodiscard]] std::optional<SlowedLink> fit_link_rate(const RatioFit& asked, const Profile& profile,
                                                      Nanoseconds backward_ns,
                                                      const RatioRule& rule);

/// Returns the factor that gives simulated layers the asked ratio, or why it is out of reach.
[[nodiscard]] RatioFit fit_layer_times(RatioFit fit, const RatioTerms& terms);

/// Does the same, but slows the link where the rule says so.
[[nodiscard]] RatioFit fit_simulated_layers(RatioFit fit, const Profile& profile,
                                            const RatioRule& rule, int ranks_per_host = 1);

/// Judges the nearest batch, whose backward pass `terms` has.
[[nodiscard]] RatioFit fit_of_batch(RatioFit fit, const RatioTerms& terms, std::int64_t batch);

/// Multiplies the forward and backward times.
void scale_layer_times(Profile& profile, double factor);

}  // namespace mergewise
