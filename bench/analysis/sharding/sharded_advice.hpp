// SPDX-License-Identifier: Apache-2.0
// Puts the choice among sharded settings into words. choose() decides, as for DDP.
#pragma once

#include "bench/analysis/advice/advice.hpp"
#include "bench/cost/profile.hpp"

namespace mergewise {

/// Returns a candidate with its label, its kind of loss and its complexity, but without a time or
/// memory. Any setting of DDP is simpler.
[[nodiscard]] Candidate sharded_candidate(const Sharding& sharding, DType grad_dtype);

/// The question needs a baseline, all its candidates need their memory, and choose() must advise a
/// sharded one or none. In the latter case, the caller adds `action`. `ddp` is what DDP would need.
/// The other arguments are those of fsdp_code().
[[nodiscard]] SettingAdvice sharded_advice(Question question, const PeakMemory& ddp,
                                           const Profile& profile, bool of_transformers);

}  // namespace mergewise
