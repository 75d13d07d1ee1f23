// SPDX-License-Identifier: Apache-2.0
// Lists the built-in bucketing strategies and creates them by id.
#pragma once

#include "bench/strategies/strategy.hpp"

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

/// Returns the ids of the built-in strategies, in the order in which `mergewise list` prints them.
[[nodiscard]] std::vector<std::string> strategy_ids();

/// Returns whether this strategy defers communication into the next forward pass where that pays,
/// and otherwise makes the plan of `robust`. That is its only plan which DDP can follow.
[[nodiscard]] bool extends_robust(std::string_view id);

/// Returns whether a framework runs this strategy with these options as a fixed rule. A planner,
/// which chooses its buckets from the costs, is none.
[[nodiscard]] bool is_fixed_rule(std::string_view id, const Options& options);

/// Returns whether the framework that runs this strategy launches its collectives on a CUDA stream
/// with a higher priority than the layers have.
[[nodiscard]] bool has_high_priority_stream(std::string_view id);

/// Creates a strategy, which the caller owns. The id may be in any case, and may have '-' for '_'.
/// The id "plan" is accepted too, for a strategy that takes its bucket boundaries from the option
/// `groups`. Throws InputError for an unknown id, with the valid ids and the nearest match.
[[nodiscard]] std::unique_ptr<Strategy> make_strategy(std::string_view id);

}  // namespace mergewise
