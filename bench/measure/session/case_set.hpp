// SPDX-License-Identifier: Apache-2.0
// Defines and plans a case set, which is a group of benchmark cases that are compared with each
// other. Its cases share the workload, the number of ranks and the compressor, and differ in their
// bucketing strategy.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/core/compressor_spec.hpp"
#include "bench/cost/profile.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/measure/cluster_check/link_survey.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/result.hpp"
#include "bench/runtime/collective/emulated_link.hpp"
#include "bench/runtime/timing/plan_benchmark.hpp"
#include "bench/strategies/strategy.hpp"
#include "workloads/workload.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The NCCL settings of a case in a sweep, if they differ from the config's own.
struct SweptCase {
  std::string changes;
  /// This and `not_used` override the set's members of the same names.
  std::string communicator{};
  std::string not_used{};
  /// The case runs on this replayer and this link instead of the set's. Neither is owned.
  Replayer* replayer = nullptr;
  const EmulatedLink* link = nullptr;
};

struct PlannedStrategy {
  std::string strategy;
  PlannedCase planned;
  std::uint64_t hash = 0;
  std::vector<Probe> probes;  ///< the candidate plans that a search timed
  bool cut_short = false;     ///< The budget ended the search early.
  std::string failure{};      ///< The error of a plan that the search tried. It fails the case.
  std::optional<CompressionError> error{};  ///< The compression error, which only rank 0 computes.
  std::optional<SweptCase> swept{};
  std::size_t choice = 0;                 ///< its index in the list of strategies that was planned
  std::optional<OtherPlan> other_plan{};  ///< Only rank 0 looks for it.
  bool within_optimal = true;
  std::optional<Options> named_options{};  ///< see CaseRecord

  /// Returns the strategy's id for display, followed by the settings that a sweep changes.
  [[nodiscard]] std::string label() const {
    return swept ? strategy + " " + swept->changes : strategy;
  }
};

/// A strategy that is not measured, and the reason.
struct SkippedStrategy {
  PlannedStrategy strategy;
  std::string reason;
  bool failed = false;
};

/// The result of a search that times candidate plans.
struct SearchOutcome {
  MergePlan plan;
  std::vector<Probe> probes;
  bool cut_short = false;
  std::string failure{};
};
using Searcher = std::function<SearchOutcome(const Strategy& strategy, const Options& options,
                                             const TimeModel& model)>;

struct CaseSet {
  std::string workload;
  std::int64_t batch = 1;
  std::optional<RatioFit> ratio;
  bool has_namesake = false;  ///< The run has the same model with another batch too.
  std::string times;
  std::string times_from;
  ChoiceConfig compressor{"none", {}};
  CompressorSpec spec{};  ///< the compressor's parameters, with the run's seed
  std::optional<CompressorCost>
      simulated_cost;   ///< what the steps wait for, instead of its kernels
  Topology topology{};  ///< of int8 and int4
  int ranks = 1;
  std::string profile_key;
  Profile profile;  ///< It may describe more ranks than run, if one GPU emulates several.
  std::vector<PlannedStrategy> strategies;  ///< the strategies that are measured
  std::vector<SkippedStrategy> left_out;
  std::string communicator;  ///< its description; "" on ranks that take no part
  std::string not_used;      ///< a communicator setting that had no effect, and why; else ""
  bool sweeps = false;       ///< Some cases run with other NCCL settings.
  std::optional<LinkModel> link;
  bool timed = true;  ///< Compute is simulated, so the slowdown from overlap cannot be measured.
  /// Iterations run as CUDA graphs, except in the pass that records spans. The slowdown from
  /// overlap cannot be measured then either.
  bool graphs = false;
  std::vector<std::string> hosts;  ///< host names by rank
  std::vector<std::string> flags;  ///< result flags that apply to every case
  HostList host_list;
  LinkSurvey neighbours;
  std::optional<GpuCompute> compute;
  std::vector<GpuClocks> clocks;  ///< by strategy; empty until GPUs have measured them all
  std::string range;  ///< the start of its blocks' names in profilers: "resnet50, batch 32"
};

/// Returns the names of the workload and the compressor, for progress messages.
[[nodiscard]] std::string title_of(const std::string& workload, const ChoiceConfig& compressor);
[[nodiscard]] inline std::string title_of(const CaseSet& set) {
  return title_of(set.workload, set.compressor) + requested_ratio_text(set.ratio);
}

/// Sets the compressor and its cost in the set and its profile. Call it before planning.
void compress_set(CaseSet& set, const ChoiceConfig& compressor, const CompressorCost& cost,
                  std::uint64_t run_seed);

/// Hashes the plan, the tensor sizes and the compressor. Ranks compare this hash before they replay
/// the plan.
[[nodiscard]] std::uint64_t hash_of(const CaseSet& set, const MergePlan& plan);

/// Describes a strategy that is skipped before it has a plan.
[[nodiscard]] SkippedStrategy leave_out(const ChoiceConfig& choice, const std::string& reason);

/// Plans each strategy for the set's profile. Searching strategies use `search`, or the performance
/// model if `search` is empty. A strategy that cannot send the compressor's messages goes to
/// `left_out`, with the reason.
void plan_strategies(CaseSet& set, const std::vector<ChoiceConfig>& strategies,
                     const Searcher& search = {});

/// Predicts these plans, and adds them to the set. Those without buckets go to `left_out`.
void add_ready_plans(CaseSet& set, const std::vector<ReadyPlan>& plans);

/// Keeps the `max_count` distinct plans with the shortest predicted iterations. It also keeps the
/// best plan that a training job can use, and those of `ddp`, `wfbp`, `optimal` and `robust`. Among
/// strategies with equal plans or predictions, the first one wins. The others go to `left_out`,
/// with the reason.
void keep_best(CaseSet& set, std::size_t max_count);

/// Returns every collective that these strategies and compressors use for this workload. The
/// all-reduce is always included, because optimal plans are computed from its cost. int8 and int4
/// are taken to exchange flat.
[[nodiscard]] std::vector<Collective> collectives_of(const std::vector<ChoiceConfig>& strategies,
                                                     const std::vector<ChoiceConfig>& compressors,
                                                     const Workload& workload);

/// Converts the set's strategies into the cases that the plan benchmark runs.
[[nodiscard]] std::vector<BenchmarkCase> benchmark_cases_of(const CaseSet& set);

/// Names each measured strategy, with the options that tell it from the others.
[[nodiscard]] std::vector<std::string> labels_of(const CaseSet& set);

}  // namespace mergewise
