// SPDX-License-Identifier: Apache-2.0
// Presents two ranks of a job as a control plane of their own, so that a backend can connect just
// these two for a link measurement.
#pragma once

#include "bench/distributed/control/control_plane.hpp"

#include <memory>
#include <string>

namespace mergewise {

/// The calling rank must be `first` or `second`, which become ranks 0 and 1. Both pass the same
/// `scope`, a key prefix that no other pair ever uses. The other ranks take no part, because all
/// data goes through the key-value store of `whole`. `whole` must outlive the result.
[[nodiscard]] std::unique_ptr<ControlPlane> make_two_rank_control_plane(ControlPlane& whole,
                                                                        int first, int second,
                                                                        std::string scope);

}  // namespace mergewise
