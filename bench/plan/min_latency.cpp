// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/min_latency.hpp"

#include "bench/cost/slowed_costs.hpp"

#include <utility>

namespace mergewise {

MinLatencyLink with_min_latency(const RatioFit& asked, Profile profile, const RatioRule& rule,
                                int ranks_per_host) {
  // The calibration of a link that has exactly this latency may come out slightly below it.
  constexpr double kReached = 0.95;
  const RatioTerms own = ratio_terms(profile, asked.of_compressed());
  const bool sends = own.all_reduce_ns > 0 && profile.ranks.value_or(1) > 1;
  if (!sends || own.latency_ns >= kReached * rule.min_latency_ns) return {.terms = own};
  const LinkWaits waits{.latency_ns = rule.min_latency_ns - own.latency_ns};
  slow_down(profile, waits, ranks_per_host);
  const RatioTerms raised = ratio_terms(std::move(profile), asked.of_compressed());
  return {.terms = raised,
          .slowed = SlowedLink{.waits = waits, .factor = raised.all_reduce_ns / own.all_reduce_ns}};
}

RatioFit predicted_fit(const RatioFit& asked, const Profile& profile, RatioRule rule,
                       RealLayers layers) {
  if (layers.keeps_batch && rule.min_backward_ns > 0)
    rule.min_backward_ns = ratio_terms(profile).backward_ns;
  RatioFit fit = fit_simulated_layers(asked, profile, rule);
  if (!layers.link_follows_batch || changes_link_rate(fit)) return fit;
  if (const auto rate = fit_link_rate(asked, profile, rule.min_backward_ns, rule)) {
    fit = asked;
    fit.slowed = rate;
    fit.time_scale = rule.min_backward_ns / ratio_terms(profile).backward_ns;
  }
  return fit;
}

}  // namespace mergewise
