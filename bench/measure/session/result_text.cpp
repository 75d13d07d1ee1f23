// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/result_text.hpp"

#include "bench/core/terminal.hpp"
#include "bench/measure/terminal/device_line.hpp"
#include "bench/measure/terminal/placement_summary.hpp"
#include "bench/verdict/run_text.hpp"

#include <fmt/format.h>

namespace mergewise {

std::string result_text(const Result& result, const std::string& advice, const std::string& costs) {
  const std::string summary = run_summary(result.cases, result.verdict);
  std::string details = fit_to_terminal(placement_summary(result.cases) + costs);
  if (!details.empty()) details += "\n";
  // The many tables of several jobs scroll away, so their summary comes last.
  return fmt::format("{}\n{}\n{}{}", fit_to_terminal(device_line(result)),
                     run_tables(result.cases, result.verdict), details,
                     result.verdict.jobs == 1 ? summary + advice : advice + summary);
}

}  // namespace mergewise
