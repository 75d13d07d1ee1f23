// SPDX-License-Identifier: Apache-2.0
// Holds what a user asks of a run: a config file, with any flags applied. resolve_config() turns it
// into the config that runs. docs/reference/config.md describes every key.
#pragma once

#include "bench/config/run_config.hpp"

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The map `compute` or `compute_on_gpus`. RunConfig::Compute describes the members.
struct ComputeRequest {
  std::optional<ComputeMode> mode{};
  std::optional<std::string> accelerator{};
  std::optional<Precision> precision{};
  std::optional<StreamPriority> priority{};
  ConvolutionMode convolutions = ConvolutionMode::kCudnn;
  std::optional<bool> simulated_compressors{};
  std::string compressor_costs{};
  std::optional<HostMode> host{};
  HostPace pace{};
};

/// The key `ranks`: world sizes, or none for the word `all`.
struct RankChoice {
  std::vector<int> numbers{};
  [[nodiscard]] bool is_all() const { return numbers.empty(); }
};

/// What --link gave: nothing, a latency and a rate, or the word `real`.
enum class LinkFlag { kNone, kEmulated, kReal };

/// The flags that mean more than a new value of their key.
struct RunFlags {
  /// --device. It moves a config for CPUs to all GPUs, and takes it off its emulated link.
  std::optional<DeviceKind> device{};
  /// --ranks with one number: how many local ranks start. A config's list of several stays.
  std::optional<int> ranks{};
  std::vector<int> swept_ranks{};  ///< --ranks with several numbers
  /// --arithmetic. It is the precision if the layers are real, and otherwise has no effect here.
  std::optional<Precision> arithmetic{};
  std::optional<HostMode> host{};  ///< --host. It applies to `compute_on_gpus` too.
  LinkFlag link = LinkFlag::kNone;
};

/// What nobody named is empty, if its default depends on the device, the machine or the workloads.
struct RunRequest : RunKeys {
  std::vector<ChoiceConfig> compressors;  ///< If it is empty, each profile uses its own.
  bool all_compressors = false;           ///< "all": those that suit the gradient dtype
  bool all_strategies = false;            ///< "all": those whose costs a profile contains
  std::optional<DType> grad_dtype;
  std::optional<DeviceKind> device;
  std::optional<std::string> collective;
  std::optional<RankChoice> ranks;
  /// `link.ranks`: the size of the job if a single GPU runs it, on whatever network; otherwise 0.
  int ranks_of_one_gpu = 0;
  std::optional<int> processes;  ///< Only a repetition has them, whose `ranks` are final too.
  bool names_placement = false;
  bool takes_enough_samples = false;  ///< `iterations.max` is the word `enough`.
  ComputeRequest compute;
  std::optional<ComputeRequest> compute_on_gpus;  ///< It replaces `compute` on GPUs.
  std::optional<RangeLevel> nvtx;
  RunFlags flags;

  /// The default mode on CPUs. A job that flags describe has real layers there too.
  ComputeMode mode_on_cpus = ComputeMode::kTimed;
  /// Whether every workload has the shapes that real GEMMs need. The config's reader opens no model
  /// file, so it counts only profiles as having none, and a caller that runs on GPUs corrects that.
  bool has_layer_shapes = true;
};

/// Reads and validates a parsed run config. Relative paths start at the directory of `source`.
/// Throws like load_run_config().
[[nodiscard]] RunRequest run_request_from(const Node& root, const std::filesystem::path& source,
                                          const ConfigVocabulary& vocabulary);

/// Reads all keys of that config but its workloads and strategies, which are the only ones whose
/// files it opens. Throws like load_run_config().
[[nodiscard]] RunRequest run_settings_from(const Node& root, const std::filesystem::path& source,
                                           const ConfigVocabulary& vocabulary);

/// Returns the request that names every value of a config, so that no default can change it.
[[nodiscard]] RunRequest request_to_repeat(const RunConfig& config);

/// Throws InputError if the request has more than 10,000 cases.
void check_case_count(const RunRequest& request);

}  // namespace mergewise
