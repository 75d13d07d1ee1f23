// SPDX-License-Identifier: Apache-2.0
// XLA's all-reduce combiner: close a bucket before a tensor that would exceed a threshold.
#pragma once

#include "bench/strategies/strategy.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// XLA's collective_combiner_utils.h. XLA looks past a tensor that is above the threshold. Groups
/// are consecutive here, so such a tensor also closes the bucket before it. Options:
/// threshold_bytes, threshold_count. O(L).
class Xla final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "xla"; }
  [[nodiscard]] std::string do_summary() const override {
    return "XLA (JAX): close a bucket before it would exceed 30 MiB or 256 tensors";
  }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
