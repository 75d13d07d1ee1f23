// SPDX-License-Identifier: Apache-2.0
// Parses numbers with units, as users type them in files, options and flags: 25MiB, 10us, 100gbps.
// It also formats sizes of memory.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace mergewise {

/// The unit that a number has if the user writes none.
enum class KeyUnit : std::uint8_t { kNone, kBytes, kNs, kUs, kMs, kGbps, kBytesPerSecond, kFlops };

/// Returns the unit that the name of a key or option implies, as in cap_bytes, a_us or
/// bandwidths_gbps.
[[nodiscard]] KeyUnit unit_of_key(std::string_view key);

/// Parses a finite number with an optional unit, and converts it to `unit`. A size with a unit is
/// rounded to whole bytes. Returns nullopt if the text is not such a number. Throws InputError for
/// a unit that is unknown, ambiguous or of another dimension.
[[nodiscard]] std::optional<double> parse_quantity(std::string_view text, KeyUnit unit);

/// Returns whether the text ends in a letter, which a number without a unit never does.
[[nodiscard]] bool may_have_unit(std::string_view text);

/// Formats bytes of GPU memory, as in "29.8 GiB". Less than 0.1 GiB are given in MiB.
[[nodiscard]] std::string gib_text(double bytes);

}  // namespace mergewise
