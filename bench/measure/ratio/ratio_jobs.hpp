// SPDX-License-Identifier: Apache-2.0
// Brings the workloads of a run to the ratios that its config asks for.
#pragma once

#include "bench/loaders/load_workloads.hpp"
#include "bench/measure/ratio/batch_search.hpp"

#include <nlohmann/json_fwd.hpp>

#include <functional>
#include <map>
#include <string>
#include <vector>

namespace mergewise {

/// What an earlier launch, or an earlier part of this run, chose for a job.
struct KeptFit {
  std::int64_t batch = 1;
  RatioFit fit;
};
using KeptFits = std::map<std::string, KeptFit>;  ///< by job_id()

/// fitted_jobs_of() extracts the chosen layer times and batches from a result, as JSON that is
/// small enough to send to all ranks. kept_fits() reads that JSON.
[[nodiscard]] nlohmann::json fitted_jobs_of(const nlohmann::json& result);
[[nodiscard]] KeptFits kept_fits(const nlohmann::json& fitted_jobs);

/// The ranks that a job runs on.
struct RatioSite {
  int ranks = 1;
  /// Returns a job's profile with its first compressor. With `to_slow`, it has the costs to which a
  /// slowed link adds its waits.
  std::function<Profile(const LoadedWorkload&, bool to_slow)> profile;
  /// Without a clock, simulated layers keep their times, and GEMMs get batch 1.
  bool has_clock = true;
  /// Returns a search over the batches of a workload. The workload outlives it.
  std::function<BatchSearch(const LoadedWorkload&)> search{};
  RatioRule rule{};
  /// Returns how many ranks of a host exchange a job's compressed gradients as one.
  std::function<int(const LoadedWorkload&)> ranks_per_host = [](const LoadedWorkload&) {
    return 1;
  };
};

/// Returns the job of each workload that asks for a ratio, by the workload's address. Those of a
/// repeated result are left out, because they have their ratio. Of the ratios of a model that lead
/// to one batch on an unslowed link, all but the nearest are skipped.
[[nodiscard]] std::map<const LoadedWorkload*, LoadedWorkload> fit_ratios(
    const std::vector<LoadedWorkload>& workloads, const RatioSite& site, const KeptFits& kept);

}  // namespace mergewise
