// SPDX-License-Identifier: Apache-2.0
// Defines the config that `mergewise run` measures, in which every value is decided. A run measures
// one case for each combination of workload, strategy, compressor and number of ranks.
// docs/reference/config.md describes every key.
#pragma once

#include "bench/config/node.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/core/dtype.hpp"
#include "bench/core/host_pace.hpp"
#include "bench/core/options.hpp"
#include "bench/core/run_modes.hpp"
#include "bench/core/units.hpp"

#include <nlohmann/json_fwd.hpp>

#include <algorithm>
#include <filesystem>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// A strategy or compressor that a config selects, written as `wfbp` or `{ddp: {cap_bytes:
/// 26214400}}`. The options are validated, and only those that the user gave are present.
struct ChoiceConfig {
  std::string id;
  Options options;
  std::vector<std::string> inherited{};  ///< the options that a profile or a plan file added

  /// Returns the options that the user gave, with numbers in place of texts such as "25MiB".
  [[nodiscard]] Options named_options() const {
    Options named;
    for (const auto& [name, value] : options.values()) named.set(name, in_own_unit(name, value));
    for (const std::string& name : inherited) named.erase(name);
    return named;
  }
  friend bool operator==(const ChoiceConfig& a, const ChoiceConfig& b) {
    return a.id == b.id && a.options == b.options;
  }
};

/// The ids and options that a config may use. The caller supplies them, because this library does
/// not depend on the strategies, models or devices. The two maps go from an id to its options.
struct ConfigVocabulary {
  std::vector<std::string> models;
  std::map<std::string, std::vector<OptionSpec>> strategies;
  std::map<std::string, std::vector<OptionSpec>> compressors;
  /// An optional callback that throws InputError if a compressor's options conflict.
  std::function<void(const ChoiceConfig&)> check_compressor{};
  std::vector<std::string> accelerators;
  std::vector<std::string> clusters;
  std::vector<std::string> devices;
  std::vector<std::string> collectives;
  /// The ids that `strategies: all` expands to, in order. If this is empty, it expands to all keys
  /// of `strategies`.
  std::vector<std::string> all_strategies{};
  /// An optional callback that turns another name of a GPU into its id, and returns other text as
  /// is.
  std::function<std::string(const std::string&)> accelerator_id{};
  /// An optional callback that validates a map of compressors' costs, and returns it as JSON.
  std::function<std::string(const Node&)> compressor_costs{};
  /// If false, accelerators and clusters are taken as they are written, as a result stores them.
  bool checks_hardware = true;
};

inline constexpr std::int64_t kMaxLoraRank = 4096;
inline constexpr int kOneForEachRank = std::numeric_limits<int>::max();

/// What becomes of a workload's batch if its layers are real and must reach a ratio.
enum class BatchRule {
  kSearched,
  /// With `min_backward`, it stays if it fits in memory and the link can be fitted to it.
  /// `batch_on_gpus` asks for that.
  kPreferred,
  kFixed  ///< It stays, or the job is not measured. --batch and `keep_batch` ask for that.
};

/// One entry of a config's `workloads`: `{model: resnet50, batch: 64}`, `{profile: FILE}` or
/// `{file: MODEL.yaml}`. Exactly one of `model`, `profile` and `file` is set. The config's paths
/// are relative to its directory, and are stored here as absolute paths.
struct WorkloadConfig {
  std::string model;            ///< A built-in id, a Hugging Face config or a name on the hub.
  std::int64_t batch = 0;       ///< The batch size of `model`. With 0, a command takes its default.
  std::int64_t image_size = 0;  ///< The side of an image in pixels. 0 selects the model's default.
  std::int64_t sequence_length = 0;  ///< In tokens. 0 selects the model's default.
  std::filesystem::path profile;     ///< A file with layer times and cost models.
  std::filesystem::path file;        ///< A file that describes the user's own model.
  /// The precision that the modeled layer times of `model` assume: "fp32", "tf32" or "bf16". An
  /// empty string selects the default.
  std::string arithmetic{};
  std::int64_t lora = 0;  ///< The rank of LoRA adapters on the linear layers. 0 adds none.
  /// The time of one all-reduce of all uncompressed gradients that the job shall have, divided by
  /// its backward pass. An entry with a list of values is read as one workload for each.
  std::optional<double> comm_ratio{};
  std::int64_t batch_on_gpus = 0;  ///< If it is not 0, use_batches_of() puts it in `batch` on GPUs.
  BatchRule batch_rule = BatchRule::kSearched;
  friend bool operator==(const WorkloadConfig&, const WorkloadConfig&) = default;
};

/// Gives each workload the batch of this device, and leaves it no other.
void use_batches_of(DeviceKind device, std::vector<WorkloadConfig>& workloads);

/// The networks that `link` names. Its lists combine as in a simulation.
struct NamedNetworks {
  std::vector<std::string> clusters{};  ///< ids in configs/clusters, or absolute paths
  std::vector<double> bandwidths_gbps{};
  std::vector<double> latencies_us{};  ///< of one message
  friend bool operator==(const NamedNetworks&, const NamedNetworks&) = default;
};

/// Specifies how the jobs of a config reach their `comm_ratio`.
struct RatioRule {
  /// A backward pass is never made shorter than this. The link is slowed instead. 0 slows no link.
  Nanoseconds min_backward_ns = 0;
  /// In every job with a ratio, a collective takes at least this long.
  Nanoseconds min_latency_ns = 0;
  /// Whether a ratio counts the compressor's message, and not the uncompressed gradients.
  bool of_compressed = false;

  /// Returns whether the link is fitted to such a batch, before any other batch is tried.
  [[nodiscard]] bool keeps(BatchRule batch) const {
    return batch == BatchRule::kFixed || (batch == BatchRule::kPreferred && min_backward_ns > 0);
  }
  friend bool operator==(const RatioRule&, const RatioRule&) = default;
};

/// The keys whose defaults depend on nothing else. A request and its config share them.
struct RunKeys {
  std::string name;  ///< Used in file names, so it has only letters, digits, '.', '_' and '-'.
  std::vector<WorkloadConfig> workloads;
  std::vector<ChoiceConfig> strategies;
  /// By a compressor's id, the strategies that it is measured with instead of `strategies`.
  std::map<std::string, std::vector<ChoiceConfig>> strategies_by_compressor;
  Placement placement = Placement::kSpread;
  /// An emulated link, which delays each collective until the time that it would take on a
  /// network with this latency and bandwidth has passed.
  struct Link {
    static constexpr double kMostUs = 1e9;
    static constexpr double kLeastGbps = 1e-6;
    static constexpr double kMostGbps = 1e6;
    double a_us = 0;  ///< The latency of a collective in microseconds, from 0 to kMostUs.
    double gbps = 0;  ///< The bandwidth in Gbit/s, from kLeastGbps to kMostGbps.
    /// A config writes `only_on_one_host` or `only_on_one_gpu`.
    LinkScope scope = LinkScope::kEverywhere;
    /// Whether a job with a ratio and real GEMMs on a GPU takes the batch that reaches
    /// `min_backward`, and gets the rate that gives the ratio, even one above `gbps`.
    bool follows_batch = false;
    friend bool operator==(const Link&, const Link&) = default;
  };
  /// A config has at most one of these two. Without either, the real network is measured.
  std::optional<Link> link;
  std::optional<NamedNetworks> networks;
  /// Settings of NCCL. A CTA is a CUDA thread block.
  struct Nccl {
    static constexpr int kMostCtas = 64;
    /// The minimum and maximum number of CTAs per collective, up to kMostCtas. With 0, NCCL
    /// decides.
    int min_ctas = 0;
    int max_ctas = 0;
    CtaPolicy cta_policy = CtaPolicy::kDefault;
    bool register_buffers = false;  ///< Whether NCCL registers the buffers for zero-copy access.
    UnevenShards uneven_shards = UnevenShards::kInPlace;  ///< A group call always groups them.
    MergeMode merge = MergeMode::kBuffer;
    friend bool operator==(const Nccl&, const Nccl&) = default;
  };
  std::optional<Nccl> nccl;
  /// Further NCCL settings, whose measurements are interleaved with those of `nccl`. Each entry is
  /// complete: it has the values of `nccl` for the keys that the file omits.
  std::vector<Nccl> nccl_sweep;
  /// The number of micro-batches per iteration. Only the last one sends gradients.
  int accumulation = 1;
  BufferMode buffers = BufferMode::kSlice;
  /// Specifies when a case has enough samples.
  struct Iterations {
    int block = 5;  ///< The iterations that one strategy runs before the next strategy runs.
    int max = 50;   ///< The maximum number of measured iterations per case.
    /// A case ends early once the half-width of its median's confidence interval is at most this
    /// fraction of the median.
    double target = 0.02;
    friend bool operator==(const Iterations&, const Iterations&) = default;
  } iterations;
  SearchMode search = SearchMode::kReplay;
  Nanoseconds budget_ns = 0;  ///< The wall-clock time limit of the whole run. 0 means no limit.
  std::uint64_t seed = 1;     ///< Seeds the order of the blocks, the bootstrap and the compressors.
  /// The timeout after which an unresponsive rank counts as failed.
  Nanoseconds deadline_ns = 60e9;
  /// Whether GPUs launch each iteration as a CUDA graph. The result then compares the iteration
  /// times with and without graphs.
  bool graphs = false;
  bool activity = false;  ///< Whether CUPTI records the GPUs' activity, to measure the overlap.

  std::filesystem::path source;  ///< The config file's path.
  RatioRule ratio_rule{};

  friend bool operator==(const RunKeys&, const RunKeys&) = default;
};

/// What a run measures. It is made once, from the user's request and the facts of the machine.
struct RunConfig : RunKeys {
  std::vector<ChoiceConfig> compressors{{"none", {}}};
  std::vector<int> ranks{1};  ///< The sizes of the jobs.
  /// At most so many processes run a job, and stand for all its ranks. It is no key.
  int processes = kOneForEachRank;
  DeviceKind device = DeviceKind::kCpu;
  /// Specifies how the forward and backward passes are executed.
  struct Compute {
    ComputeMode mode = ComputeMode::kTimed;
    /// The GPU whose layer times are modeled: an id in configs/accelerators, or an absolute path.
    std::string accelerator = "v100";
    Precision precision = Precision::kFp32;
    StreamPriority priority = StreamPriority::kNormal;
    ConvolutionMode convolutions = ConvolutionMode::kCudnn;
    /// Whether timed steps wait for the compressors' costs, instead of running their kernels. A
    /// config writes `compressors: simulated`. It needs ComputeMode::kTimed.
    bool simulated_compressors = false;
    /// The costs of simulated compressors by their id, as JSON in the form of a profile, or "".
    std::string compressor_costs{};
    /// It is set for real layers on GPUs, and only for those.
    std::optional<HostMode> host{};
    HostPace pace{};  ///< of an eager host. It is no key, but a repetition has that of its result.

    [[nodiscard]] bool is_paced() const { return host == HostMode::kEager; }
    friend bool operator==(const Compute&, const Compute&) = default;
  } compute;
  DType grad_dtype = DType::kFloat32;  ///< The gradient type of all workloads.
  RangeLevel nvtx = RangeLevel::kOff;
  /// Whether this process emits the ranges of its buckets because a profiler watches it, although
  /// nobody chose `nvtx`. It is no key, and may differ between ranks.
  bool is_profiled = false;

  /// Returns how many processes run a job of this many ranks.
  [[nodiscard]] int running_ranks(int of_job) const { return std::min(of_job, processes); }
  [[nodiscard]] int most_running_ranks() const { return running_ranks(std::ranges::max(ranks)); }
  /// Returns whether collectives are held to the times of a modeled network.
  [[nodiscard]] bool holds_collectives() const { return link || networks; }
  /// Returns whether steps are corrected to one speed of the machine. The model must know how long
  /// the collectives take, which it does not with other settings of NCCL, and a real link drifts in
  /// its own way unless it is slowed.
  [[nodiscard]] bool corrects_speed(bool has_slowed_link = false) const {
    return compute.mode == ComputeMode::kGemm && (holds_collectives() || has_slowed_link) &&
           nccl_sweep.empty();
  }
  /// Returns whether a single process stands for all ranks, so that nothing is really sent.
  [[nodiscard]] bool emulates_peers() const { return processes == 1; }

  friend bool operator==(const RunConfig&, const RunConfig&) = default;
};

/// Reads and validates a run config. Throws InputError for the first problem. The message starts
/// with "FILE:LINE:COLUMN: ", and has the invalid text, the valid values and the nearest match.
/// It rejects unknown and duplicate keys, wrong types, values out of range, missing files and more
/// than 10,000 cases. It also rejects duplicate workloads, strategies, compressors and numbers of
/// ranks, even if they are spelled differently. It does not check whether the device supports the
/// other settings. It opens no model file and no GPU, so it assumes that model files have shapes
/// and fp32 gradients, and that `ranks: all` means two ranks whose GPUs have bf16.
[[nodiscard]] RunConfig load_run_config(const std::filesystem::path& file,
                                        const ConfigVocabulary& vocabulary);
/// Like load_run_config(), for a parsed file. Relative paths start at the directory of `source`.
[[nodiscard]] RunConfig run_config_from(const Node& root, const std::filesystem::path& source,
                                        const ConfigVocabulary& vocabulary);

/// Returns whether the config's `strategies` is the word `all` or a list that contains it. Throws
/// InputError if the key is missing.
[[nodiscard]] bool names_all_strategies(const Node& root);

/// Serializes a config in the form of a config file, with its defaults filled in. Loading the
/// result gives an equal config, except for `source`.
[[nodiscard]] nlohmann::json to_json(const RunConfig& config);

/// Describes how `setting` differs from `base`, as in "max_ctas=4 register_buffers=true".
[[nodiscard]] std::string changes_of(const RunConfig::Nccl& setting, const RunConfig::Nccl& base);

/// Parses a duration such as "150s", "10m", "1.5h" or "500ms". A number without a unit is in
/// seconds. Throws InputError unless the duration is above 0 and at most 10000h.
[[nodiscard]] Nanoseconds parse_duration(const std::string& text);

}  // namespace mergewise
