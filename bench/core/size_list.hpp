// SPDX-License-Identifier: Apache-2.0
// A list of sizes as PyTorch's bucket_cap_mb_list has them: in MiB, with fractions.
#pragma once

#include "bench/core/units.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

inline constexpr Bytes kMebibyte = Bytes{1} << 20;

/// Reads "1, 25", "[1 25]" or "512KiB;25MiB". A plain number counts MiB, and is cut to whole bytes
/// as PyTorch cuts it. Throws InputError, which begins with `owner`, for an empty list and for an
/// entry that is no size.
[[nodiscard]] std::vector<Bytes> parse_size_list(std::string_view text, std::string_view owner);

/// The sizes in MiB. A double holds each of them exactly.
[[nodiscard]] std::vector<double> in_mebibytes(const std::vector<Bytes>& sizes);

/// "1,0.5,25": what parse_size_list() reads back to the same bytes.
[[nodiscard]] std::string size_list_text(const std::vector<Bytes>& sizes);

}  // namespace mergewise
