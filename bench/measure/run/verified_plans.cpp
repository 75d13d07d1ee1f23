// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/verified_plans.hpp"

namespace mergewise {

// A missing wait shows only while a collective is held, so the job of one rank vouches for nothing.
std::optional<VerifiedPlans::Key> VerifiedPlans::key_of(const CaseSet& set,
                                                        const PlannedStrategy& strategy) {
  if (!set.shape.has_named_network() || strategy.swept) return std::nullopt;
  MergePlan unnamed = strategy.planned.plan;
  unnamed.strategy.clear();
  return Key{set.job, set.shape.running_ranks, hash_of(set, unnamed), strategy.stream};
}

void VerifiedPlans::mark(PlannedSet& set) const {
  for (PlannedStrategy& strategy : set.strategies) {
    const auto key = key_of(set.asked, strategy);
    strategy.was_verified = key && verified_.contains(*key);
  }
}

void VerifiedPlans::add(const PlannedSet& set, const BenchmarkResult& benchmark) {
  for (std::size_t i = 0; i < set.strategies.size(); ++i) {
    const auto key = key_of(set.asked, set.strategies[i]);
    if (key && benchmark.cases[i].verified) verified_.insert(*key);
  }
}

}  // namespace mergewise
