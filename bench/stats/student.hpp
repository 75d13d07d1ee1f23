// SPDX-License-Identifier: Apache-2.0
// Student's t distribution. Both functions need at least one degree of freedom.
#pragma once

#include <cstddef>

namespace mergewise {

/// Returns the probability of a value beyond -t or t.
[[nodiscard]] double student_tails(double t, std::size_t degrees);
/// Returns the t for which student_tails() is `probability`.
[[nodiscard]] double student_bound(double probability, std::size_t degrees);

}  // namespace mergewise
