// SPDX-License-Identifier: Apache-2.0
// Numbers with units, as people type them in files, options and flags: 25MiB, 10us, 100gbps.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace mergewise {

/// What a plain number counts.
enum class KeyUnit : std::uint8_t { kNone, kBytes, kNs, kUs, kMs, kGbps, kBytesPerSecond, kFlops };

/// The names of keys and options say their unit: cap_bytes, a_us, bandwidths_gbps.
[[nodiscard]] KeyUnit unit_of_key(std::string_view key);

/// A finite number, plain or followed by a unit, counted in `unit`; a size with a unit is rounded
/// to whole bytes. Nothing for other text. Throws InputError for a unit that is unknown, of another
/// kind, or can be read in two ways.
[[nodiscard]] std::optional<double> parse_quantity(std::string_view text, KeyUnit unit);

/// Whether the text ends in a letter, as no plain number does.
[[nodiscard]] bool may_have_unit(std::string_view text);

}  // namespace mergewise
