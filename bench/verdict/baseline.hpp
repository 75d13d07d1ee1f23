// SPDX-License-Identifier: Apache-2.0
// Recognizes DDP's default buckets, which every change is measured against, and names cases.
#pragma once

#include "bench/result/result.hpp"

#include <cstddef>
#include <span>
#include <vector>

namespace mergewise {

/// Returns whether these options of the strategy `ddp` give the caps of PyTorch's default.
[[nodiscard]] bool has_default_caps(const Options& options);

[[nodiscard]] bool is_default_ddp(const CaseChoice& choice);

/// Returns whether the options go beyond the authors' code, which has a fixed minimum size in
/// MG-WFBP, and two buckets in MergeComp.
[[nodiscard]] bool extends_published_rule(const CaseChoice& choice);

/// Returns the case whose name and time stand for several timed cases of one plan, in the verdict
/// and in the advice. It is DDP's default, or else `robust`, or else typical_case().
[[nodiscard]] std::size_t named_case(std::span<const CaseRecord> cases,
                                     const std::vector<std::size_t>& of_plan);

}  // namespace mergewise
