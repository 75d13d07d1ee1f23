// SPDX-License-Identifier: Apache-2.0
// Defines the option `costs` of MG-WFBP and OMGS-SGD. Both merge if waiting costs less than
// T(p) + T(q) - T(p + q). On a measured table that difference is mostly noise, so their authors fit
// a line, for which it is the latency.
#pragma once

#include "bench/core/options.hpp"
#include "bench/plan/time_model.hpp"

#include <optional>
#include <string>

namespace mergewise::detail {

[[nodiscard]] inline OptionSpec costs_option() {
  return {.name = "costs",
          .kind = OptionKind::kWord,
          .summary =
              "fit: use a line fitted to the measured collective times; table: use those times "
              "directly",
          .default_value = std::string("fit"),
          .choices = {"fit", "table"}};
}

/// Returns the model that the rule decides by, or nothing if that is `model` itself.
[[nodiscard]] inline std::optional<TimeModel> fitted_model(const TimeModel& model,
                                                           const Options& complete) {
  return complete.is_word("costs", "fit") ? model.with_fitted_transfers() : std::nullopt;
}

/// Drops the default, so that the stored options match those of results without this option.
[[nodiscard]] inline Options without_default_costs(Options complete) {
  if (complete.is_word("costs", "fit")) complete.erase("costs");
  return complete;
}

}  // namespace mergewise::detail
