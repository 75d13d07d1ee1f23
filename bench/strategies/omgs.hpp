// SPDX-License-Identifier: Apache-2.0
// The strategy `omgs` adds the next gradient to a bucket if waiting for it and compressing the
// larger bucket cost less than the communication time that merging saves.
#pragma once

#include "bench/strategies/strategy.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// Follows Shi, Wang, Chu, Li, Qin, Liu and Zhao, "Communication-efficient distributed deep
/// learning with merged gradient sparsification on GPUs", INFOCOM 2020. The paper's merge condition
/// is generalized to any cost model of compression and communication. Planning takes linear time.
class Omgs final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "omgs"; }
  [[nodiscard]] std::string do_summary() const override {
    return "OMGS-SGD: merge when waiting and compressing costs less than merging saves";
  }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] Options do_recorded(const Options& given) const override;
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
