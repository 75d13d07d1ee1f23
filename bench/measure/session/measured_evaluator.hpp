// SPDX-License-Identifier: Apache-2.0
// Lets a searching strategy evaluate candidate plans in `mergewise run` by replaying and timing
// them.
#pragma once

#include "bench/runtime/timing/search_evaluator.hpp"
#include "bench/strategies/strategy.hpp"

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

namespace mergewise {

/// All ranks must make the same calls. They get the same times, and so make the same decisions. A
/// plan that could not be measured gets an infinite time.
class MeasuredEvaluator final : public PlanEvaluator {
 public:
  MeasuredEvaluator(PairedEvaluator& paired, std::string strategy, Collective collective)
      : paired_(paired), strategy_(std::move(strategy)), collective_(collective) {}
  [[nodiscard]] Nanoseconds iteration(const std::vector<std::size_t>& ends) override;
  [[nodiscard]] double noise() const override;

 private:
  PairedEvaluator& paired_;
  std::string strategy_;
  Collective collective_;
};

}  // namespace mergewise
