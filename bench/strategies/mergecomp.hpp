// SPDX-License-Identifier: Apache-2.0
// The strategy `mergecomp` searches for the boundaries of a few buckets by timing candidate plans.
#pragma once

#include "bench/strategies/strategy.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// The name of MergeComp's option, which a case records only if it is `model`.
inline constexpr const char* kSearch = "search";

/// Follows Wang, Wu and Ng, arXiv 2103.15195. It reads no cost model, and gets all times from the
/// evaluator, which predicts or measures them. The authors' code has `max_groups: 2`, and the
/// search for more buckets is ours. With noise, each pass times O(log tensors) plans per boundary.
/// Without, it times up to a few hundred. No plan is timed twice.
class Mergecomp final : public Strategy {
 private:
  [[nodiscard]] std::string do_id() const override { return "mergecomp"; }
  [[nodiscard]] std::string do_summary() const override {
    return "MergeComp: search for the boundaries of a few buckets by trying plans";
  }
  [[nodiscard]] std::vector<OptionSpec> do_options() const override;
  [[nodiscard]] bool do_searches() const override { return true; }
  [[nodiscard]] bool do_predicts_candidates(const Options& given) const override {
    return resolve(options(), given).is_word(kSearch, "model");
  }
  [[nodiscard]] Options do_recorded(const Options& given) const override;
  [[nodiscard]] MergePlan do_plan(const Task& task) const override;
};

}  // namespace mergewise
