// SPDX-License-Identifier: Apache-2.0
// States how many samples a case needs before its time is trusted. A config that asks for enough
// samples and the check of its result both read these.
#pragma once

namespace mergewise {

inline constexpr int kEnoughRawSamples = 10;
/// Five samples that are corrected to one speed of the machine vary less than ten raw ones.
inline constexpr int kEnoughCorrectedSamples = 5;

}  // namespace mergewise
