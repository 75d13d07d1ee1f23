// SPDX-License-Identifier: Apache-2.0
// Loads the workloads of a run config from built-in models, model files or profiles, and checks
// that they can be replayed. It uses no ranks, devices or clocks.
#pragma once

#include "bench/config/resolve_config.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/loaders/job_network.hpp"
#include "bench/loaders/profile_cases.hpp"
#include "bench/loaders/strategy_command.hpp"
#include "bench/plan/comm_ratio.hpp"
#include "bench/plan/job_key.hpp"
#include "workloads/workload.hpp"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The costs and plans of a result's cases that differ only in their strategy.
struct StoredSet {
  Profile profile;
  std::vector<ReadyPlan> plans{};
};

struct StoredSetKey {
  int ranks = 1;
  NetworkName network{};
  std::string compressor{};  ///< its label
  friend auto operator<=>(const StoredSetKey&, const StoredSetKey&) = default;
};

struct LoadedWorkload {
  Workload workload;
  /// The collective costs of a workload that came from a profile. They replace a calibration.
  CollectiveCosts costs;
  std::optional<int> accumulation{};  ///< the profile's micro-batches per iteration
  /// The profile without its tensors: options, dtype, and the costs of compressors, pack, unpack
  /// and update.
  Profile profile{};
  std::optional<ProfileCases> cases{};    ///< if empty, the config's choices apply unchanged
  std::optional<DType> converted_from{};  ///< the original dtype, if it was overridden
  /// The config's member of this name, with the profile's options.
  std::map<std::string, std::vector<ChoiceConfig>> strategies_by_compressor{};
  WorkloadConfig source{};  ///< what load_workload() was given; empty for any other workload
  std::vector<StrategyCommand> commands{};  ///< They join the strategies of every compressor.
  /// The sets of a result that is repeated. Nothing else is measured then.
  std::map<StoredSetKey, StoredSet> stored{};
  /// It has only the request, until the run has calibrated its link.
  std::optional<RatioFit> ratio{};

  [[nodiscard]] std::vector<Bytes> tensor_bytes() const;
  [[nodiscard]] bool has_copy_costs() const {
    return profile.pack != CostModel() || profile.unpack != CostModel();
  }
  [[nodiscard]] Bytes total_bytes() const;
  [[nodiscard]] std::vector<bool> vectors() const;  ///< whether each tensor is one-dimensional
};

[[nodiscard]] inline JobKey key_of(const LoadedWorkload& job, int ranks) {
  return job_key(job.workload.name, job.workload.batch, job.ratio, ranks);
}

/// Loads one workload. A built-in model gets its times from `accelerator`, which is an id or a
/// path. Model files and profiles contain their own times. `grad_dtype` overrides the workload's
/// dtype. Throws InputError for an invalid model, profile or accelerator.
[[nodiscard]] LoadedWorkload load_workload(const WorkloadConfig& config,
                                           const std::string& accelerator,
                                           std::optional<DType> grad_dtype = {});

/// Loads all workloads, each with its strategies and compressors. Unless the request names
/// compressors, each profile uses its own. Unless it names a dtype, all must have the same one.
/// Throws InputError for an invalid model, profile or accelerator, for strategies that cannot be
/// replayed, and for two workloads with the same name and batch size.
[[nodiscard]] std::vector<LoadedWorkload> load_workloads(const RunRequest& request);

/// Returns what the result of load_workloads() adds to the config.
[[nodiscard]] WorkloadFacts workload_facts(const std::vector<LoadedWorkload>& workloads);

/// These return what a run measures of a workload. The references point into the first two
/// arguments.
[[nodiscard]] const std::vector<ChoiceConfig>& compressors_of(const RunConfig& config,
                                                              const LoadedWorkload& loaded);
[[nodiscard]] const std::vector<ChoiceConfig>& strategies_of(const RunConfig& config,
                                                             const LoadedWorkload& loaded,
                                                             const ChoiceConfig& compressor);

/// Returns notes on the parts of the workload's profile that a run ignores, or predicts without
/// replaying them.
[[nodiscard]] std::vector<std::string> notes_on(const RunConfig& config,
                                                const LoadedWorkload& loaded);

/// Throws InputError if this workload cannot run with the config, such as for a compressor whose
/// costs its profile lacks, or for real GEMMs without layer shapes.
void check_workload(const RunConfig& config, const LoadedWorkload& workload);

/// Throws InputError if one iteration of simulated layers takes longer than the budget. With a
/// ratio, the caller must check this once the layer times are known.
void check_budget(const RunConfig& config, const Workload& workload);

/// Returns what follows a model's name in results, which tell workloads apart by name and batch.
[[nodiscard]] std::string name_suffix(const WorkloadConfig& config);

/// Returns the layer times of the config's model, which the caller has built, under its name in
/// results.
[[nodiscard]] Workload modeled_workload(const WorkloadConfig& config, const Model& model,
                                        const Accelerator& device);

/// Returns the workload of a profile from `file`. Throws InputError unless its tensors have whole
/// elements.
[[nodiscard]] LoadedWorkload workload_of_profile(Profile profile,
                                                 const std::filesystem::path& file);

}  // namespace mergewise
