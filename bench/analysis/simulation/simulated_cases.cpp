// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/simulation/simulated_cases.hpp"

#include "bench/analysis/simulation/memory_fit.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>

namespace mergewise {
namespace {

bool same_scenario(const CaseRecord& a, const CaseRecord& b) {
  return same_workload(a, b) && a.cluster == b.cluster && a.gbps == b.gbps && a.ranks == b.ranks;
}

}  // namespace

std::vector<SimulatedCases> split_into_scenarios(SimulatedCases cases) {
  std::vector<SimulatedCases> scenarios;
  std::size_t begin = 0;
  for (std::size_t end = 1; end <= cases.size(); ++end) {
    if (end < cases.size() && same_scenario(cases[begin], cases[end])) continue;
    scenarios.push_back(cases.subspan(begin, end - begin));
    begin = end;
  }
  return scenarios;
}

bool same_workload(const CaseRecord& a, const CaseRecord& b) {
  return a.workload_key() == b.workload_key() && a.accelerator == b.accelerator &&
         a.compressor == b.compressor;
}

Nanoseconds ranked_time(const CaseRecord& record) {
  constexpr double kLast = std::numeric_limits<double>::infinity();
  return is_ranked(record) ? record.predicted_ns.value_or(kLast) : kLast;
}

Nanoseconds fastest_time(SimulatedCases set) {
  const auto least = std::min_element(
      set.begin(), set.end(),
      [](const CaseRecord& a, const CaseRecord& b) { return ranked_time(a) < ranked_time(b); });
  return ranked_time(*least);
}

std::string time_cell(Nanoseconds time) { return fmt::format("{:.2f}", time / 1e6); }

}  // namespace mergewise
