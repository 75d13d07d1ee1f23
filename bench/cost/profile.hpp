// SPDX-License-Identifier: Apache-2.0
// Defines the profile, which has a model's layer times and the cost models of communication,
// compression and copies. Every bucketing plan is made from a profile. This header also reads and
// writes the file format, which docs/reference/formats.md describes.
#pragma once

#include "bench/config/node.hpp"
#include "bench/core/compressor_spec.hpp"
#include "bench/core/dtype.hpp"
#include "bench/core/options.hpp"
#include "bench/core/segment.hpp"
#include "bench/core/units.hpp"
#include "bench/cost/cost_model.hpp"

#include <nlohmann/json_fwd.hpp>

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The value of the key `schema` in a profile file.
inline constexpr const char* kProfileSchema = "mergewise/profile/1";
/// The maximum number of tensors in a profile.
inline constexpr std::size_t kMostTensors = 5'000'000;
/// The maximum total size of all tensors. Up to it, a double holds every size exactly.
inline constexpr Bytes kMostBytes = Bytes{1} << 53;
/// The largest share of its speed that compute may lose to a collective.
inline constexpr double kMaxSlowdown = 0.95;

/// One gradient tensor of a model.
struct ProfileTensor {
  std::string name;
  Bytes bytes = 0;  ///< The size of the uncompressed gradient. It may be 0.
  /// The backward time from when the previous tensor is ready until this one is.
  Nanoseconds backward_ns = 0;
  std::optional<Nanoseconds> forward_ns;  ///< This tensor's share of the forward pass, if known.
  std::string layer;                      ///< The name of the tensor's layer. Empty if unknown.
  std::vector<std::int64_t> shape;        ///< The dimensions. Empty if unknown.
  /// The tensor's position in the order in which the model registers its parameters. Only the
  /// relative order matters.
  std::optional<std::int64_t> registered{};
  /// The name of the element type if it differs from the profile's grad_dtype, and otherwise empty.
  /// Any name is valid. It matters because DDP never mixes types in a bucket.
  std::string dtype{};
  bool recomputed = true;  ///< Whether a checkpoint of the tensor's block repeats `forward_ns`.
  /// Whether the parameter is trainable but gets no gradient. DDP all-reduces zeros for it, FSDP
  /// only gathers it, and the optimizer skips it.
  bool unused = false;
  friend bool operator==(const ProfileTensor&, const ProfileTensor&) = default;
};

/// The cost models of one collective, for each condition under which it was measured. A profile
/// file with a single model stores it in `isolated`, unless its key "variant" names another
/// condition.
struct CollectiveCost {
  std::optional<CostModel> isolated;        ///< While nothing else runs.
  std::optional<CostModel> back_to_back;    ///< Directly after other collectives.
  std::optional<CostModel> beside_compute;  ///< Overlapped with compute.
  /// Returns the member that plans use: the first of `beside_compute`, `back_to_back` and
  /// `isolated` that is set. Throws std::logic_error if none is.
  [[nodiscard]] const CostModel& planning() const;
  /// Returns the name of the member that planning() selects, as a static string.
  [[nodiscard]] const char* planning_variant() const;
  /// Returns the cost while no layer runs: `back_to_back` if it is set, and otherwise planning().
  [[nodiscard]] const CostModel& idle() const { return back_to_back ? *back_to_back : planning(); }
  friend bool operator==(const CollectiveCost&, const CollectiveCost&) = default;
};

/// The times to compress and to decompress a bucket, as functions of its uncompressed bytes.
struct CompressorCost {
  CostModel compress;
  CostModel decompress;
  /// The kernel of int8 and int4 that runs between their all-to-all and their all-gather.
  CostModel reduce{};
  /// All the time for which int8 or int4 occupy the communication stream. If it is set, it replaces
  /// the sum of the all-to-all, `reduce` and the all-gather, which describes only a flat exchange.
  std::optional<CostModel> rounds{};
  friend bool operator==(const CompressorCost&, const CompressorCost&) = default;
};

/// The costs of hybrid sharding (HSDP), in which groups of consecutive ranks each shard a replica
/// of the model. All groups communicate at the same time.
struct MeshCosts {
  CostModel all_gather;      ///< Within a replica, as a function of one rank's shard in bytes.
  CostModel reduce_scatter;  ///< Within a replica, as a function of the unsharded bytes.
  CostModel all_reduce;      ///< Between the replicas, as a function of one rank's shard in bytes.
  /// What replaces that all-reduce under "int8" or "int4", with all kernels. It is a function of
  /// the shard's bytes in the profile's grad_dtype.
  std::map<std::string, CostModel> quantized{};
  /// The fraction of an all-reduce, from 0 to 1, for which it occupies the link within a replica.
  double shared_link = 0;
  /// The slowdown by a collective within a replica, if it differs from the profile's.
  std::optional<double> slowdown{};
  friend bool operator==(const MeshCosts&, const MeshCosts&) = default;
};

/// All inputs of the performance model. It is a plain value that owns its data.
struct Profile {
  std::string name;
  Nanoseconds forward_ns = 0;  ///< The time of one whole forward pass.
  /// At least one tensor, in ready order: the order in which the backward pass completes them.
  std::vector<ProfileTensor> tensors;
  std::optional<CollectiveCost> all_reduce;  ///< A function of the bucket's bytes.
  std::optional<CollectiveCost> all_gather;  ///< A function of one rank's contribution in bytes.
  std::optional<CollectiveCost> reduce_scatter;       ///< A function of the bucket's bytes.
  std::map<std::string, CompressorCost> compressors;  ///< The costs by compressor id.
  std::string compressor = "none";  ///< The id of the compressor that plans assume.
  double density = 0.001;  ///< The fraction of the elements that a sparsifying compressor sends.
  Options compressor_options;  ///< The compressor's other options, without defaults.
  std::optional<int> ranks;    ///< The world size that the collective costs apply to.
  /// The batch size of the layer times. It only labels results.
  std::optional<std::int64_t> batch{};
  DType grad_dtype = DType::kFloat32;
  int accumulation = 1;  ///< The micro-batches per iteration. Only the last one sends gradients.
  /// Options for the strategy. The `mergewise` binary ignores, with a note, those that the strategy
  /// does not have.
  Options options;
  /// The time to copy a bucket into its fusion buffer. This and the next two costs are functions of
  /// the bucket's uncompressed bytes.
  CostModel pack;
  CostModel unpack;  ///< The time to copy a bucket back out of its fusion buffer.
  CostModel update;  ///< The time of the optimizer's update for a bucket.
  /// Messages about keys that the loader ignored. They are neither saved nor compared.
  std::vector<std::string> notes;
  /// A function of the bytes that one rank sends to all ranks together, itself included.
  std::optional<CollectiveCost> all_to_all{};
  /// The type in which the layers compute, if it is known. `fsdp` gathers the parameters in it.
  std::optional<DType> param_dtype{};
  std::map<int, MeshCosts> meshes{};  ///< By the number of ranks that shard a replica.
  /// The share of its speed that compute loses while a collective runs, from 0 to kMaxSlowdown.
  double slowdown = 0;
  /// Whether the layer times were measured during communication. A cluster then adds no slowdown.
  bool includes_slowdown = false;
  /// What each nonempty bucket costs the compute stream before it is sent.
  Nanoseconds bucket_overhead_ns = 0;
  /// The time of DDP's copy into a bucket, and again of that out of it. Unlike `pack` and `unpack`,
  /// this and the overhead do not apply to FSDP2's schedule.
  Nanoseconds bucket_copy_ns_per_byte = 0;
  /// If there are none, the blocks follow from the tensors' names, and no weight is frozen.
  std::vector<ModelSegment> segments{};
  bool measured_on_cpu = false;  ///< Whether the layer times are known to be a CPU's.
  /// What each nonempty bucket adds to its collective. It does not apply to FSDP2's schedule.
  Nanoseconds bucket_latency_ns = 0;
  /// If these are positive, they limit what compute loses to a collective. The first counts a
  /// rank's message, and the second the whole buffer of a reduce-scatter or of an all-gather of
  /// shards.
  Nanoseconds slowdown_ns_per_byte = 0;
  Nanoseconds slowdown_ns_per_sharded_byte = 0;
  /// One update of all weights, which overlaps with nothing. FSDP updates only a rank's shard.
  Nanoseconds optimizer_ns = 0;
  bool checkpointing =
      false;  ///< Whether each block repeats its forward pass in the backward pass.
  /// Whether some trainable parameters get no gradient, so that DDP needs this argument.
  bool find_unused_parameters = false;
  /// What every collective takes beyond its cost, because it queues behind this model's kernels.
  /// It is negative if these are shorter than the kernels beside which the cost was measured.
  Nanoseconds queueing_ns = 0;
  /// Whether a collective takes its CollectiveCost::idle() time while no layer runs.
  bool has_idle_costs = false;
  /// If this is positive, the all-reduce was measured only up to this size, because no case sent
  /// the uncompressed gradients.
  Bytes all_reduce_measured_bytes = 0;
  friend bool operator==(const Profile& a, const Profile& b);
};

/// Returns the settings of the profile's compressor, including its density. `run_seed` seeds its
/// random numbers unless the options have a seed. Throws InputError for an unknown compressor or
/// invalid options.
[[nodiscard]] CompressorSpec compressor_of(const Profile& profile, std::uint64_t run_seed = 0);
/// Selects the profile's compressor, and leaves the cost models unchanged. The density is reset to
/// its default unless `options` has one. Throws InputError for an unknown compressor or an invalid
/// option.
void set_compressor(Profile& profile, const std::string& id, const Options& options);

/// Reads and validates a profile file. Unknown top-level keys are ignored and reported in
/// Profile::notes, so a file may carry other data. Throws InputError with the file, line and column
/// for:
/// - an unknown schema, or an unknown key inside a known object
/// - no tensors, more than kMostTensors, or two tensors with the same name
/// - a tensor's size that is not a multiple of the element size, which is taken as 2 bytes if the
///   file sets neither grad_dtype nor a compressor
/// - a negative or non-finite number, or measured points whose sizes do not increase
/// - a compressor without costs, or with invalid options
[[nodiscard]] Profile load_profile(const std::filesystem::path& file);
/// Like load_profile(), for a parsed file.
[[nodiscard]] Profile profile_from(const Node& root);

/// These two functions read parts of the profile format that other files use too: one cost model,
/// and a map {ID: {compress, decompress, ...}}. They throw InputError with the file, line and
/// column.
[[nodiscard]] CostModel cost_model_from(const Node& node);
[[nodiscard]] std::map<std::string, CompressorCost> compressor_costs_from(const Node& node);

/// Serializes a profile. load_profile() reads the document back to an equal profile.
[[nodiscard]] nlohmann::json to_json(const Profile& profile);
/// Serializes a cost model in the form that cost_model_from() reads.
[[nodiscard]] nlohmann::json to_json(const CostModel& model);
/// Serializes options as an object that maps names to values.
[[nodiscard]] nlohmann::json to_json(const Options& options);

}  // namespace mergewise
