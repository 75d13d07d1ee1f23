// SPDX-License-Identifier: Apache-2.0
// Infers the blocks of a model, such as a transformer's layers, from the names of its tensors. FSDP
// makes one bucket of each block.
#pragma once

#include "bench/cost/profile.hpp"

#include <cstddef>
#include <string>
#include <vector>

namespace mergewise {

/// Returns the end index of each run of tensors that belong to one block, in ready order. A
/// tensor's block is its name up to the first dot-separated part that is a number, as in
/// "model.layers.7". If no name has such a part, the first part with a digit counts, as in
/// "Mixed_5b". A run of tensors outside all blocks is a block too, such as the embeddings or the
/// head. The time is linear in the length of the names.
[[nodiscard]] std::vector<std::size_t> find_block_ends(const std::vector<ProfileTensor>& tensors);

/// Returns the module's name for each of those runs. It is "" for a run that FSDP leaves to its
/// root unit: one outside all blocks, or one of a block whose tensors are not ready in a row.
[[nodiscard]] std::vector<std::string> find_block_names(const std::vector<ProfileTensor>& tensors,
                                                        const std::vector<std::size_t>& ends);

/// Returns whether the profile has segments, and whether they still have all its tensors.
[[nodiscard]] bool has_segments(const Profile& profile);
/// Returns those segments. Otherwise it makes one of each run above, without shares of the times.
[[nodiscard]] std::vector<ModelSegment> segments_of(const Profile& profile);

}  // namespace mergewise
