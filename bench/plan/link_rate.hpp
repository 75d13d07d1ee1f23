// SPDX-License-Identifier: Apache-2.0
// Derives the rate of a job's link from its costs.
#pragma once

#include "bench/plan/comm_ratio.hpp"

#include <optional>

namespace mergewise {

/// Returns the Gbit/s at which a rank of a ring sends the message that the ratio counts, without
/// the latency. Returns nothing if it sends nothing, or if the latency is all that it takes.
/// `ranks_per_host` is as in slow_down(). Throws what ratio_terms() throws.
[[nodiscard]] std::optional<double> counted_gbps(const RatioFit& fit, const Profile& profile,
                                                 int ranks_per_host);

}  // namespace mergewise
