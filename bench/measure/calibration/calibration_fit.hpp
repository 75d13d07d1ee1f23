// SPDX-License-Identifier: Apache-2.0
// Fits a cost model to measured points for a profile, and records warnings about implausible fits.
#pragma once

#include "bench/cost/cost_model.hpp"
#include "bench/cost/wire.hpp"
#include "bench/measure/calibration/calibrate.hpp"
#include "bench/result/result.hpp"

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace mergewise {

/// Returns the bus bandwidth in Gbit/s (1e9 bit/s) that a collective's time per byte implies.
/// Returns nothing unless that time is positive.
[[nodiscard]] std::optional<double> bus_gbps(Collective collective, int ranks, double ns_per_byte);

/// Returns the record and the fitted cost model for one variant of a collective. `measured` must
/// have at least one point. `link_gbps` is the link's bandwidth, if it is known.
[[nodiscard]] std::pair<Calibration, CostModel> describe_calibration(
    Collective collective, const MeasuredVariant& measured, int ranks,
    std::optional<double> link_gbps);

/// Does the same for an operation that uses no link, such as "copy" or "compress topk".
[[nodiscard]] std::pair<Calibration, CostModel> describe_local(std::string what,
                                                               const MeasuredVariant& measured);

}  // namespace mergewise
