// SPDX-License-Identifier: Apache-2.0
// The strategy `saturation` reproduces the buckets of PyTorch's compiler, which are just large
// enough to saturate the network.
#pragma once

#include "bench/strategies/strategy.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Follows torch/_inductor/fx_passes/fsdp.py, but uses the profile's costs instead of PyTorch's
/// table of interconnects. Planning takes linear time.
class Saturation final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "saturation"; }
  [[nodiscard]] std::string do_summary() const override {
    return "PyTorch's compiler: buckets grow until latency is a tenth of their all-reduce time";
  }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
