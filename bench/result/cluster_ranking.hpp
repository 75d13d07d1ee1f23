// SPDX-License-Identifier: Apache-2.0
// Defines the predicted ranking of a config's strategies on one cluster.
#pragma once

#include "bench/plan/merge_plan.hpp"

#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// A step's change against DDP's default, as a fraction, if hidden communication slows compute down
/// as the simulator assumes, and if it does not.
struct ChangePair {
  double with_slowdown = 0;
  double without_slowdown = 0;
};

struct ClusterEntry {
  enum class Kind {
    kPlaced,
    kNeedsMixedPrecision,  ///< It gathers 16-bit weights, but the layers compute in 32 bits.
    kLossy,                ///< It is DDP's default with PyTorch's 16-bit hook.
  };
  std::string label;
  Kind kind = Kind::kPlaced;
  std::optional<std::size_t> place{};  ///< Strategies that are too close to tell apart share it.
  PlanNeeds needs = PlanNeeds::kDdp;   ///< the most that any of its plans needs
  bool half_weights = false;
  std::vector<std::size_t> cases{};   ///< one for each job; the hook has those of DDP's default
  std::vector<ChangePair> changes{};  ///< one for each job
  ChangePair score{};                 ///< their geometric mean
};

/// It covers the jobs with one GPU, cluster, number of ranks, compressor and requested ratio.
struct ClusterRanking {
  enum class Outcome { kWinner, kLeadingGroup, kHardlyMatters, kUnranked };
  std::size_t first_case = 0;
  Outcome outcome = Outcome::kUnranked;
  std::vector<std::size_t> baselines{};  ///< DDP's default in each scored job
  /// The same in the jobs where it has no time, or exceeds the GPU's memory.
  std::vector<std::size_t> left_out_jobs{};
  /// One such case of each other strategy that has any in a scored job.
  std::vector<std::size_t> left_out_strategies{};
  std::vector<ClusterEntry> entries{};  ///< by place and score; those without a place come last
  /// The terminal and the page print these sentences.
  std::string title{};
  std::vector<std::string> conclusion{};
  std::vector<std::string> notes{};
};

}  // namespace mergewise
