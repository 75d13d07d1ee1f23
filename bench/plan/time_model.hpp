// SPDX-License-Identifier: Apache-2.0
// Defines the inputs of the performance model: the ready time of each gradient tensor and the costs
// of any bucket. Strategies plan from these alone. docs/performance-model.md has the formulas.
#pragma once

#include "bench/cost/profile.hpp"
#include "bench/cost/wire.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

/// The costs of several buckets that begin at the same tensor, as filled in by
/// TimeModel::costs_by_end(). Element i of each vector belongs to the i-th end.
struct CostsByEnd {
  std::vector<Nanoseconds> before_send;  ///< Packing and compression.
  std::vector<Nanoseconds> transfer;     ///< The collective.
  std::vector<Nanoseconds> after_send;   ///< Decompression, unpacking and the update.
  std::vector<double> sizes;  ///< Scratch space, kept so that the next call need not allocate.
  std::vector<Nanoseconds> delay{};  ///< What compute loses to the collective.
};

/// Answers queries about a profile's tensors and buckets, with the profile's compressor applied.
/// Tensors are numbered from 0 in ready order, which is the order in which the backward pass
/// completes them. A bucket is a range [begin, end) of tensors. Indices are not checked. "Dense" in
/// these names means uncompressed.
/// The object copies what it needs, so it may outlive the profile. It is immutable, so any thread
/// may use it. Returned references and pointers point into it. A query about one tensor or bucket
/// takes O(1) time plus the evaluation of its cost models.
class TimeModel {
 public:
  /// Throws InputError if the profile has no tensors, if its compressor is invalid or has no costs,
  /// or if the forward times of its tensors exceed the whole forward pass. A collective without a
  /// cost model is accepted here, and reported by require_cost().
  explicit TimeModel(const Profile& profile);

  [[nodiscard]] std::size_t tensor_count() const { return bytes_.size(); }
  [[nodiscard]] const std::string& name() const { return name_; }  ///< The profile's name.
  /// Returns the world size, if the profile has one.
  [[nodiscard]] std::optional<int> ranks() const { return ranks_; }
  /// Returns the time of one whole forward pass.
  [[nodiscard]] Nanoseconds forward() const { return forward_; }
  /// Returns a tensor's share of the forward pass. The shares add up to forward(). Tensors without
  /// a forward time in the profile divide the remaining time in proportion to their backward times,
  /// or equally if those are all 0. If every tensor has a forward time, the remainder goes to the
  /// last tensor, whose layer runs first.
  [[nodiscard]] Nanoseconds forward(std::size_t tensor) const { return tensor_forward_[tensor]; }
  /// Returns the part of that share which activation checkpointing repeats.
  [[nodiscard]] Nanoseconds recompute(std::size_t tensor) const {
    return recomputed_[tensor] ? tensor_forward_[tensor] : 0;
  }
  /// Returns the backward time from when the previous tensor is ready until this one is.
  [[nodiscard]] Nanoseconds backward(std::size_t tensor) const { return backward_[tensor]; }
  /// Returns the time from the start of the backward pass until the tensor is ready, without
  /// packing or compression.
  [[nodiscard]] Nanoseconds ready(std::size_t tensor) const { return ready_[tensor]; }
  /// Returns the number of micro-batches per iteration. Only the last one sends gradients.
  [[nodiscard]] int micro_batches() const { return accumulation_; }
  /// Returns the compute time of all micro-batches except the last.
  [[nodiscard]] Nanoseconds accumulating() const {
    return (accumulation_ - 1) * (forward_ + ready_.back());
  }
  /// Returns the time of all passes of a step before its last backward pass.
  [[nodiscard]] Nanoseconds earlier_passes() const { return accumulating() + forward_; }
  /// These two functions return the uncompressed size of a tensor and of a bucket.
  [[nodiscard]] Bytes bytes(std::size_t tensor) const { return bytes_[tensor]; }
  [[nodiscard]] Bytes bytes(std::size_t begin, std::size_t end) const {
    return offset_[end] - offset_[begin];
  }
  /// Returns the increasing end indices of the layers. A layer is a run of tensors with the same
  /// layer name, or a single tensor without one. The strategy option `unit: layer` never splits
  /// these runs. The forward pass executes them from the last to the first.
  [[nodiscard]] const std::vector<std::size_t>& layer_ends() const { return layer_ends_; }
  /// Returns the increasing end indices of the model's blocks, such as a transformer's layers. A
  /// block is a run of tensors whose names agree up to their first numbered part, as in
  /// "model.layers.7". A run of tensors outside all blocks is a block too.
  [[nodiscard]] const std::vector<std::size_t>& block_ends() const { return block_ends_; }
  /// Returns the bytes that a bucket gains if the first dimension of each tensor is padded to a
  /// multiple of the number of ranks. A tensor of unknown shape counts as one-dimensional.
  [[nodiscard]] Bytes shard_padding(std::size_t begin, std::size_t end) const {
    return shard_padding(begin, end, ranks_.value_or(1));
  }
  /// Returns the same for the shard ranks of a mesh. Throws std::out_of_range for any other number
  /// than these and the world size.
  [[nodiscard]] Bytes shard_padding(std::size_t begin, std::size_t end, int shard_ranks) const {
    const std::vector<Bytes>& sums = shard_padding_.at(shard_ranks);
    return sums[end] - sums[begin];
  }
  /// Returns whether the run that ends at block_ends()[block] belongs to FSDP's root unit.
  [[nodiscard]] bool in_root(std::size_t block) const { return in_root_[block]; }
  /// Returns the profile's segments, if any. Those that have tensors end at block_ends().
  [[nodiscard]] const std::vector<ModelSegment>& segments() const { return segments_; }
  /// Returns whether one of those segments has frozen weights.
  [[nodiscard]] bool has_frozen_weights() const {
    return std::ranges::any_of(segments_, [&](const ModelSegment& segment) {
      return segment.frozen_bytes(grad_dtype_) > 0;
    });
  }
  /// Returns whether the tensor's parameter is trainable but gets no gradient.
  [[nodiscard]] bool is_unused(std::size_t tensor) const { return unused_[tensor]; }
  [[nodiscard]] bool has_unused_tensors() const { return std::ranges::contains(unused_, true); }
  /// Returns the costs of HSDP with this many ranks in a replica, or nullptr if there are none.
  [[nodiscard]] const MeshCosts* mesh(int shard_ranks) const;
  /// These two functions return the profile's members of the same names.
  [[nodiscard]] DType grad_dtype() const { return grad_dtype_; }
  [[nodiscard]] std::optional<DType> param_dtype() const { return param_dtype_; }
  /// Returns a coarser model in which each run of tensors is one tensor. Its buckets cost the same
  /// as the corresponding buckets of this model. Throws std::logic_error unless `ends`, the end
  /// indices of the runs, strictly increase and finish at tensor_count().
  [[nodiscard]] TimeModel merged(const std::vector<std::size_t>& ends) const;
  /// Returns the uncompressed bytes of the smallest nonempty bucket that a plan can have, or 0.
  [[nodiscard]] Bytes smallest_bucket() const;
  /// Returns how many collectives transfer() stands for. int8 and int4 count as two.
  [[nodiscard]] int collectives_per_bucket() const {
    return wire_.spec().bits != 0 ? 2 : wire_.messages();
  }
  /// Returns a model whose transfer() follows fit_robust_line() instead of each measured table. The
  /// line is fitted to the sizes that this model's buckets can have. The returned model has no
  /// queueing. Returns nothing if this model has neither such a table nor queueing.
  [[nodiscard]] std::optional<TimeModel> with_fitted_transfers() const;
  /// Returns a model whose collectives never queue behind a layer.
  [[nodiscard]] TimeModel without_queueing() const;
  /// Returns a model whose collectives always take as long as they do while no layer runs.
  [[nodiscard]] TimeModel when_idle() const;
  /// Returns a model whose transfer() takes `factor` times as long. Each bucket also takes
  /// `bucket_ns` longer, both on the link and on the compute stream. Neither may be negative.
  [[nodiscard]] TimeModel with_scaled_costs(double factor, Nanoseconds bucket_ns) const;

  /// Returns the time to send a bucket, after compression, by collective(). If the message has
  /// several parts, their times add up. For int8 and int4, it covers both rounds and the kernel
  /// between them. The result is 0 unless has_transfer_cost().
  [[nodiscard]] Nanoseconds transfer(std::size_t begin, std::size_t end) const {
    return wire_.dense() ? transfer_(bytes(begin, end)) : compressed_transfer(begin, end);
  }
  /// Returns the part of a nonempty bucket's transfer() in which its collectives queue behind a
  /// running layer. A bucket that is sent while no layer runs saves that time.
  [[nodiscard]] Nanoseconds bucket_queueing() const { return bucket_queueing_; }
  /// Returns whether the profile has other costs for the time in which no layer runs.
  [[nodiscard]] bool has_idle_costs() const { return has_idle_costs_; }
  /// Returns how much longer a collective takes because it shares the device with compute. Its
  /// queueing is not counted. `bytes` are as in collective_time().
  [[nodiscard]] Nanoseconds sharing(Collective collective, Bytes bytes) const;
  /// Returns that part of a bucket's transfer().
  [[nodiscard]] Nanoseconds bucket_sharing(std::size_t begin, std::size_t end) const;
  /// Returns transfer() for a bucket of one tensor with this many uncompressed bytes.
  [[nodiscard]] Nanoseconds transfer_of(Bytes dense) const;
  /// Returns the collectives whose costs transfer() adds up. There are none if the profile has the
  /// compressor's `rounds`.
  [[nodiscard]] std::vector<Collective> transfer_collectives() const;
  /// Returns whether the profile has all that transfer() needs.
  [[nodiscard]] bool has_transfer_cost() const { return has_transfer_cost_; }
  /// Throws UnsupportedError unless has_transfer_cost(). The message names what is missing, and
  /// `who` needs it.
  void require_transfer_cost(std::string_view who) const;
  /// Returns the bytes that one rank contributes for a bucket, after compression.
  [[nodiscard]] Bytes wire_bytes(std::size_t begin, std::size_t end) const {
    return wire_.wire_bytes(bytes(begin, end), counted_[end] - counted_[begin],
                            vectors_[end] - vectors_[begin]);
  }
  /// Returns the time of a collective. `bytes` is one rank's contribution for an all-gather, and
  /// otherwise the whole buffer. Throws std::logic_error if the collective has no cost model.
  [[nodiscard]] Nanoseconds collective_time(Collective collective, Bytes bytes) const;
  /// Returns whether the profile has a cost model for this collective.
  [[nodiscard]] bool has_cost(Collective collective) const {
    return costs_[static_cast<std::size_t>(collective)].has_value();
  }
  /// Throws UnsupportedError if the collective has no cost model. Here and in the next two
  /// functions, `who` names the caller in the message, such as "strategy 'dear'".
  void require_cost(Collective collective, std::string_view who) const;
  /// Returns the world size. Throws UnsupportedError if the profile has none.
  [[nodiscard]] int require_ranks(std::string_view who) const;
  /// Throws UnsupportedError if the profile compresses gradients.
  void require_dense(std::string_view who) const;
  /// Throws UnsupportedError if the profile compresses with int8 or int4.
  void require_one_round(std::string_view who) const;

  /// Returns the time to pack and compress a bucket. This work runs on the compute stream before
  /// the bucket can be sent.
  [[nodiscard]] Nanoseconds before_send(std::size_t begin, std::size_t end) const {
    const Bytes dense = bytes(begin, end);
    return pack_(dense) + compress_(dense) + fill_(dense);
  }
  /// Returns the time to decompress and unpack a bucket and to update its parameters. This work
  /// runs on the compute stream after the bucket has arrived.
  [[nodiscard]] Nanoseconds after_send(std::size_t begin, std::size_t end) const {
    const Bytes dense = bytes(begin, end);
    return decompress_(dense) + unpack_(dense) + update_(dense) + drain_(dense);
  }

  /// Returns the share of its speed that compute loses while a collective runs.
  [[nodiscard]] double slowdown() const { return slowdown_; }
  /// Returns what compute loses if it overlaps with all of a bucket's transfer(), which takes
  /// `duration`.
  [[nodiscard]] Nanoseconds delay(std::size_t begin, std::size_t end, Nanoseconds duration) const {
    const Nanoseconds lost = slowdown_ * duration;
    return loss_per_byte_ > 0
               ? std::min(lost, loss_per_byte_ * static_cast<double>(bytes(begin, end)))
               : lost;
  }
  /// Returns `slowdown`, or less if a reduce-scatter or all-gather of a whole buffer of `bytes`
  /// moves too few of them in its `duration`.
  [[nodiscard]] double sharded_slowdown(double slowdown, double bytes, Nanoseconds duration) const {
    return loss_per_sharded_byte_ > 0 && duration > 0
               ? std::min(slowdown, loss_per_sharded_byte_ * bytes / duration)
               : slowdown;
  }
  /// Returns the profile's latency for each bucket. transfer() includes it, but collective_time()
  /// does not.
  [[nodiscard]] Nanoseconds bucket_latency() const { return bucket_latency_; }
  /// Returns the time of the optimizer's update of all weights, which ends a step.
  [[nodiscard]] Nanoseconds optimizer() const { return optimizer_; }
  [[nodiscard]] bool checkpointing() const { return !repeated_.empty(); }
  /// Returns the part of backward() that repeats forward passes, because the profile checkpoints.
  [[nodiscard]] Nanoseconds repeated(std::size_t tensor) const {
    return checkpointing() ? repeated_[tensor] : 0;
  }
  /// These two functions return the parts of before_send() and after_send() that are neither the
  /// compressor's work nor the update, for a bucket of this many uncompressed bytes.
  [[nodiscard]] Nanoseconds copy_in(Bytes dense) const { return pack_(dense) + fill_(dense); }
  [[nodiscard]] Nanoseconds copy_out(Bytes dense) const { return unpack_(dense) + drain_(dense); }

  /// These two functions return what FSDP2 pays of before_send() and after_send().
  [[nodiscard]] Nanoseconds pack(std::size_t begin, std::size_t end) const {
    return pack_(bytes(begin, end));
  }
  [[nodiscard]] Nanoseconds unpack_and_update(std::size_t begin, std::size_t end) const {
    return unpack_(bytes(begin, end)) + update_(bytes(begin, end));
  }

  /// Overwrites `costs` with before_send(), transfer() and after_send() of the buckets from `begin`
  /// to each of `ends`, which must be in increasing order. The values are bit-identical to those of
  /// the single calls, and are computed several times faster.
  void costs_by_end(std::size_t begin, std::span<const std::size_t> ends, CostsByEnd& costs) const;

  /// Times for each byte, named after the functions above.
  struct ByteCosts {
    Nanoseconds before_send = 0;
    Nanoseconds transfer = 0;
    Nanoseconds delay = 0;
    Nanoseconds after_send = 0;
  };
  /// Returns what an uncompressed byte costs at least, in any bucket of this model.
  [[nodiscard]] ByteCosts least_byte_costs() const;

  /// Returns the collective that the compressor needs. For int8 and int4, that is their first
  /// round.
  [[nodiscard]] Collective collective() const { return wire_.collective(); }
  [[nodiscard]] const WireFormat& wire() const { return wire_; }
  /// Returns the linear cost of the all-reduce if gradients are uncompressed and that cost is a
  /// line. Otherwise it returns nullptr.
  [[nodiscard]] const LinearCost* dense_line() const;
  /// Returns whether buckets cost the compute stream nothing, and do not slow it down.
  /// A simpler recurrence then finds the optimal plan.
  [[nodiscard]] bool only_transfers() const;

 private:
  void select_costs(const Profile& profile);
  void add_bucket_latency();
  void add_queueing(Nanoseconds time);
  void add_latency(Nanoseconds time);
  [[nodiscard]] Nanoseconds least_transfer_per_byte() const;
  void add_checkpoints(const Profile& profile);
  void add_transfers(std::size_t begin, std::span<const std::size_t> ends, CostsByEnd& costs) const;
  [[nodiscard]] Nanoseconds compressed_transfer(std::size_t begin, std::size_t end) const;
  [[nodiscard]] Nanoseconds message_time(Bytes dense, Bytes sent) const;
  void add_two_rounds(std::size_t begin, std::span<const std::size_t> ends,
                      CostsByEnd& costs) const;

  std::string name_;
  std::optional<int> ranks_;
  WireFormat wire_;
  std::array<std::optional<CostModel>, kCollectives.size()> costs_;       // Indexed by Collective.
  std::array<std::optional<CostModel>, kCollectives.size()> idle_costs_;  // only where they differ
  bool has_idle_costs_ = false;
  bool has_transfer_cost_ = false;
  CostModel transfer_;         // The cost of wire_.collective(), or zero unless has_transfer_cost_.
  CostModel reduce_, gather_;  // What follows the all-to-all of int8 and int4.
  std::optional<CostModel> rounds_;  // If it is set, it replaces the three costs above.
  CostModel pack_, compress_, decompress_, unpack_, update_;
  CostModel fill_, drain_;  // DDP's overhead with its copy into a bucket, and its copy out.
  double slowdown_ = 0;
  Nanoseconds loss_per_byte_ = 0;  // of the uncompressed gradients
  Nanoseconds loss_per_sharded_byte_ = 0;
  Nanoseconds bucket_latency_ = 0;
  Nanoseconds queueing_ = 0;  // The collectives' costs include it.
  Nanoseconds bucket_queueing_ = 0;
  Nanoseconds optimizer_ = 0;
  std::vector<Nanoseconds> repeated_;
  Nanoseconds forward_ = 0;
  int accumulation_ = 1;
  std::vector<Nanoseconds> tensor_forward_;
  std::vector<bool> recomputed_;
  std::vector<bool> unused_;
  std::vector<Nanoseconds> backward_;
  std::vector<Nanoseconds> ready_;
  std::vector<Bytes> bytes_;
  // The next four are prefix sums with tensor_count() + 1 elements. Element i covers [0, i).
  std::vector<Bytes> offset_;                        // Bytes.
  std::vector<std::int64_t> counted_;                // Nonempty tensors.
  std::vector<Bytes> vectors_;                       // Bytes in one-dimensional tensors.
  std::map<int, std::vector<Bytes>> shard_padding_;  // Bytes of padding, by shard ranks.
  std::vector<std::size_t> layer_ends_;
  std::vector<std::size_t> block_ends_;
  std::vector<bool> in_root_;  // By block.
  std::map<int, MeshCosts> meshes_;
  DType grad_dtype_;
  std::optional<DType> param_dtype_;
  std::vector<ModelSegment> segments_;
};

}  // namespace mergewise
