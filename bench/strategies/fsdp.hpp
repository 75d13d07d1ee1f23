// SPDX-License-Identifier: Apache-2.0
// The strategy `fsdp` reproduces PyTorch's fully_shard, with one bucket for each block of the
// model, or for neighbouring layers up to a size.
#pragma once

#include "bench/strategies/strategy.hpp"

#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// Returns the option `shard_ranks`, or nothing if all ranks shard the model. Throws InputError for
/// invalid options.
[[nodiscard]] std::optional<int> shard_ranks_of(const Options& given);

/// Returns the options in which the one schedule that a replay can follow differs from FSDP2's.
[[nodiscard]] Options fsdp_replay_options();

/// Returns the plan of this job. Throws UnsupportedError if the model lacks one of its costs.
[[nodiscard]] MergePlan fsdp_plan(const TimeModel& model, const Sharding& sharding);

/// Follows Zhao et al., VLDB 2023 (arXiv 2304.11277). Only replicas can compress. A replay has no
/// parameters to gather in its backward pass, so it follows only a Sharding that never_stalls().
/// Planning takes linear time for each size that is tried.
class Fsdp final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "fsdp"; }
  [[nodiscard]] std::string do_summary() const override {
    return "PyTorch FSDP: a bucket for each block, whose parameters are gathered before each pass";
  }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] bool do_replayable() const override { return false; }
  [[nodiscard]] std::string do_replay_obstacle(const Options& given,
                                               const TimeModel* model) const override;
  [[nodiscard]] Options do_recorded(const Options& given) const override;
  [[nodiscard]] bool do_within_optimal() const override { return false; }
  // With replicas, the costs are those of a mesh, which fsdp_plan() asks for.
  [[nodiscard]] bool do_sends_halves(const Options& given) const override {
    return !shard_ranks_of(given);
  }
  [[nodiscard]] std::vector<Collective> do_collectives(const TimeModel& /*model*/) const override {
    return {};
  }
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
