// SPDX-License-Identifier: Apache-2.0
// Puts a profile's tensors into the order in which PyTorch's DDP sends them.
#pragma once

#include "bench/cost/profile.hpp"

#include <cstddef>
#include <vector>

namespace mergewise {

/// Indices into a profile's tensors.
using TensorList = std::vector<std::size_t>;

/// Returns the profile with its tensors in `order`, which lists each tensor once. No tensor counts
/// as ready before its predecessors, since DDP sends its buckets strictly in order.
[[nodiscard]] Profile in_order(const Profile& profile, const TensorList& order);

/// Returns whether the profile has the registration index of every tensor.
[[nodiscard]] bool knows_registration(const Profile& profile);

/// Returns when each tensor is ready, from the start of the backward pass.
[[nodiscard]] std::vector<Nanoseconds> ready_times(const Profile& profile);

/// Returns the ready order. With find_unused_parameters it returns the reverse order of
/// registration, if the profile knows that.
[[nodiscard]] TensorList ddp_order(const Profile& profile, bool find_unused);
[[nodiscard]] Profile in_ddp_order(const Profile& profile, bool find_unused);

}  // namespace mergewise
