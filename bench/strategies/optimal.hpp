// SPDX-License-Identifier: Apache-2.0
// The strategy `optimal` finds the plan with the shortest predicted iteration among all plans of
// contiguous buckets that are sent as soon as they are ready.
#pragma once

#include "bench/cost/cost_model.hpp"
#include "bench/strategies/strategy.hpp"

#include <cstddef>
#include <string>
#include <vector>

namespace mergewise {

/// Uses dynamic programming over the prefixes of the L tensors (docs/performance-model.md). If only
/// transfers cost time, a prefix's state is the earliest end of its communication. That takes O(L)
/// memory, and O(L) time for a linear cost of uncompressed gradients or O(L^2) for any other.
/// If packing, compression, decompression or updates cost time too, the state is a Pareto front.
/// That takes O(L^2) time on real models, but exponential time at worst. It throws UnsupportedError
/// if it reaches its limit of steps. If the model has_idle_costs(), the plan is the best that a
/// local search finds from two exact solutions, and is not proven optimal.
class Optimal final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "optimal"; }
  [[nodiscard]] std::string do_summary() const override {
    return "the exact optimum of the performance model";
  }
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

namespace detail {
/// These three functions return the bucket boundaries of an optimal plan. The first two require
/// model.only_transfers(). The first also requires `line` to be model.dense_line().
[[nodiscard]] std::vector<std::size_t> optimal_ends_linear(const TimeModel& model,
                                                           const LinearCost& line);
[[nodiscard]] std::vector<std::size_t> optimal_ends_any_cost(const TimeModel& model);
/// Handles any costs. A model with more than three times `sample_size` (> 0) tensors is first
/// planned on samples of its boundaries. That affects the planning time, but not the plan's
/// iteration time.
[[nodiscard]] std::vector<std::size_t> optimal_ends_general(const TimeModel& model,
                                                            std::size_t sample_size = 256);
/// Runs only the first rounds of that search, which take O(L^2) time for L tensors. The plan is
/// usually optimal, but that is not proven.
[[nodiscard]] std::vector<std::size_t> nearly_optimal_ends(const TimeModel& model);
}  // namespace detail

}  // namespace mergewise
