// SPDX-License-Identifier: Apache-2.0
// What the kernel knows of the network behind a control connection. Private to this folder.
#pragma once

#include "bench/core/units.hpp"

namespace mergewise::detail {

/// Whether the connection leads to another address than its own, and so over a network.
[[nodiscard]] bool leaves_host(int fd);

/// Whether the host at the other end has acknowledged nothing for so long. With heartbeats under
/// way, that tells a cut link or a dead host from a stopped process, whose kernel still answers.
[[nodiscard]] bool host_is_silent(int fd, Stamp duration);

}  // namespace mergewise::detail
