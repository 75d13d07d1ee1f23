// SPDX-License-Identifier: Apache-2.0
// PyTorch's fully_shard as TorchTitan applies it: a group for each block of the model.
#pragma once

#include "bench/strategies/strategy.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Zhao et al., VLDB 2023 (arXiv 2304.11277). Dense gradients only. Simulated only, since a replay
/// has no parameters to gather in its backward pass. Option: reshard_after_forward. O(L).
class Fsdp final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "fsdp"; }
  [[nodiscard]] std::string do_summary() const override {
    return "PyTorch FSDP: a bucket for each block, whose parameters are gathered before each pass";
  }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] bool do_replayable() const override { return false; }
  [[nodiscard]] bool do_sends_halves(const Options& /*given*/) const override { return true; }
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
