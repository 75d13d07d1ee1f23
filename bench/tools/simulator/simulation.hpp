// SPDX-License-Identifier: Apache-2.0
// Implements `mergewise simulate`. It evaluates the performance model for every combination of
// workload, compressor, cluster, number of ranks and strategy, and starts no ranks.
#pragma once

#include "bench/config/json_member.hpp"
#include "bench/config/run_config.hpp"
#include "bench/config/simulate_config.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/cost/kernel_costs.hpp"
#include "bench/cost/profile.hpp"
#include "bench/loaders/job_network.hpp"
#include "bench/loaders/strategy_command.hpp"
#include "bench/plan/min_latency.hpp"
#include "bench/result/result.hpp"
#include "bench/settings/framework.hpp"
#include "workloads/model.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// A workload's layer times, which can be combined with any interconnect.
struct SimulatedWorkload {
  /// The tensors in the gradients' data type, with their costs. The profile's own costs of
  /// collectives only count if the simulation has no `networks`.
  Profile profile;
  std::int64_t batch = 1;
  std::string times = "given";  ///< how the layer times were obtained
  std::string times_from;
  std::string accelerator;  ///< "" where none was modeled
  /// The GPU on which compressor costs are modeled if the profile lacks them.
  std::optional<KernelDevice> kernels{};
  /// The indices of the `networks` whose cluster has this workload's accelerator. If it is empty,
  /// the workload is simulated on all of them.
  std::vector<std::size_t> networks{};
  std::string arithmetic{};          ///< of modeled layer times; "" for given ones
  std::int64_t sequence_length = 0;  ///< 0 unless a language model's layer times are modeled
  /// The shapes of a built-in model or a Hugging Face config. Without them, activations are
  /// unknown.
  std::shared_ptr<const Model> model{};
  std::string model_id{};          ///< what build_model() takes to build it with another input
  bool has_default_batch = false;  ///< Neither the user nor a file chose `batch`.
  MemoryConfig memory{};
  bool has_bf16 = true;   ///< It is false if the GPU is known to lack that type.
  bool unfitted = false;  ///< whether the GPU of modeled layer times was fitted to no published run
  /// What a micro-batch would take at the GPU's peak rate. It is 0 without modeled layer times.
  Nanoseconds peak_ns = 0;
  std::optional<Nanoseconds> optimizer_ns{};  ///< for all weights, if it follows from a measurement
  /// The same workload in the other usual arithmetic, if the user named none.
  std::shared_ptr<const SimulatedWorkload> other_arithmetic{};
  /// In a Simulation, it has only the request. Each scenario gets a copy of the workload that meets
  /// it.
  std::optional<RatioFit> ratio{};
  bool is_measured = false;    ///< The user's times are those of this workload.
  std::set<JobInput> given{};  ///< The user gave these for its jobs, as flags or as keys.
  /// The config's emulated link or named network, if the profile has its costs. The job is then a
  /// replay, which has no optimizer and needs little memory. Its `costs` are left empty.
  std::optional<HeldCosts> link{};
  std::optional<RealLayers> real_layers{};  ///< if it predicts a replay that has them

  /// Returns whether it is known as a language model.
  [[nodiscard]] bool is_language_model() const { return model && model->is_language_model(); }
  /// Returns whether it also computes its loss and checkpoints as those of Transformers do.
  [[nodiscard]] bool is_of_transformers() const {
    return is_language_model() && (!model->recorded || model->recorded->checkpointing);
  }
  /// Returns whether the saved tensors of its blocks are known well enough to advise on them.
  [[nodiscard]] bool has_known_blocks() const {
    return model && model->recorded ? model->recorded->runs.size() > 1 : is_language_model();
  }
};

/// A link whose kind nobody stated, and the cluster as it would be with the other plausible kind.
struct AssumedLink {
  LinkKind other;
  Cluster cluster;
};

/// Why no healthy job of this description has the measured times.
enum class Implausible { kNothing, kLongStep, kShortStep, kFastCompute };

/// What the user's measured steps have changed.
struct StepFit {
  MeasuredSteps measured{};
  std::string layers{};     ///< sentences on the layer times, which hold on all networks
  std::string finding{};    ///< on the fitted rate or slowdown, without a full stop, or ""
  bool finds_rate = false;  ///< whether that sentence gives the rate between nodes
  std::string doubt{};      ///< what the times leave open, or else ""
  Implausible implausible = Implausible::kNothing;
  Nanoseconds expected_ns = 0;       ///< the step or the compute that the description implies
  bool reaches_stated_rate = false;  ///< The network fits at most a tenth below its description.
  double compute_ratio = 1;  ///< the measured compute over the modeled one, if both are known
};

/// A cluster's interconnect at one bandwidth.
struct SimulatedNetwork {
  Cluster cluster;
  double gbps = 0;  ///< between nodes; 0 if the cluster has published or measured costs
  /// The cluster's own GPU, if the config names none. Workloads without `kernels` use it.
  std::optional<KernelDevice> kernels{};
  std::vector<AssumedLink> assumed{};
  bool fitted_network = false;  ///< whether the rate between nodes comes from a measured step
  bool fitted_node = false;     ///< the same for the link inside a node
  /// Fitted slowdowns of compute, which replace those of the links' kinds.
  std::optional<double> network_slowdown{};
  std::optional<double> node_slowdown{};
  std::string
      nodes{};  ///< the cluster's name without the latency, which it has if several are simulated
  std::optional<Cluster> with_rdma{};  ///< the cluster at its line rate, if TCP is only assumed
  bool is_measured = false;            ///< The user's times are those of this network.

  [[nodiscard]] std::optional<double> slowdown(int ranks) const {
    return ranks > cluster.gpus_per_node ? network_slowdown : node_slowdown;
  }
};

/// What the user has said about the setting that the job has today.
struct StatedSetting {
  std::optional<DataParallelism> parallelism{};
  std::vector<ChoiceConfig> entries{};  ///< those of `ddp` and `fsdp`, with their options
  bool is_measured = false;             ///< The user gave its times.
  /// The entries of the only strategy, if it is another fixed rule. The first is the user's.
  std::vector<ChoiceConfig> rules{};
};

/// The inputs of a simulation, which covers the Cartesian product of all lists. Without `networks`,
/// each workload uses the number of ranks of its own profile, and `ranks` is empty.
struct Simulation {
  std::string name;
  JsonMember config;  ///< for the result
  std::vector<SimulatedWorkload> workloads;
  std::vector<SimulatedNetwork> networks;
  std::vector<int> ranks;
  std::vector<ChoiceConfig> compressors{{"none", {}}};  ///< empty: each profile's own
  std::vector<ChoiceConfig> strategies;
  std::vector<std::string> notes{};  ///< for the user, such as ignored parts of profiles
  bool uses_flags = false;  ///< Flags describe the job, so an answer names flags and not keys.
  StatedSetting stated{};   ///< It stays if other `strategies` are planned.
  bool tries_compressors = true;  ///< whether the advice adds 16 bits and int8 to `compressors`
  std::optional<Framework> framework{};  ///< the one that the advice is for
  StepFit fit{};
  /// Their cases follow those of `strategies`. They run one at a time, and none again after its
  /// timeout.
  std::vector<StrategyCommand> commands{};
  RatioRule ratio_rule{};
  /// By a compressor's id, the strategies that it has instead of `strategies`.
  std::map<std::string, std::vector<ChoiceConfig>> strategies_by_compressor{};
  bool ranks_clusters = false;  ///< Each case is also predicted without the slowdown of compute.
};

/// Loads everything that the config names, and fits it to the measured steps. Throws an InputError
/// that names the cause for:
/// - an invalid config, or two workloads that the result could not tell apart;
/// - a profile without ranks, if there are no clusters;
/// - a bandwidth for a cluster that has published costs;
/// - a compressor that has neither costs nor an accelerator to model them on.
[[nodiscard]] Simulation load_simulation(const SimulateConfig& asked,
                                         std::optional<Framework> framework = std::nullopt);

/// A result is complete up to this many cases, and this many tensors summed over all cases. A
/// larger result is compact: its cases have no plan and no predicted spans, and it has one profile
/// for each workload, without the costs of collectives.
inline constexpr std::size_t kMaxFullCases = 500;
inline constexpr std::size_t kMaxFullTensors = 500'000;

/// Simulates all cases. From the outermost loop inwards, their order is workloads, compressors,
/// networks, ranks and strategies. The result does not depend on `threads`, which must be at least
/// 1. A case that a strategy or a cluster does not support gets the status `skipped` and a reason.
/// Throws InputError for a workload that cannot be planned at all.
[[nodiscard]] Result simulate(const Simulation& simulation, int threads);

struct Scenario;
class ScenarioList;
class TimeModel;

/// A scenario whose cases have just been planned. Only `scenario` outlives the observer's call.
struct PlannedScenario {
  const Scenario* scenario;
  const TimeModel* model;
  std::span<const CaseRecord> records;
  bool is_compact;  ///< whether the result will drop the plans
};
using ScenarioObserver = std::function<void(const PlannedScenario&)>;

/// Does the same for the scenarios of `list`, and calls `observe` once for each that has a profile.
/// Several threads call it at once.
[[nodiscard]] Result simulate(const Simulation& simulation, const ScenarioList& list, int threads,
                              const ScenarioObserver& observe);

/// Returns each of the config's clusters at each of its latencies and bandwidths. Throws
/// InputError.
[[nodiscard]] std::vector<SimulatedNetwork> load_networks(const SimulateConfig& config);
/// Returns the networks that a run's config names, with their costs for its ranks. Throws
/// InputError if one cannot have them.
[[nodiscard]] std::vector<NamedNetwork> load_named_networks(const RunConfig& config);

}  // namespace mergewise
