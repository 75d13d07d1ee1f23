// SPDX-License-Identifier: Apache-2.0
// Presents some ranks of a job as a control plane of their own, so that a backend can connect just
// these for a measurement.
#pragma once

#include "bench/distributed/control/control_plane.hpp"

#include <memory>
#include <span>
#include <string>

namespace mergewise {

/// The calling rank must be one of `ranks`, which are numbered from 0 in that order. They all pass
/// the same `scope`, a key prefix that no other group ever uses. The other ranks take no part,
/// because all data goes through the key-value store of `whole`. `whole` must outlive the result.
[[nodiscard]] std::unique_ptr<ControlPlane> make_group_control_plane(ControlPlane& whole,
                                                                     std::span<const int> ranks,
                                                                     std::string scope);

}  // namespace mergewise
