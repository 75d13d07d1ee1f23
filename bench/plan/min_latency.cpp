// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/min_latency.hpp"

#include "bench/cost/slowed_costs.hpp"

#include <fmt/format.h>

#include <cmath>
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

RatioFit fit_link_to_batch(RatioFit fit, const Profile& profile, Nanoseconds backward_ns,
                           const RatioRule& rule, RealLayers layers, int ranks_per_host) {
  const auto [terms, latency_only] = with_min_latency(fit, profile, rule, ranks_per_host);
  if (terms.all_reduce_ns <= 0) return fit_layer_times(std::move(fit), terms);
  const double reached = terms.all_reduce_ns / backward_ns;
  if (layers.link_follows_batch) {
    fit.slowed = fit_link_rate(fit, profile, backward_ns, rule);
  } else if (reached < fit.requested) {
    fit.slowed = slow_link(fit, profile, backward_ns, rule, ranks_per_host);
  }
  if (fit.slowed) return fit;
  if (reached < 2 * fit.requested) {
    fit.slowed = latency_only;
  } else {
    fit.skipped = fmt::format(
        "comm_ratio {} is out of reach, because this link gives the batch that was asked for a "
        "ratio of {:.3g}: raise the batch, or leave it out",
        fit.requested, reached);
    fit.reachable = std::ceil(1.5 * reached);
  }
  return fit;
}

RatioFit predicted_fit(const RatioFit& asked, const Profile& profile, RatioRule rule,
                       RealLayers layers) {
  const Nanoseconds backward = ratio_terms(profile).backward_ns;
  if (layers.batch_rule == BatchRule::kFixed)
    return fit_link_to_batch(asked, profile, backward, rule, layers);
  if (rule.keeps(layers.batch_rule)) rule.min_backward_ns = backward;
  RatioFit fit = fit_simulated_layers(asked, profile, rule);
  if (!layers.link_follows_batch || changes_link_rate(fit)) return fit;
  if (const auto rate = fit_link_rate(asked, profile, rule.min_backward_ns, rule)) {
    fit = asked;
    fit.slowed = rate;
    fit.time_scale = rule.min_backward_ns / backward;
  }
  return fit;
}

}  // namespace mergewise
