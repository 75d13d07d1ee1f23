// SPDX-License-Identifier: Apache-2.0
// Converts the measurements of one case set into the records of result.json and trace.json.
#pragma once

#include "bench/measure/session/case_set.hpp"
#include "bench/result/result.hpp"
#include "bench/result/trace.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace mergewise {

/// Returns a record for each strategy of the set, even if its measurement is unfinished. A skipped
/// record follows for each strategy that was left out.
[[nodiscard]] std::vector<CaseRecord> make_records(const CaseSet& set,
                                                   const BenchmarkResult& benchmark,
                                                   std::size_t block, std::uint64_t seed);
/// Returns the timeline spans of all ranks, for the trace file.
[[nodiscard]] std::vector<TraceCase> make_traces(const CaseSet& set,
                                                 const BenchmarkResult& benchmark);
/// Returns an entry such as "resnet50/wfbp/none/4" for each measured block, in the order in which
/// the blocks ran.
[[nodiscard]] std::vector<std::string> order_of(const CaseSet& set,
                                                const BenchmarkResult& benchmark);

}  // namespace mergewise
