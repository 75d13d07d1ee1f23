// SPDX-License-Identifier: Apache-2.0
// Defines the bucketing plan. It specifies which gradient tensors are sent together, by which
// collective, in which order, and when each bucket may start. A "group" in these names is a bucket.
// Tensors are numbered from 0 in ready order, which is the order in which the backward pass
// completes them. Forward order is the reverse.
#pragma once

#include "bench/core/dtype.hpp"
#include "bench/core/options.hpp"
#include "bench/core/units.hpp"
#include "bench/cost/wire.hpp"

#include <nlohmann/json_fwd.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace mergewise {

class TimeModel;

/// The bucket may be sent as soon as its last tensor is ready.
struct WhenReady {
  friend bool operator==(const WhenReady&, const WhenReady&) = default;
};
/// The bucket may overlap with the next forward pass. It must arrive before that pass reaches the
/// layers whose tensors it carries. The all-gathers of `dear` and the all-reduces of
/// `priority` and `bytescheduler` use this.
struct BeforeForward {
  /// The bucket is issued when the forward work of another bucket begins. This is that bucket's
  /// index in MergePlan::groups, and it must be an earlier bucket with the same collective. If this
  /// is empty, the bucket is sent as soon as it is ready and the communication stream is free.
  std::optional<std::size_t> issued_with;
  friend bool operator==(const BeforeForward&, const BeforeForward&) = default;
};
/// The bucket may be sent when it is ready, but not before this time has passed since the start of
/// the backward pass. The cycles of `horovod` use this.
struct NotBefore {
  Nanoseconds after_backward_start = 0;
  friend bool operator==(const NotBefore&, const NotBefore&) = default;
};
/// The condition under which a bucket may be sent.
using Release = std::variant<WhenReady, BeforeForward, NotBefore>;

/// A bucket: the tensors [begin, end), which are sent together. See is_norm() for an empty one.
struct Group {
  std::size_t begin = 0;
  std::size_t end = 0;
  Collective collective = Collective::kAllReduce;
  Release release;
  /// The bytes that a framework adds to the bucket so that all ranks get equal shards. Predictions
  /// count them only for plans that overlap with the next forward pass.
  Bytes padding = 0;
  /// Whether this all-gather of a sharded plan is repeated before the bucket's backward work,
  /// because the parameters are freed after the forward pass.
  bool again_in_backward = false;
  /// Whether the tensors are outside all blocks of a plan with a Sharding. FSDP's root unit sends
  /// all such buckets in one collective.
  bool in_root = false;
  friend bool operator==(const Group&, const Group&) = default;
};

/// Returns whether the bucket may overlap with the next forward pass.
[[nodiscard]] inline bool is_before_forward(const Group& group) {
  return std::holds_alternative<BeforeForward>(group.release);
}

/// Returns whether this is no bucket, but the all-reduce of one fp32 number that gives every rank
/// the global norm of the gradients. Only plan_with_deferred_gathers() makes one.
[[nodiscard]] inline bool is_norm(const Group& group) { return group.begin == group.end; }
inline constexpr Bytes kNormBytes = sizeof(float);

/// Settings for cutting each bucket into chunks that are sent by priority, as `bytescheduler` does.
/// Such plans can only be simulated.
struct Chunking {
  Bytes partition = 0;  ///< The maximum size of a chunk, above 0.
  Bytes credit = 0;     ///< The maximum bytes in flight, above 0. One chunk is always allowed.
  friend bool operator==(const Chunking&, const Chunking&) = default;
};

/// Says in which micro-batches FSDP reduces the gradients.
enum class GradientSync {
  kAlways,
  kAllReduceLast,  ///< The replicas all-reduce only in the last: set_requires_all_reduce().
  kLast            ///< Nothing is reduced before the last: set_requires_gradient_sync().
};
/// Returns "always", "all_reduce_last" or "last", as a static string.
[[nodiscard]] const char* name_of(GradientSync sync);

/// Describes a job under PyTorch's fully_shard (FSDP2), with a unit for each block and a root unit.
/// Its time, its memory and the code that sets it up all follow from this.
struct Sharding {
  DType param_dtype = DType::kBfloat16;  ///< The type of the gathered parameters.
  DType reduce_dtype = DType::kFloat32;
  int shard_ranks = 1;                 ///< The ranks that shard one replica.
  int replicas = 1;                    ///< More than one means HSDP.
  bool reshard_after_forward = true;   ///< It concerns the blocks. The root stays gathered.
  bool reshard_after_backward = true;  ///< If false, parameters stay until the next micro-batch.
  GradientSync gradient_sync = GradientSync::kAlways;
  bool checkpointing = false;       ///< Whether each block repeats its forward pass.
  std::string compressor = "none";  ///< "none", "int8" or "int4", between the replicas.
  /// If this is above 0, the units are not the blocks, but neighbouring layers with up to this many
  /// bytes of gradients. The root then has the first of them in forward order.
  Bytes unit_bytes = 0;
  /// Whether a forward pass issues all its all-gathers at once: set_modules_to_forward_prefetch().
  bool prefetches_all = false;
  /// How many reduce-scatters may be unfinished before the backward pass waits for the oldest, or
  /// nothing for all: set_reduce_scatter_max_input_buffers().
  std::optional<std::int64_t> reduce_scatter_buffers = 1;
  friend bool operator==(const Sharding&, const Sharding&) = default;
};
/// Serializes the description, with the members' names as keys. The last three members are left
/// out if they have their defaults.
[[nodiscard]] nlohmann::json to_json(const Sharding& sharding);
/// Returns whether the job gathers each unit once, and waits only where it needs the result. A
/// replay can follow that schedule if there is one micro-batch.
[[nodiscard]] bool never_stalls(const Sharding& sharding);

/// The schedule that a plan follows.
enum class PlanKind {
  kInBackward,       ///< Each bucket is sent whole, and the update waits for all of them.
  kFixedOrder,       ///< The plan is one of plan_in_order().
  kChunks,           ///< The plan has a Chunking.
  kLateGradients,    ///< Other gradients arrive during the next forward pass, as in DeAR.
  kGatheredWeights,  ///< Ranks update their shards, and gather them during the next forward pass.
  kDeferredGathers,  ///< The plan is one of plan_with_deferred_gathers().
  kZero,             ///< The plan is one of plan_with_zero_waits().
  kSharded,          ///< A stored plan that is `sharded` without a Sharding. predict() rejects it.
  kFsdp2,            ///< The plan has a Sharding.
};

/// The buckets of one iteration, in the order in which the communication stream sends them. The
/// buckets that use the same collective form a phase. All buckets of a phase finish before the next
/// phase starts. Only the first phase of plan_with_deferred_gathers() mixes two collectives. A plan
/// is a plain value. Validate one that you built yourself with check() before you use it.
struct MergePlan {
  std::string strategy;  ///< The id of the strategy that made the plan.
  std::vector<Group> groups;
  /// If this is set, `groups` is in ready order, and priorities determine the order of sending.
  std::optional<Chunking> chunking;
  /// Whether each rank keeps only its shard of the parameters, as in `fsdp`. Every micro-batch then
  /// sends all buckets: first as reduce-scatters, and then as all-gathers. Such plans can only be
  /// simulated, unless their Sharding never_stalls().
  bool sharded = false;
  /// The settings of FSDP2, whose schedule a sharded plan follows.
  std::optional<Sharding> sharding{};
  /// The type that the all-gathers of a plan without a Sharding carry, if it is not the gradients'.
  std::optional<DType> gather_dtype{};
  /// The value that the strategy chose for each option that was given as "tuned". The strategy
  /// `tuned` has its cap here, as "bucket_cap_mb".
  Options tuned{};
  /// Whether the search for the optimum gave up, so that the strategy started from a good plan.
  bool search_limited = false;
  /// Whether each rank updates only its shard of the parameters, although it stores all of them.
  bool sharded_update = false;
  /// Whether the plan follows the waits of ZeRO-2, as those of plan_with_zero_waits() do.
  bool zero_waits = false;

  /// Returns the bucket boundaries: the number of tensors covered at the end of each bucket of the
  /// first phase, in ready order. For example, {3, 7} describes the buckets [0, 3) and [3, 7).
  [[nodiscard]] std::vector<std::size_t> ends() const;
  /// Takes O(1) time for kInBackward, and at most one pass over the buckets for the others.
  [[nodiscard]] PlanKind kind() const;
  friend bool operator==(const MergePlan&, const MergePlan&) = default;
};

/// Builds a plan whose buckets end at these increasing tensor counts and are sent as soon as they
/// are ready. It does not validate the plan.
[[nodiscard]] MergePlan plan_from_ends(std::string strategy, const std::vector<std::size_t>& ends,
                                       Collective collective = Collective::kAllReduce);

/// Builds a plan that sends such buckets in a fixed order, and lets them arrive during the next
/// forward pass. `order` has the indices into `ends`, the first to be sent first. `collective` is
/// the all-reduce, or the all-gather of compressed messages. Throws InputError for an index beyond
/// `ends`, and validates nothing else.
[[nodiscard]] MergePlan plan_in_order(std::string strategy, const std::vector<std::size_t>& ends,
                                      const std::vector<std::size_t>& order,
                                      Collective collective = Collective::kAllReduce);

/// Returns whether the plan is of the kind that plan_in_order() builds.
[[nodiscard]] bool has_fixed_order(const MergePlan& plan);

/// Returns the `order` that such a plan was built from, and nothing for any other plan.
[[nodiscard]] std::vector<std::size_t> sending_order(const MergePlan& plan);

/// Builds a plan that knows the global norm before its first update. The buckets are reduced in
/// ready order: those whose indices into `ends` are in `deferred` by reduce-scatter, and the others
/// by all-reduce. The norm follows, and then the missing all-gathers, back to back in forward
/// order. Throws InputError for an index beyond `ends`, and validates nothing else.
[[nodiscard]] MergePlan plan_with_deferred_gathers(std::string strategy,
                                                   const std::vector<std::size_t>& ends,
                                                   const std::vector<std::size_t>& deferred);

/// Returns the index in `groups` of such a plan's norm, and nothing for any other plan.
[[nodiscard]] std::optional<std::size_t> norm_index(const MergePlan& plan);

/// Returns the `deferred` that such a plan was built from, in increasing order, and nothing for any
/// other plan.
[[nodiscard]] std::vector<std::size_t> deferred_gathers(const MergePlan& plan);

/// Builds a plan of DeepSpeed's ZeRO-2, and does not validate it. In every micro-batch, a bucket is
/// all-reduced once the first tensor of the next one is ready, and the backward pass pauses until
/// that all-reduce starts. One all-gather of all parameters, with `padding` more bytes, follows the
/// update and overlaps with nothing.
[[nodiscard]] MergePlan plan_with_zero_waits(std::string strategy,
                                             const std::vector<std::size_t>& ends, Bytes padding);

/// Returns whether this is a plan of `deepspeed` that has only its buckets.
[[nodiscard]] inline bool lacks_zero_waits(const MergePlan& plan) {
  return plan.strategy == "deepspeed" && !plan.groups.empty() && !plan.zero_waits;
}
/// The note on such a plan.
inline constexpr const char* kZeroWaitsLeftOut =
    "deepspeed has only its buckets here: ZeRO's waits and its all-gather are left out";

/// Returns the number of tensors that are ready when the backward pass issues this bucket.
[[nodiscard]] std::size_t tensors_before_sending(const MergePlan& plan, const Group& bucket);

/// Returns the indices [first, last) of the plan's buckets, sorted by when they are ready.
[[nodiscard]] std::vector<std::size_t> in_ready_order(const MergePlan& plan, std::size_t first,
                                                      std::size_t last);

/// Returns whether gradients are still being summed, or their norm is not yet known, when the next
/// forward pass begins. The optimizer must then update bucket by bucket, which rules out DDP and
/// clipping by the global norm.
[[nodiscard]] bool updates_by_bucket(const MergePlan& plan);

/// Returns the type in which the plan gathers what its ranks have summed or updated in shards, if
/// the gradients have this type. Returns nothing if it sends only all-reduces or compressed
/// messages.
[[nodiscard]] std::optional<DType> gathered_dtype(const MergePlan& plan, DType gradients);

/// What a training needs to follow a plan. Each value asks for more than the one before.
enum class PlanNeeds {
  kDdp,           ///< DDP can follow it.
  kOtherRuntime,  ///< It needs another runtime, and can clip by the global norm.
  kNoClipping,    ///< It needs another runtime, and cannot clip by the global norm.
};
[[nodiscard]] PlanNeeds needs_of(const MergePlan& plan);
/// Returns "ddp", "other_runtime" or "no_clipping", as a static string.
[[nodiscard]] const char* name_of(PlanNeeds needs);

/// Returns whether every bucket is all-reduced in one piece as soon as it is ready. Training
/// frameworks can be configured to follow such a plan.
[[nodiscard]] bool is_plain(const MergePlan& plan);

/// Validates a plan. Each phase must be contiguous in `groups`, and must cover the tensors [0,
/// tensor_count) exactly once with nonempty buckets in ready order. Only the last phase may use
/// BeforeForward, for all of its buckets, and it may then be in forward order. A plan with
/// has_fixed_order() may be in any order, and one with a norm must be one that
/// plan_with_deferred_gathers() builds. Release conditions, chunking and sharding are checked too.
/// Throws InputError, naming the bucket at fault.
void check(const MergePlan& plan, std::size_t tensor_count);

/// Returns a 64-bit FNV-1a hash of the plan, the tensors' sizes and the compressor. Ranks compare
/// it before they run a plan, to make sure that they all have the same one.
[[nodiscard]] std::uint64_t hash(const MergePlan& plan, const std::vector<Bytes>& tensor_bytes,
                                 const WireFormat& wire);
/// Returns the same hash, with the tensors' sizes and the compressor taken from `model`.
[[nodiscard]] std::uint64_t hash(const MergePlan& plan, const TimeModel& model);

/// The value of the key `schema` in a plan file.
inline constexpr const char* kPlanSchema = "mergewise/plan/1";
/// Serializes a plan as the document of a plan file.
[[nodiscard]] nlohmann::json to_json(const MergePlan& plan);
/// Reverses to_json(), and gives the plan this strategy. It does not validate the plan. Throws
/// InputError for an unknown name, and nlohmann::json::exception for a damaged document.
[[nodiscard]] MergePlan plan_from_json(const nlohmann::json& document, std::string strategy);

}  // namespace mergewise
