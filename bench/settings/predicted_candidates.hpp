// SPDX-License-Identifier: Apache-2.0
// Finds the settings of DDP that are worth comparing under the performance model.
#pragma once

#include "bench/result/result.hpp"
#include "bench/settings/bucket_caps.hpp"
#include "bench/settings/choice.hpp"

#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// The bucket boundaries that need no new search. Either is empty if it is not known.
struct KnownPlans {
  std::vector<std::size_t> best{};      ///< the optimum, or the fastest plan if its search gave up
  std::vector<std::size_t> best_cap{};  ///< the plan of the best single cap
  bool search = true;                   ///< whether to search for those that are not known
  std::string best_strategy = "optimal";  ///< the strategy that planned `best`
  std::vector<Bytes> named_caps{};        ///< the single caps that cases of `ddp` have
};

/// Returns what the cases of one profile have found.
[[nodiscard]] KnownPlans known_plans(std::span<const CaseRecord* const> cases);

/// Returns `current` first. DDP's default, named and round caps, the best single cap and short
/// lists follow, unless they repeat earlier buckets. Searches that cannot gain 1 % are left out.
/// With find_unused_parameters there are only round caps, since a list would depend on the order in
/// which the parameters are registered. The model must have a transfer cost.
[[nodiscard]] std::vector<Candidate> predicted_candidates(const TimeModel& model,
                                                          const std::string& compressor,
                                                          const DdpSetting& current,
                                                          KnownPlans known = {});

}  // namespace mergewise
