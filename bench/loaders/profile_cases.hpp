// SPDX-License-Identifier: Apache-2.0
// Merges a profile's options and compressor with those of the command line or config. `plan`, `run`
// and `simulate` all use this, so that a profile means the same to each.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/cost/profile.hpp"

#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

/// Loads a profile for a run or simulation, which sends all tensors as one dtype. Throws InputError
/// for a tensor whose `dtype` is not the profile's `grad_dtype`.
[[nodiscard]] Profile load_profile_of_one_type(const std::filesystem::path& file);

/// The cases are all combinations of these strategies and compressors.
struct ProfileCases {
  std::vector<ChoiceConfig> strategies;   ///< as many as were given, in their order
  std::vector<ChoiceConfig> compressors;  ///< at least one, each once
  std::vector<std::string> notes;         ///< on ignored options and suspicious bucket sizes
};

/// The given options override the profile's. Each strategy inherits the profile's options that it
/// knows, and each compressor inherits the profile's density. If no compressor is given, the
/// profile's is used.
[[nodiscard]] ProfileCases cases_of(const Profile& profile,
                                    const std::vector<ChoiceConfig>& strategies,
                                    const std::vector<ChoiceConfig>& compressors);

/// Returns the strategy with the defaults for ranks that communicate by NCCL. Horovod's loop then
/// does not wait for its collectives. Options that it already has are kept.
[[nodiscard]] ChoiceConfig with_nccl_defaults(ChoiceConfig strategy);
void use_nccl_defaults(std::vector<ChoiceConfig>& strategies);

/// Gives `fsdp` the options that a replay needs, except for those that the user has set.
[[nodiscard]] ChoiceConfig with_replay_options(ChoiceConfig strategy);

/// Gives `ddp` find_unused_parameters for a model that needs it, unless the user has set the
/// option.
[[nodiscard]] ChoiceConfig with_unused_parameters(ChoiceConfig strategy);

}  // namespace mergewise
