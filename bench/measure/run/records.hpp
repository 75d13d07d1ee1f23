// SPDX-License-Identifier: Apache-2.0
// Defines what is observed of a case set, and converts it into the records of result.json and
// trace.json.
#pragma once

#include "bench/measure/cluster_check/link_survey.hpp"
#include "bench/measure/run/plan_cases.hpp"
#include "bench/result/trace.hpp"
#include "bench/runtime/timing/plan_benchmark.hpp"

namespace mergewise {

/// Where the cases of a set run.
struct Site {
  std::vector<std::string> hosts{};  ///< host names by rank
  HostList host_list{};
  Flags flags{};  ///< result flags that apply to every case
  LinkSurvey neighbours{};
  Topology topology{};         ///< of int8 and int4
  std::string communicator{};  ///< its description; "" on ranks that take no part
  std::string not_used{};      ///< a setting that had no effect, and why; else ""
};

struct Samples {
  BenchmarkResult benchmark;
  std::vector<GpuClocks> clocks{};  ///< by strategy; none on CPUs
};

struct SetRecords {
  const RunSettings& settings;
  const PlannedSet& set;
  Site site{};

  [[nodiscard]] std::string profile_key() const;
  /// Returns a record for each strategy of the set, even if its measurement is unfinished. A
  /// skipped record follows for each strategy that was left out.
  [[nodiscard]] std::vector<CaseRecord> cases(const BenchmarkResult& benchmark,
                                              const std::vector<GpuClocks>& clocks = {}) const;
  /// Returns the timeline spans of all ranks.
  [[nodiscard]] std::vector<TraceCase> traces(const BenchmarkResult& benchmark) const;
  /// Returns an entry such as "resnet50/wfbp/none/4" for each block, in the order in which they
  /// ran.
  [[nodiscard]] std::vector<std::string> order(const BenchmarkResult& benchmark) const;
};

}  // namespace mergewise
