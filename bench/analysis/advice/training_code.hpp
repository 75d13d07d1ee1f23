// SPDX-License-Identifier: Apache-2.0
// Names a setting of DDP, and writes the Python that makes it.
#pragma once

#include "bench/analysis/advice/bucket_caps.hpp"
#include "bench/analysis/advice/choice.hpp"

#include <string>

namespace mergewise {

/// A longer list of caps is not printed. `mergewise.tune()` is advised instead.
inline constexpr std::size_t kMaxPastedCaps = 12;

/// Returns DDP's argument for at least one cap, such as "bucket_cap_mb=5".
[[nodiscard]] std::string caps_argument(const std::vector<Bytes>& caps);

/// Returns a candidate with its label and complexity, but without a time. `current` is what the
/// user has.
[[nodiscard]] Candidate ddp_candidate(const std::string& compressor, std::vector<Bytes> caps,
                                      std::vector<std::size_t> ends, const DdpSetting& current);

/// Returns the lines that change `current` into the candidate, without a last newline.
[[nodiscard]] std::string training_code(const Candidate& candidate, const DdpSetting& current);

/// Returns what PyTorch needs for the candidate's caps, as sentences, or "".
[[nodiscard]] std::string caps_requirements(const Candidate& candidate);

/// Turns a label such as "topk density=0.01" into the call of `compress_gradients`.
[[nodiscard]] std::string compressing_call(const std::string& label);

}  // namespace mergewise
