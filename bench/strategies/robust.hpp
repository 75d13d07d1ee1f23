// SPDX-License-Identifier: Apache-2.0
// The strategy `robust` gives up at most 1 % of the predicted optimum, for a plan that loses little
// if the costs are higher than calibrated.
#pragma once

#include "bench/strategies/strategy.hpp"

namespace mergewise {

/// Considers a slower link, a higher cost for each bucket, both, and a faster link. In each of
/// these scenarios, a plan's regret is how much longer it takes than the scenario's own optimum. A
/// local search lowers the squared regrets. The bound of 1 % is exact, but that search is a
/// heuristic. Where `optimal` reaches its limit, the bound refers to the best plan of a narrower
/// search, and the plan has `search_limited`.
class Robust final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "robust"; }
  [[nodiscard]] std::string do_summary() const override {
    return "within 1 % of the optimum, and loses little if collectives are slower than expected";
  }
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
