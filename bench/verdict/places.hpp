// SPDX-License-Identifier: Apache-2.0
// Gives sorted strategies their places, by one rule for a job and for scores.
#pragma once

#include "bench/result/verdict.hpp"

#include <algorithm>
#include <cstddef>
#include <vector>

namespace mergewise {

/// Sets `place` and `leads` of rows that are sorted with the fastest first, and returns what can be
/// said about that one. `ordering(later, earlier)` compares two rows. A row shares the place of the
/// one above it if the samples show no difference from the first row of that place.
template <typename Row, typename Compare>
[[nodiscard]] Standing assign_places(std::vector<Row>& rows, const Compare& ordering) {
  if (rows.empty()) return Standing::kUnranked;
  rows[0].leads = true;
  Standing standing = rows.size() == 1 ? Standing::kAlone : Standing::kWinner;
  std::size_t first_of_place = 0;
  for (std::size_t i = 1; i < rows.size(); ++i) {
    const Ordering against_fastest = ordering(rows[i], rows[0]);
    const Ordering against_place =
        first_of_place == 0 ? against_fastest : ordering(rows[i], rows[first_of_place]);
    if (against_place != Ordering::kNoDifference && against_place != Ordering::kInconclusive)
      first_of_place = i;
    rows[i].place = first_of_place + 1;
    rows[i].leads = against_fastest != Ordering::kSlower;
    rows[i].noisy = against_fastest == Ordering::kInconclusive;
    if (!rows[i].leads) continue;
    Standing own = against_fastest == Ordering::kInconclusive ? Standing::kNoisy : Standing::kTie;
    if (against_fastest == Ordering::kTooFewSamples) own = Standing::kTooFewSamples;
    standing = std::max(standing, own);
  }
  return standing;
}

}  // namespace mergewise
