// SPDX-License-Identifier: Apache-2.0
#include "bench/config/run_config.hpp"
#include "bench/core/error.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

namespace mergewise {

Nanoseconds parse_duration(const std::string& text) {
  constexpr Nanoseconds kLongest = 10000 * 3600e9;
  Nanoseconds duration = 0;
  try {
    duration = parse_quantity(text, KeyUnit::kNs).value_or(0) * (may_have_unit(text) ? 1 : 1e9);
  } catch (const InputError&) {
    duration = 0;  // The message below names the units too.
  }
  if (duration > 0 && duration <= kLongest) return duration;
  throw InputError(
      fmt::format("'{}' is not a duration, expected a number above 0 with ns, us, ms, s, m or h, "
                  "such as 150s or "
                  "1.5h, and at most 10000h",
                  excerpt(text)));
}

}  // namespace mergewise
