// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/stalled_steps.hpp"

#include "bench/result/trust.hpp"

#include <algorithm>
#include <functional>

namespace mergewise {
namespace {

// Both are multiples of a case's median step.
constexpr double kStalledStep = 1.5;
constexpr double kNotableMeanStep = 1.1;

std::optional<double> mean_against_median(const CaseRecord& record) {
  const std::vector<Nanoseconds>& steps = record.timed.samples_ns;
  if (!is_timed(record) || steps.empty()) return std::nullopt;
  const Nanoseconds total = std::ranges::fold_left(steps, 0.0, std::plus());
  return total / static_cast<double>(steps.size()) / record.timed.summary.value().median;
}

}  // namespace

std::optional<double> stalling_of(const StepEvidence& evidence, std::size_t index) {
  const double mean_step = evidence.mean_of({index}, mean_against_median).value_or(0);
  if (!(mean_step >= kNotableMeanStep)) return std::nullopt;
  std::ptrdiff_t stalls = 0;
  for (std::size_t launch = 0; launch < evidence.launches(); ++launch) {
    const CaseRecord& record = evidence.cases(launch)[index];
    const Nanoseconds limit = kStalledStep * record.timed.summary.value().median;
    stalls += std::ranges::count_if(record.timed.samples_ns,
                                    [limit](Nanoseconds step) { return step > limit; });
  }
  // Any machine has a single stall now and then.
  return stalls > 1 ? std::optional(mean_step - 1) : std::nullopt;
}

}  // namespace mergewise
