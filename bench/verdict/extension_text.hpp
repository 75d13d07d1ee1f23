// SPDX-License-Identifier: Apache-2.0
// Says from which measurements the times of a named network are extended, and how sure they are.
#pragma once

#include "bench/result/case_record.hpp"

#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// Returns a text for each cluster on which a case has the flag `costs_scaled`. Results before
/// method 16 do not know the measured ranks, and get none.
[[nodiscard]] std::vector<std::string> extension_sentences(std::span<const CaseRecord> cases);

/// Returns a text for each cluster whose calibration warned of its noise.
[[nodiscard]] std::vector<std::string> noisy_network_sentences(std::span<const CaseRecord> cases);

}  // namespace mergewise
