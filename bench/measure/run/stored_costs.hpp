// SPDX-License-Identifier: Apache-2.0
// Checks the costs that a run did not calibrate against what it measured.
#pragma once

#include "bench/measure/run/records.hpp"

#include <span>

namespace mergewise {

/// Flags the cases whose steps refute the costs that their plans assumed. It also replaces the
/// ratio of those costs with the measured one, or removes it if the cases do not show it.
/// `records` are all cases of the set, with the profile's ratio.
void check_stored_costs(const SetRecords& of, std::span<CaseRecord> records);

}  // namespace mergewise
