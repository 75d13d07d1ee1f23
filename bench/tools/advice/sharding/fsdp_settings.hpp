// SPDX-License-Identifier: Apache-2.0
// Spells each setting of FSDP2 as a framework's key or call. No text ends in a newline.
#pragma once

#include "bench/cost/profile.hpp"
#include "bench/tools/advice/advice.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// A forward pass without a backward pass leaves the root's parameters gathered, and those of each
/// unit that is kept after forward. FSDP2 does not gather them again after the update.
inline constexpr const char* kNoEvaluationInsideStep =
    "Evaluating between backward and the optimizer step leaves stale weights.";

/// Returns the table for a model whose code we do not know. The framework must be able to set the
/// switches. `weights` is the type in which the trained weights are stored.
[[nodiscard]] FsdpSettingsTable fsdp_settings(const Profile& profile, const Sharding& sharding,
                                              DType weights, Framework framework);

/// Returns the lines that take a job under FSDP2 from the switches `from` to the switches `to`.
/// Both must have the same mesh, and `to` must undo none.
[[nodiscard]] std::string fsdp_change_code(const Sharding& from, const Sharding& to,
                                           Framework framework);

/// Returns a sentence on the same change under FSDP1.
[[nodiscard]] std::string fsdp1_sentence(const Sharding& from, const Sharding& to);

[[nodiscard]] std::string mesh_call(const Sharding& sharding);
/// It states both types, so that it does not depend on a release's defaults.
[[nodiscard]] std::string policy_call(const Sharding& sharding);
/// Returns the argument with which Trainer and Accelerate make replicas.
[[nodiscard]] std::string replicas_argument(const Sharding& sharding);
/// Returns the calls before each micro-batch. The expression `last` is true for a step's last one.
[[nodiscard]] std::vector<std::string> micro_batch_calls(const Sharding& sharding,
                                                         const std::string& last);

}  // namespace mergewise
