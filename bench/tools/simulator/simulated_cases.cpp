// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/simulated_cases.hpp"

#include <fmt/format.h>

namespace mergewise {

bool same_workload(const CaseRecord& a, const CaseRecord& b) {
  return of_workload_entry(key_of(a.job)) == of_workload_entry(key_of(b.job)) &&
         a.job.accelerator == b.job.accelerator && a.set.compressor == b.set.compressor;
}

SimulatedCases cases_in(SimulatedCases cases, const JobRanking& scenario) {
  return cases.subspan(scenario.cases.front(), scenario.cases.size());
}

std::string time_cell(Nanoseconds time) { return fmt::format("{:.2f}", time / 1e6); }

}  // namespace mergewise
