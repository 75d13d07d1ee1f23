// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/comm_ratio.hpp"

#include "bench/cost/slowed_costs.hpp"
#include "bench/plan/link_rate.hpp"
#include "bench/plan/min_latency.hpp"
#include "bench/plan/time_model.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

constexpr Nanoseconds kLeastTensorNs = 20e3;

std::string out_of_reach(double requested, const std::string& why) {
  return fmt::format("comm_ratio {} is out of reach, because {}", requested, why);
}

double round_down(double value, int digits) {
  const double unit = std::pow(10, std::floor(std::log10(value)) + 1 - digits);
  return std::floor(value / unit) * unit;
}

// The next calibration of the same network may be faster, so a proposal leaves a margin.
double safe_ratio(const RatioTerms& terms) {
  if (!terms.ratio()) return 0;
  return round_down(0.7 * terms.all_reduce_ns / terms.shortest_backward_ns, 1);
}

// The message rounds the largest reachable ratio down, so that a config may ask for it.
std::string why_too_fast(double requested, const RatioTerms& terms, Nanoseconds backward_ns) {
  if (terms.all_reduce_ns <= 0)
    return out_of_reach(requested, "this job has no all-reduce that takes time");
  if (terms.backward_ns <= 0) return out_of_reach(requested, "the backward pass takes no time");
  if (terms.all_reduce_ns / requested >= terms.shortest_backward_ns * (1 - 1e-9)) return "";
  const double highest = terms.all_reduce_ns / std::max(backward_ns, terms.shortest_backward_ns);
  return out_of_reach(
      requested,
      fmt::format("it leaves under {} us for each tensor: this network allows at most {:.2g}",
                  kLeastTensorNs / 1e3, round_down(highest, 2)));
}

struct LinkTraffic {
  double collectives;
  double sent_bytes;
};

// A message may take several collectives, and a ring sends a multiple of its bytes.
LinkTraffic traffic_of(const RatioFit& asked, const Profile& profile, int ranks_per_host) {
  const auto time_with = [&](const LinkWaits& waits) {
    Profile slower = profile;
    slow_down(slower, waits, ranks_per_host);
    return ratio_terms(slower, asked.of_compressed()).all_reduce_ns;
  };
  const Nanoseconds before = ratio_terms(profile, asked.of_compressed()).all_reduce_ns;
  return {std::round(time_with({1, 0}) - before), time_with({0, 1}) - before};
}

}  // namespace

std::optional<double> RatioTerms::ratio() const {
  if (all_reduce_ns <= 0 || backward_ns <= 0) return std::nullopt;
  return all_reduce_ns / backward_ns;
}

RatioTerms ratio_terms(Profile profile, bool of_compressed) {
  if (!of_compressed) set_compressor(profile, "none", {});
  // A single bucket is sent after the last layer.
  const Nanoseconds queueing_ns = std::exchange(profile.queueing_ns, 0);
  const TimeModel model = TimeModel(profile).when_idle();
  const std::size_t count = model.tensor_count();
  const auto& cost =
      model.collective() == Collective::kAllGather ? profile.all_gather : profile.all_reduce;
  RatioTerms terms{.all_reduce_ns = model.transfer(0, count),
                   .backward_ns = model.ready(count - 1),
                   .shortest_backward_ns = kLeastTensorNs * static_cast<double>(count)};
  if (cost) {
    terms.latency_ns =
        (profile.has_idle_costs ? cost->idle() : cost->planning())(1) + profile.bucket_latency_ns;
    terms.overlapped_latency_ns = cost->planning()(1) + profile.bucket_latency_ns + queueing_ns;
  }
  const Bytes measured = profile.all_reduce_measured_bytes;
  terms.is_extrapolated = model.wire().dense() && measured > 0 && measured < model.bytes(0, count);
  return terms;
}

bool needs_slower_link(const RatioFit& asked, const RatioTerms& terms, const RatioRule& rule) {
  return rule.min_backward_ns > 0 && terms.ratio() &&
         terms.all_reduce_ns / asked.requested <
             std::max(rule.min_backward_ns, terms.shortest_backward_ns);
}

std::optional<double> counted_gbps(const RatioFit& fit, const Profile& profile,
                                   int ranks_per_host) {
  const RatioTerms terms = ratio_terms(profile, fit.of_compressed());
  const auto [collectives, sent_bytes] = traffic_of(fit, profile, ranks_per_host);
  const Nanoseconds sending = terms.all_reduce_ns - collectives * terms.latency_ns;
  if (sent_bytes <= 0 || sending <= 0) return std::nullopt;
  return 8 * sent_bytes / sending;
}

std::optional<SlowedLink> slow_link(const RatioFit& asked, const Profile& profile,
                                    Nanoseconds backward_ns, const RatioRule& rule,
                                    int ranks_per_host) {
  const RatioTerms terms = ratio_terms(profile, asked.of_compressed());
  const Nanoseconds missing = asked.requested * backward_ns - terms.all_reduce_ns;
  const auto [collectives, sent_bytes] = traffic_of(asked, profile, ranks_per_host);
  if (missing <= 0 || collectives <= 0 || sent_bytes <= 0) return std::nullopt;
  LinkWaits waits;
  waits.latency_ns = std::clamp(rule.min_latency_ns - terms.latency_ns, 0.0, missing / collectives);
  waits.ns_per_byte = std::max(missing - collectives * waits.latency_ns, 0.0) / sent_bytes;
  return SlowedLink{waits, 1 + missing / terms.all_reduce_ns};
}

std::optional<SlowedLink> fit_link_rate(const RatioFit& asked, const Profile& profile,
                                        Nanoseconds backward_ns, const RatioRule& rule) {
  const RatioTerms terms = ratio_terms(profile, asked.of_compressed());
  const Nanoseconds wanted = asked.requested * backward_ns;
  const auto [collectives, sent_bytes] = traffic_of(asked, profile, 1);
  const Nanoseconds latency = std::max(rule.min_latency_ns, terms.latency_ns);
  if (sent_bytes <= 0 || wanted <= collectives * latency) return std::nullopt;
  LinkWaits waits;
  waits.latency_ns = latency - terms.latency_ns;
  waits.ns_per_byte = (wanted - terms.all_reduce_ns - collectives * waits.latency_ns) / sent_bytes;
  return SlowedLink{waits, wanted / terms.all_reduce_ns};
}

RatioFit fit_layer_times(RatioFit fit, const RatioTerms& terms) {
  fit.skipped = why_too_fast(fit.requested, terms, 0);
  if (fit.skipped.empty()) fit.time_scale = terms.all_reduce_ns / fit.requested / terms.backward_ns;
  if (!fit.skipped.empty()) fit.reachable = safe_ratio(terms);
  return fit;
}

RatioFit fit_simulated_layers(RatioFit fit, const Profile& profile, const RatioRule& rule,
                              int ranks_per_host) {
  const auto [terms, latency_only] = with_min_latency(fit, profile, rule, ranks_per_host);
  const Nanoseconds backward = std::max(rule.min_backward_ns, terms.shortest_backward_ns);
  if (needs_slower_link(fit, terms, rule))
    fit.slowed = slow_link(fit, profile, backward, rule, ranks_per_host);
  if (!fit.slowed) {
    fit = fit_layer_times(std::move(fit), terms);
    if (fit.skipped.empty()) fit.slowed = latency_only;
    return fit;
  }
  fit.time_scale = backward / terms.backward_ns;
  return fit;
}

RatioFit fit_of_batch(RatioFit fit, const RatioTerms& terms, std::int64_t batch) {
  const double requested = fit.requested;
  fit.skipped = why_too_fast(requested, terms, terms.backward_ns);
  const double reached = terms.ratio().value_or(0);
  if (fit.skipped.empty() && std::max(reached / requested, requested / reached) >= 2) {
    fit.skipped = out_of_reach(
        requested, fmt::format("the nearest batch that fits, {}, gives {:.3g}", batch, reached));
  }
  if (!fit.skipped.empty() && reached > 0)
    fit.reachable = std::min(round_down(reached, 2), safe_ratio(terms));
  return fit;
}

void scale_layer_times(Profile& profile, double factor) {
  profile.forward_ns *= factor;
  for (ProfileTensor& tensor : profile.tensors) {
    tensor.backward_ns *= factor;
    if (tensor.forward_ns) *tensor.forward_ns *= factor;
  }
}

}  // namespace mergewise
