// SPDX-License-Identifier: Apache-2.0
// Writes the Python lines that shard a model. They are the same in every framework, and all
// functions return whole lines unless they say otherwise.
#pragma once

#include "bench/config/memory_config.hpp"
#include "bench/cost/profile.hpp"
#include "bench/plan/merge_plan.hpp"
#include "workloads/model.hpp"

#include <optional>
#include <string>

namespace mergewise {

struct ShardedModel {
  const Profile& profile;
  bool of_transformers = false;  ///< It computes its loss and checkpoints as those models do.
  std::optional<ModelTraits>
      traits{};           ///< If they are unknown, the lines allow for the usual ones.
  MemoryConfig memory{};  ///< Its loss and attention only become comments.
};

/// Returns the end of a sentence if the block might not train this model as DDP does, or else "".
[[nodiscard]] std::string why_no_sharding_block(const ShardedModel& model,
                                                const Sharding& sharding);

[[nodiscard]] std::string sharding_imports(const ShardedModel& model, const Sharding& sharding);

/// Shards `model` in place into the units that `fsdp` simulates, and puts its forward pass under
/// autocast. All ranks start from the weights of rank 0.
[[nodiscard]] std::string sharding_block(const ShardedModel& model, const Sharding& sharding);

/// Makes each block of `model` a checkpoint, before DDP wraps it.
[[nodiscard]] std::string checkpointing_code(const Profile& profile, bool of_transformers);

/// Defines `policy`. It states both types, so that it does not depend on a release's defaults.
[[nodiscard]] std::string policy_code(const Sharding& sharding, bool casts_inputs);

[[nodiscard]] std::string compression_code(const Sharding& sharding);

/// Returns an expression, or "" for fp32.
[[nodiscard]] std::string autocast_call(const Sharding& sharding);

}  // namespace mergewise
