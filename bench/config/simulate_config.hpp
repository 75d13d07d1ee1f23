// SPDX-License-Identifier: Apache-2.0
// Loads and validates the config file of `mergewise simulate`, which predicts iteration times with
// the performance model and starts no ranks. docs/reference/config.md describes every key.
#pragma once

#include "bench/config/memory_config.hpp"
#include "bench/config/node.hpp"
#include "bench/config/run_request.hpp"
#include "bench/core/error.hpp"

#include <nlohmann/json_fwd.hpp>

#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace mergewise {

/// Describes nodes without a cluster file, or overrides these values of every cluster.
struct HardwareConfig {
  std::optional<int> gpus_per_node;
  std::optional<double> node_gbps;  ///< The rate between the GPUs of a node, in Gbit/s.
  std::optional<double> network_latency_us;
  std::string transport{};  ///< "tcp", "rdma", or "" if it is not given.
  std::string node_link{};  ///< "nvlink", "pcie", "host", or "" if it is not given.
  friend bool operator==(const HardwareConfig&, const HardwareConfig&) = default;
};

/// The user's own step times, of the first workload on the first cluster and number of ranks.
struct MeasuredSteps {
  std::optional<double> compute_ms;      ///< Without communication.
  std::optional<double> step_ms;         ///< With the present setting, and without compression.
  std::optional<double> optimizer_ms{};  ///< The update on one rank. Both times above include it.
  friend bool operator==(const MeasuredSteps&, const MeasuredSteps&) = default;
};

/// How the user's job is distributed today.
enum class DataParallelism { kDdp, kFsdp };

/// The values of a job that its description may leave open.
enum class JobInput {
  kBatch,
  kSequenceLength,
  kImageSize,
  kAccumulation,
  kGpu,
  kArithmetic,
  kGradDtype,
  kCluster,
  kRanks,
  kNodes,
  kGpusPerNode,
  kNodeGbps,
  kNetworkLatency
};

/// A validated simulation config. Every combination of the entries of its lists is one case.
struct SimulateConfig {
  std::string name;  ///< Used in file names, so it has only letters, digits, '.', '_' and '-'.
  std::vector<WorkloadConfig> workloads;
  std::vector<ChoiceConfig> strategies;
  std::vector<ChoiceConfig> compressors{{"none", {}}};
  /// False if `compressors` came from the command line, not the file.
  bool own_compressors = true;
  /// The GPUs whose layer times are modeled, as ids in configs/accelerators or absolute paths. Each
  /// built-in model is simulated on each of them.
  std::vector<std::string> accelerators{"v100"};
  /// The clusters, as ids in configs/clusters or absolute paths. If this and `hardware` are empty,
  /// and there is no `link`, all workloads must be profiles. Each then uses its own collective
  /// costs and its own number of ranks, and `ranks` and `bandwidths_gbps` are empty too.
  std::vector<std::string> clusters;
  std::vector<int> ranks;  ///< The world sizes to simulate.
  /// Every cluster is simulated with each of these network bandwidths, in Gbit/s. If this is empty,
  /// the clusters keep their own bandwidths.
  std::vector<double> bandwidths_gbps;
  /// Overrides the workloads' gradient type with "fp32", "fp16" or "bf16".
  std::optional<std::string> grad_dtype;
  /// Overrides the workloads' number of micro-batches per iteration.
  std::optional<int> accumulation;
  /// The next four members are cost models that are not parsed yet, because this library does not
  /// depend on the cost library. `compressor_costs` has the form {ID: {compress, decompress}}.
  /// `pack`, `unpack` and `update` are one cost model each: for copying a bucket into its fusion
  /// buffer, for copying it back, and for the optimizer's update.
  std::optional<Node> compressor_costs;
  std::optional<Node> pack;
  std::optional<Node> unpack;
  std::optional<Node> update;

  std::filesystem::path source;  ///< The config file's path.
  /// The parsed file. Errors that appear only when the clusters or models are loaded use it to
  /// report a line and column.
  std::optional<Node> root;
  std::optional<HardwareConfig> hardware{};
  MemoryConfig memory{};
  MeasuredSteps measured{};
  bool checkpointing = false;  ///< Whether the job checkpoints the activations of its blocks.
  DataParallelism parallelism = DataParallelism::kDdp;
  /// The user's words for `accelerators`, such as "NVIDIA H100 PCIe". It is empty for the default.
  std::vector<std::string> accelerator_names{};
  /// Every network is simulated with each of these latencies, in microseconds. It is empty unless
  /// there are several, and `hardware` then has the first.
  std::vector<double> latencies_us{};
  /// Whether the user has named `parallelism`. Otherwise its default of DDP says nothing.
  bool names_parallelism = false;
  /// The flags that were given, if flags and not a file describe the job. The members above then
  /// have defaults in place of the other flags.
  std::optional<std::set<JobInput>> flags{};
  RatioRule ratio_rule{};
  /// What a run would measure, if this is its config, and that has no clusters. The
  /// simulation then predicts that replay. The workloads and strategies above replace its own.
  std::optional<RunConfig> replay{};
  /// By a compressor's id, the strategies that it has instead of `strategies`. It is empty until
  /// use_strategies_by_compressor() is called.
  std::map<std::string, std::vector<ChoiceConfig>> strategies_by_compressor{};
  /// Whether the strategies are ranked on each cluster, with and without the slowdown of compute.
  bool ranks_clusters = false;

  /// Returns whether there is no cluster, so that the costs are the profiles' own or the link's.
  [[nodiscard]] bool uses_own_costs() const { return clusters.empty() && !hardware; }
  [[nodiscard]] bool predicts_replay() const { return replay.has_value(); }
};

/// Makes these the clusters, bandwidths and latencies that the config simulates.
void use_networks(SimulateConfig& config, const NamedNetworks& networks);
/// Throws InputError if the config names networks, and the workload has a ratio or its own costs
/// of collectives, which would replace theirs.
void check_suits_network(const RunConfig& config, const std::string& workload, bool has_ratio,
                         bool has_own_costs);

/// Returns kFsdp if `fsdp` is the only strategy, or if all of its entries have options.
[[nodiscard]] DataParallelism implied_parallelism(const std::vector<ChoiceConfig>& strategies);
/// These two throw InputError for times that contradict each other, and for too many cases.
void check(const MeasuredSteps& measured);
void check_case_count(const SimulateConfig& config);

/// Reads and validates a simulation config. Throws InputError for the first problem, with a message
/// that starts with "FILE:LINE:COLUMN: ".
/// It rejects unknown keys, invalid values, duplicates, missing files, more than 200,000 cases and
/// accelerators that no workload uses. Without `clusters`, it also rejects bandwidths, simulated
/// ranks and workloads that are not profiles. The contents of the cost models are validated later,
/// when the caller parses them.
[[nodiscard]] SimulateConfig load_simulate_config(const std::filesystem::path& file,
                                                  const ConfigVocabulary& vocabulary);
/// Like load_simulate_config(), for a parsed file. Relative paths start at the directory of
/// `source`.
[[nodiscard]] SimulateConfig simulate_config_from(const Node& root,
                                                  const std::filesystem::path& source,
                                                  const ConfigVocabulary& vocabulary);

/// A run accepts the job, but measures a real network for which no profile has costs.
class UnknownNetworkError : public InputError {
 public:
  using InputError::InputError;
};

/// Returns the simulation that predicts the run of this request. Of its file `root`, only the keys
/// that a run ignores are read. Throws InputError if a run would refuse the request, and
/// UnknownNetworkError.
[[nodiscard]] SimulateConfig simulation_of_run(const RunRequest& request, const Node& root,
                                               const ConfigVocabulary& vocabulary);

/// Reads a config of either command, for hardware that the caller adds. It leaves out the file's
/// link, clusters, ranks and measured times, and slows no link. A run's GPU stays the default.
/// Throws like load_simulate_config().
[[nodiscard]] SimulateConfig config_without_hardware(const Node& root,
                                                     const std::filesystem::path& source,
                                                     const ConfigVocabulary& vocabulary);
/// Reads the key `strategies_by_compressor` from `config.root`, which must be set. Throws
/// InputError with the location.
void use_strategies_by_compressor(SimulateConfig& config, const ConfigVocabulary& vocabulary);

/// Serializes a config in the form of a config file. The cost models are left out, so the caller
/// that parses them must add them.
[[nodiscard]] nlohmann::json to_json(const SimulateConfig& config);
[[nodiscard]] nlohmann::json to_json(const HardwareConfig& hardware);
[[nodiscard]] nlohmann::json to_json(const MeasuredSteps& measured);

}  // namespace mergewise
