// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/comm_ratio.hpp"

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

}  // namespace

std::optional<double> RatioTerms::ratio() const {
  if (all_reduce_ns <= 0 || backward_ns <= 0) return std::nullopt;
  return all_reduce_ns / backward_ns;
}

RatioTerms ratio_terms(Profile profile) {
  set_compressor(profile, "none", {});
  const TimeModel model(profile);
  const std::size_t count = model.tensor_count();
  return {model.transfer(0, count), model.ready(count - 1),
          kLeastTensorNs * static_cast<double>(count)};
}

RatioFit fit_layer_times(double requested, const RatioTerms& terms) {
  RatioFit fit{.requested = requested, .skipped = why_too_fast(requested, terms, 0)};
  if (fit.skipped.empty()) fit.time_scale = terms.all_reduce_ns / requested / terms.backward_ns;
  if (!fit.skipped.empty()) fit.reachable = safe_ratio(terms);
  return fit;
}

RatioFit fit_of_batch(double requested, const RatioTerms& terms, std::int64_t batch) {
  RatioFit fit{.requested = requested,
               .by_batch = true,
               .skipped = why_too_fast(requested, terms, terms.backward_ns)};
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
