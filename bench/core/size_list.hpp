// SPDX-License-Identifier: Apache-2.0
// Parses and formats lists of sizes in the form of PyTorch's bucket_cap_mb_list, which is in MiB
// and allows fractions.
#pragma once

#include "bench/core/units.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

inline constexpr Bytes kMebibyte = Bytes{1} << 20;
/// PyTorch's name for one cap on all buckets, in MiB.
inline constexpr const char* kBucketCapMb = "bucket_cap_mb";

/// Parses "1, 25", "[1 25]" or "512KiB;25MiB" into bytes. A number without a unit is in MiB, and is
/// truncated to whole bytes as in PyTorch. Throws InputError for an empty list or an invalid entry.
/// The message begins with `owner`.
[[nodiscard]] std::vector<Bytes> parse_size_list(std::string_view text, std::string_view owner);

/// Converts sizes to MiB. The conversion is exact.
[[nodiscard]] std::vector<double> in_mebibytes(const std::vector<Bytes>& sizes);

/// Returns the number of MiB with the fewest decimals that PyTorch truncates to a size from `low`
/// to `high` bytes, including both.
[[nodiscard]] double roundest_mebibytes(Bytes low, Bytes high);

/// Formats sizes in MiB, as in "1,0.5,25". parse_size_list() reads the text back to the same bytes.
[[nodiscard]] std::string size_list_text(const std::vector<Bytes>& sizes);

}  // namespace mergewise
