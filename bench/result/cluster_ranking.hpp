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
    kLossy,                ///< It rounds the job's gradients, as PyTorch's 16-bit hook does.
  };
  std::string label;
  Kind kind = Kind::kPlaced;
  std::optional<std::size_t> place{};  ///< Strategies that are too close to tell apart share it.
  PlanNeeds needs = PlanNeeds::kDdp;   ///< the most that any of its plans needs
  bool half_weights = false;
  bool is_hook = false;  ///< It is DDP's default with PyTorch's 16-bit hook.
  /// What it sends for each trained parameter, where DDP's two halves of an all-reduce send 8.
  /// It is known only for several ranks with fp32 gradients and no compressor.
  std::optional<int> bytes_per_parameter{};
  std::vector<std::size_t> cases{};   ///< one for each job; the hook has those of DDP's default
  std::vector<ChangePair> changes{};  ///< one for each job
  ChangePair score{};                 ///< their geometric mean
};

/// The rows of a table that can be compared with each other.
struct EntryGroup {
  std::string heading{};               ///< It may be empty.
  std::vector<std::size_t> entries{};  ///< indices into ClusterRanking::entries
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
  /// The entry with the best worse score among those that a setting of DDP gives, if there is one
  /// besides the default. A single cap is preferred to a list that gains little more.
  std::optional<std::size_t> best_for_ddp{};
  bool changes_ddp = false;  ///< That entry gains under both assumptions, and is therefore advised.
  /// The entry for which it pays to leave DDP under both assumptions, if there is one.
  std::optional<std::size_t> beyond_ddp{};
  /// The terminal and the page print these words.
  std::string title{};
  std::string baseline_name{};
  std::string assumed{};
  std::vector<EntryGroup> groups{};
  std::vector<std::string> conclusion{};
  std::vector<std::string> notes{};
};

}  // namespace mergewise
