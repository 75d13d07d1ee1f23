// SPDX-License-Identifier: Apache-2.0
// Derives collective costs from a cluster's measured times, and extends them to the sizes,
// collectives and numbers of ranks that were not measured.
#pragma once

#include "bench/cost/cluster.hpp"

#include <functional>

namespace mergewise {

/// Computes the costs for a number of ranks from the alpha-beta formulas of the cluster's links.
using Formulas = std::function<CollectiveCosts(int ranks)>;

/// Returns costs that equal the measured times where there are any. Elsewhere, the formula is
/// multiplied by the ratio of the nearest measurement to the formula for that measurement. The
/// cluster must have measurements, and `ranks` must be at least 2.
[[nodiscard]] CollectiveCosts scaled_costs(const Cluster& cluster, int ranks,
                                           const Formulas& formulas);

/// Makes a cost model from the points alone, for a cluster without links. Beyond the last point,
/// the bandwidth stays that of the last point.
[[nodiscard]] CostModel extrapolated_cost(MeasuredCost points);

/// Returns the measured times of the all-gather as those of the reduce-scatter, or the reverse.
/// Returns nothing without such a measurement on these ranks, or if `collective` has its own line.
[[nodiscard]] std::optional<MeasuredCost> points_of_other_half(const Cluster& cluster,
                                                               Collective collective, int ranks);

/// Returns whether the cost of this message is extrapolated from the cluster's measurements, rather
/// than inside a measured range or given by a published line.
[[nodiscard]] bool is_scaled(const Cluster& cluster, Collective collective, int ranks, Bytes bytes);

}  // namespace mergewise
