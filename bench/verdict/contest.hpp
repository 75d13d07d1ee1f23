// SPDX-License-Identifier: Apache-2.0
// Finds what some strategies gain on a rival in each of several jobs.
#pragma once

#include "bench/verdict/step_evidence.hpp"

#include <span>
#include <vector>

namespace mergewise {

/// Cases of one job, each of which has a step or is machine-bound. There is at least one contender.
struct Match {
  std::size_t rival = 0;
  CaseList contenders{};
};

/// The shares are fractions of the rival's step.
struct MatchOutcome {
  enum class Kind {
    kGain,  ///< `most` is the best gain, and `least` the smallest of those that tie with it.
    kLoss,  ///< Even the best contender loses `most`.
    kNone,  ///< Nothing is proven. The intervals allow a gain of `most`.
    kMachineBound,
    kTooFewSamples,
  };
  std::size_t rival = 0;
  Kind kind = Kind::kNone;
  double least = 0;
  double most = 0;
};

/// Returns the pairs with different plans, each of which is a chance of a false gain.
[[nodiscard]] std::size_t count_comparisons(const StepEvidence& evidence,
                                            std::span<const Match> matches);

/// Returns an outcome for each match. A gain or a loss must hold with an interval that is widened
/// for so many comparisons, so that noise rarely proves any of them.
[[nodiscard]] std::vector<MatchOutcome> outcomes_of(const StepEvidence& evidence,
                                                    const StrategyVerdict& verdict,
                                                    std::span<const Match> matches,
                                                    std::size_t comparisons);

}  // namespace mergewise
