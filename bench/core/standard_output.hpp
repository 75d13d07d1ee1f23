// SPDX-License-Identifier: Apache-2.0
// Keeps what libraries print, such as NCCL's banner, out of the output that programs parse.
#pragma once

#include <cstdio>

namespace mergewise {

/// From now on only standard_output() leads to the standard output, and `stdout` and its descriptor
/// lead to the standard error. Call it once, before any thread starts. If the standard output is
/// closed, nothing changes.
void reserve_standard_output();

/// Returns the stream for a command's result, which is `stdout` unless it was reserved. Child
/// processes do not inherit a reserved stream.
[[nodiscard]] std::FILE* standard_output();

}  // namespace mergewise
