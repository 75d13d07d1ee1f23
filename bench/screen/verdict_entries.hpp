// SPDX-License-Identifier: Apache-2.0
// Words the headlines of a verdict on measured cases as the entries of a screen.
#pragma once

#include "bench/core/device_kind.hpp"
#include "bench/screen/screen.hpp"
#include "bench/verdict/step_evidence.hpp"

#include <string>

namespace mergewise {

/// Returns an entry for each compressor, and one for each sweep of NCCL's settings. `numbers` are
/// those of the tables above it.
[[nodiscard]] ScreenVerdict measured_verdict(const StepEvidence& evidence,
                                             const StrategyVerdict& verdict, DeviceKind device,
                                             FootnoteNumbers numbers);

/// Returns "uncompressed", or a text such as "topk (lossy)".
[[nodiscard]] std::string verdict_subject(const std::string& compressor);

}  // namespace mergewise
