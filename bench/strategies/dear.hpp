// SPDX-License-Identifier: Apache-2.0
// The strategy `dear` splits each all-reduce into a reduce-scatter, which overlaps with the
// backward pass, and an all-gather, which overlaps with the next forward pass.
#pragma once

#include "bench/strategies/strategy.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Follows Zhang et al., ICDCS 2023 (arXiv 2302.12445). The paper searches for its size limit, as
/// `cap_bytes: tuned` does. Buckets consist of whole layers, and gradients must be uncompressed.
/// The option `prefetch` sets how early the all-gathers are issued. Planning takes linear time for
/// each size that is tried.
class Dear final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "dear"; }
  [[nodiscard]] std::string do_summary() const override {
    return "DeAR: reduce-scatter during the backward pass, all-gather during the next forward pass";
  }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] bool do_within_optimal() const override { return false; }
  [[nodiscard]] std::vector<Collective> do_collectives(const TimeModel& model) const override;
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
