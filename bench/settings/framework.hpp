// SPDX-License-Identifier: Apache-2.0
// Lists the frameworks that may own the training loop, and what each of them can set.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace mergewise {

enum class Framework { kPytorch, kTrainer, kAccelerate, kLightning };

/// These facts hold for Transformers 5.27, Accelerate 1.16 and Lightning 2.6.
struct FrameworkRules {
  const char* id;
  const char* name;
  bool takes_any_caps = false;  ///< Otherwise it takes one cap of whole MiB.
  bool takes_hooks = false;     ///< whether it can register PyTorch's communication hooks
  bool finds_unused = false;    ///< its default for DDP's find_unused_parameters
  /// Accelerate calls fully_shard. It reduces once in a step and in the parameters' type, unless it
  /// is told otherwise.
  bool shards_with_accelerate = false;
  bool sets_reduce_dtype = false;
  bool has_own_loop = false;  ///< The user's loop can set FSDP's switches for each micro-batch.
};

[[nodiscard]] const FrameworkRules& rules_of(Framework framework);

/// Throws InputError for an unknown id, with the valid ones.
[[nodiscard]] Framework parse_framework(std::string_view id);

/// What a command knows about the advice that is wanted.
struct AdviceRequest {
  std::optional<Framework> framework{};  ///< empty if the user has named none
  bool one_compressor = false;           ///< The command cannot compare compressors in one run.
  /// Returns the user's command line with this value of a flag. It is empty for a stored result.
  std::function<std::string(const std::string& flag, const std::string& value)> command_with{};
};

}  // namespace mergewise
