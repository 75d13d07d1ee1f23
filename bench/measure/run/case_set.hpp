// SPDX-License-Identifier: Apache-2.0
// Lists the case sets of a run. The cases of a set are compared with each other. They share the
// workload, the number of ranks and the compressor, and differ in their bucketing strategy.
#pragma once

#include "bench/core/compressor_spec.hpp"
#include "bench/loaders/stream_choice.hpp"
#include "bench/measure/run/run_settings.hpp"
#include "bench/result/result.hpp"

#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// What is asked of a set.
struct CaseSet {
  /// It is not owned. Once a `comm_ratio` is fitted, it has the chosen layer times or batch.
  const LoadedWorkload* job = nullptr;
  JobShape shape{};
  ChoiceConfig compressor{"none", {}};
  CompressorSpec spec{};                           ///< with the run's seed
  std::optional<CompressorCost> simulated_cost{};  ///< what steps wait for instead of kernels
  std::vector<ChoiceConfig> strategies{};          ///< none if a result's plans are repeated
  std::vector<ReadyPlan> stored_plans{};           ///< of that result
  std::vector<StrategyCommand> commands{};
  StreamChoice streams{};

  [[nodiscard]] int ranks() const { return shape.ranks; }
  /// Returns null unless it repeats a set of a result.
  [[nodiscard]] const StoredSet* stored() const;
  [[nodiscard]] std::optional<LinkWaits> waits() const {
    return job->ratio && job->ratio->slowed ? std::optional(job->ratio->slowed->waits)
                                            : std::nullopt;
  }
  /// Returns the latency and the rate to which its collectives are held, with any waits.
  [[nodiscard]] std::optional<RunConfig::Link> held_link() const;
  /// Returns why its named network cannot send this collective, or "".
  [[nodiscard]] std::string refusal(Collective collective) const;
  /// Returns why its named network cannot send the compressor's messages, or "".
  [[nodiscard]] std::string refusal() const;
  /// Returns the key that its cases will have.
  [[nodiscard]] SetKey key() const;
  /// Counts the plans of the strategies, of commands and of a repeated result.
  [[nodiscard]] std::size_t plan_count() const;
  /// Returns a set for each of these plans, which has only that one.
  [[nodiscard]] std::vector<CaseSet> single_cases() const;
  /// Names the set in messages: "resnet50 with topk, comm_ratio 2".
  [[nodiscard]] std::string title() const;
  [[nodiscard]] std::string title_with_ranks() const;
  /// Returns "4 ranks", and the name of any named network.
  [[nodiscard]] std::string ranks_title() const;
};

[[nodiscard]] CaseSet set_of(const RunConfig& config, const LoadedWorkload& job,
                             const JobShape& shape, const ChoiceConfig& compressor);

/// Returns the sets in the order in which they are measured, without the `finished` ones. They
/// point into `settings`.
[[nodiscard]] std::vector<CaseSet> list_sets(const RunSettings& settings,
                                             const std::set<SetKey>& finished = {});

/// Returns a digest of the costs of these networks in a run of so many workloads, or "" if there
/// are none.
[[nodiscard]] std::string digest_of_networks(std::span<const NamedNetwork> networks,
                                             std::size_t workloads);

/// Returns the keys of the sets that these records belong to, for list_sets().
[[nodiscard]] std::set<SetKey> sets_of(const std::vector<CaseRecord>& records);

/// Returns the start of the set's names in profilers: "resnet50, batch 32".
[[nodiscard]] std::string range_of(const RunConfig& config, const CaseSet& set);

}  // namespace mergewise
