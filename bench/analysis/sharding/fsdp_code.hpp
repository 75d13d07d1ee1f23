// SPDX-License-Identifier: Apache-2.0
// Writes the Python code that sets up a sharded job.
#pragma once

#include "bench/analysis/advice/framework.hpp"
#include "bench/analysis/sharding/sharding_block.hpp"

#include <string>

namespace mergewise {

/// Returns the sharding block, and the lines that train `model` on the micro-batches of `loader`,
/// or on Trainer's `dataset`. The framework must be able to set the switches. A model of
/// Transformers computes its own loss, and any other needs `loss_of(model, batch)`.
[[nodiscard]] std::string fsdp_code(const ShardedModel& model, const Sharding& sharding,
                                    Framework framework);

/// Returns the lines that take a job under FSDP2 from the switches `from` to the switches `to`.
/// Both must have the same mesh, and `to` must undo none.
[[nodiscard]] std::string fsdp_change_code(const Sharding& from, const Sharding& to,
                                           Framework framework);

/// Returns a sentence on the same change under FSDP1.
[[nodiscard]] std::string fsdp1_sentence(const Sharding& from, const Sharding& to);

}  // namespace mergewise
