// SPDX-License-Identifier: Apache-2.0
// The blocks of a model, such as a transformer's layers, as the names of its tensors show them.
#pragma once

#include "bench/cost/profile.hpp"

#include <cstddef>
#include <vector>

namespace mergewise {

/// Where each run of tensors of one block ends, in ready order. A tensor's block is its name up to
/// the first part between dots that is a number: "model.layers.7". Where no name has such a part,
/// the first part with a digit counts: "Mixed_5b". A run of tensors outside all blocks is a block
/// too, like the embeddings before them and the head behind them. O(length of the names).
[[nodiscard]] std::vector<std::size_t> find_block_ends(const std::vector<ProfileTensor>& tensors);

}  // namespace mergewise
