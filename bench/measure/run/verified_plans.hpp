// SPDX-License-Identifier: Apache-2.0
// Remembers the plans that a run has verified, because many of its jobs send the same messages
// among the same processes, and differ only in how long these are held.
#pragma once

#include "bench/measure/run/plan_cases.hpp"
#include "bench/runtime/timing/plan_benchmark.hpp"

#include <set>
#include <tuple>

namespace mergewise {

/// All ranks have the same plans and results, so they come to the same answers.
class VerifiedPlans {
 public:
  /// Sets `was_verified` of the set's strategies.
  void mark(PlannedSet& set) const;
  void add(const PlannedSet& set, const BenchmarkResult& benchmark);

 private:
  using Key = std::tuple<const LoadedWorkload*, int, std::uint64_t, CommunicationStream>;
  [[nodiscard]] static std::optional<Key> key_of(const CaseSet& set,
                                                 const PlannedStrategy& strategy);

  std::set<Key> verified_;
};

}  // namespace mergewise
