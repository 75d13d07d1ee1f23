// SPDX-License-Identifier: Apache-2.0
// Gives sorted strategies their places, by one rule for a job and for scores.
#pragma once

#include "bench/result/verdict.hpp"

#include <algorithm>
#include <cstddef>
#include <ranges>
#include <vector>

namespace mergewise {

/// Sets `place` and `leads` of rows that are sorted with the fastest first, and returns what can be
/// said about that one. `ordering(later, earlier)` compares two rows. A row shares the place of the
/// one above it unless a row of that place beats it. A noisy first row thus shields no other.
template <typename Row, typename Compare>
[[nodiscard]] Standing assign_places(std::vector<Row>& rows, const Compare& ordering) {
  if (rows.empty()) return Standing::kUnranked;
  rows[0].leads = true;
  Standing standing = rows.size() == 1 ? Standing::kAlone : Standing::kWinner;
  std::size_t first_of_place = 0;
  for (std::size_t i = 1; i < rows.size(); ++i) {
    const auto is_beaten_from = [&](std::size_t first) {
      return std::ranges::any_of(std::views::iota(first, i), [&](std::size_t earlier) {
        return ordering(rows[i], rows[earlier]) == Ordering::kSlower;
      });
    };
    const Ordering against_fastest = ordering(rows[i], rows[0]);
    rows[i].leads = against_fastest != Ordering::kSlower && !is_beaten_from(1);
    const Ordering against_place =
        first_of_place == 0 ? against_fastest : ordering(rows[i], rows[first_of_place]);
    const bool is_like_first =
        against_place == Ordering::kNoDifference || against_place == Ordering::kInconclusive;
    if (!is_like_first || (!rows[i].leads && is_beaten_from(first_of_place + 1)))
      first_of_place = i;
    rows[i].place = first_of_place + 1;
    if (!rows[i].leads) continue;
    rows[i].noisy = against_fastest == Ordering::kInconclusive;
    Standing own = rows[i].noisy ? Standing::kNoisy : Standing::kTie;
    if (against_fastest == Ordering::kTooFewSamples) own = Standing::kTooFewSamples;
    standing = std::max(standing, own);
  }
  return standing;
}

/// Makes the leaders unsure, since a case without a row may be faster.
template <typename Row>
void leave_open(std::vector<Row>& rows, Standing& standing) {
  if (standing == Standing::kTooFewSamples) return;
  standing = Standing::kNoisy;
  for (Row& row : rows) row.noisy = row.leads;
}

}  // namespace mergewise
