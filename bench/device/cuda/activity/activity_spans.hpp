// SPDX-License-Identifier: Apache-2.0
// Converts CUPTI's activity records to spans of the compute and communication streams. This code
// does not need CUPTI itself.
#pragma once

#include "bench/core/units.hpp"
#include "bench/device/activity.hpp"

#include <cstdint>
#include <map>
#include <vector>

namespace mergewise {

/// The fields that we use of a CUPTI record. A timestamp of 0 is missing.
struct ActivityRecord {
  std::uint32_t stream = 0;  ///< CUPTI's stream id
  Stamp begin = 0;
  Stamp end = 0;
};

/// Returns the spans of the streams in `roles`, sorted by role and start time. Throws BackendError
/// if one lacks its timestamps, which happens when the GPU has no memory left for them.
[[nodiscard]] std::vector<ActivitySpan> activity_spans(
    const std::vector<ActivityRecord>& records, const std::map<std::uint32_t, StreamRole>& roles);

}  // namespace mergewise
