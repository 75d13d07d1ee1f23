// SPDX-License-Identifier: Apache-2.0
// Compares the stored or given costs that a plan assumed with what its recorded step took.
#pragma once

#include "bench/result/result.hpp"

#include <optional>

namespace mergewise {

/// Collectives on a busy host differ by less than this from run to run, whatever their link.
inline constexpr Nanoseconds kCollectivesJitter = 2e6;

/// The two times of one step differ by enough to change the plans.
struct MissedCost {
  Nanoseconds assumed_ns = 0;
  Nanoseconds took_ns = 0;
  double share_of_step = 0;  ///< of their difference
};

/// Compares the time of a real compressor. `profile` is the case's, and `copies_buckets` says
/// whether packing includes the copies of `buffers: copy`.
[[nodiscard]] std::optional<MissedCost> missed_compressor_cost(const CaseRecord& record,
                                                               const Profile& profile,
                                                               bool copies_buckets);

/// Compares the time of the collectives.
[[nodiscard]] std::optional<MissedCost> missed_link_cost(const CaseRecord& record);

}  // namespace mergewise
