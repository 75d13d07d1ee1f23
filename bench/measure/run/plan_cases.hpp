// SPDX-License-Identifier: Apache-2.0
// Plans the cases of a set. Runs, dry runs and the records of unmeasured cases all do that here.
#pragma once

#include "bench/loaders/planning.hpp"
#include "bench/measure/run/set_costs.hpp"
#include "bench/plan/speed_response.hpp"
#include "bench/strategies/strategy.hpp"

#include <cstdint>
#include <functional>

namespace mergewise {

/// The NCCL settings of a case in a sweep, if they differ from the config's own.
struct SweptCase {
  std::size_t setting = 0;  ///< its index in `nccl_sweep`
  std::string changes;
  std::string communicator{};  ///< this and the next are as in CaseRecord
  std::string not_used{};
};

struct PlannedStrategy {
  std::string strategy;
  PlannedCase planned{};
  std::optional<Options> named_options{};  ///< see CaseRecord
  bool within_optimal = true;
  std::uint64_t hash = 0;
  std::optional<Options> given_options{};   ///< nothing unless a built-in strategy planned it
  std::vector<Probe> probes{};              ///< the candidate plans that a search timed
  bool cut_short = false;                   ///< The budget ended the search early.
  std::optional<CompressionError> error{};  ///< Only rank 0 computes this and the next.
  std::optional<OtherPlan> other_plan{};
  std::optional<SweptCase> swept{};
  CommunicationStream stream = CommunicationStream::kCommon;
  bool was_verified = false;                 ///< in an earlier set
  std::vector<SpeedPoint> steps_by_speed{};  ///< on rank 0, if its samples are to be corrected

  [[nodiscard]] CaseChoice choice() const {
    return {.strategy = strategy,
            .options = planned.options,
            .named_options = named_options,
            .sweep = swept ? swept->changes : "",
            .stream = stream};
  }
};

struct SkippedStrategy {
  PlannedStrategy strategy;
  std::string reason;
  bool failed = false;
};

struct PlannedSet {
  CaseSet asked;
  SetCosts costs;
  std::vector<PlannedStrategy> strategies{};  ///< those that are measured
  std::vector<SkippedStrategy> left_out{};

  /// Returns the index of the first strategy that has the plan and the stream of strategy `i`.
  [[nodiscard]] std::size_t first_with_plan_of(std::size_t i) const {
    const MergePlan& plan = strategies[i].planned.plan;
    for (std::size_t first = 0;; ++first) {
      const MergePlan& other = strategies[first].planned.plan;
      if (strategies[first].stream == strategies[i].stream && other.groups == plan.groups &&
          other.chunking == plan.chunking &&
          gathered_dtype(other, costs.profile.grad_dtype) ==
              gathered_dtype(plan, costs.profile.grad_dtype))
        return first;
    }
  }
  /// Names each measured strategy, with the options that tell it from the others.
  [[nodiscard]] std::vector<std::string> labels() const;
};

/// The ways to get a plan that need more than the performance model.
struct Planners {
  /// Returns the plan of a strategy that times its candidates, and fills in `probes` and
  /// `cut_short`. If this is empty, such a strategy asks the model.
  std::function<MergePlan(const Strategy&, const TimeModel&, PlannedStrategy&)> search{};
  std::function<ReadyPlan(const StrategyCommand&, const Profile&)> command{};
  /// Returns why a plan with these collectives cannot run, or "". If this is empty, all can.
  std::function<std::string(const std::vector<Collective>&)> refusal{};
};

/// Plans the set's strategies, and adds the plans of a repeated result and of commands. It leaves
/// out the strategies that cannot send the compressor's messages or need a refused collective, and
/// all of a job whose ratio is out of reach.
[[nodiscard]] PlannedSet plan_cases(const CaseSet& set, SetCosts costs,
                                    const Planners& planners = {});

/// Hashes the plan, the tensor sizes and the compressor, which ranks compare before they replay it.
[[nodiscard]] std::uint64_t hash_of(const CaseSet& set, const MergePlan& plan);

}  // namespace mergewise
