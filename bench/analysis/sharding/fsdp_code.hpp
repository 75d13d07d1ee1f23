// SPDX-License-Identifier: Apache-2.0
// Writes the Python code that sets up a sharded job.
#pragma once

#include "bench/analysis/advice/framework.hpp"
#include "bench/config/memory_config.hpp"
#include "bench/cost/profile.hpp"
#include "bench/plan/merge_plan.hpp"

#include <string>

namespace mergewise {

/// Returns lines that shard `model` into the units that `fsdp` simulates for this profile, and
/// train it on the micro-batches of `loader`, or on Trainer's `dataset`. All ranks start from the
/// weights of rank 0. The framework must be able to set the switches. A model of Transformers
/// computes its own loss, and any other needs `loss_of(model, batch)`. The loss and the attention
/// of `memory` only become comments.
[[nodiscard]] std::string fsdp_code(const Profile& profile, const Sharding& sharding,
                                    bool of_transformers, Framework framework,
                                    const MemoryConfig& memory = {});

/// Returns whole lines that make each block of `model` a checkpoint, before DDP wraps it.
[[nodiscard]] std::string checkpointing_code(const Profile& profile, bool of_transformers);

/// Returns the lines that take a job under FSDP2 from the switches `from` to the switches `to`.
/// Both must have the same mesh, and `to` must undo none.
[[nodiscard]] std::string fsdp_change_code(const Sharding& from, const Sharding& to,
                                           Framework framework);

/// Returns a sentence on the same change under FSDP1.
[[nodiscard]] std::string fsdp1_sentence(const Sharding& from, const Sharding& to);

}  // namespace mergewise
