// SPDX-License-Identifier: Apache-2.0
// Reads a profile once into prefix sums and the cost models that its compressor selects.
#include "bench/plan/time_model.hpp"

#include "bench/core/error.hpp"
#include "bench/core/obstacle.hpp"
#include "bench/cost/two_rounds.hpp"
#include "bench/plan/blocks.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

namespace mergewise {
namespace {

const std::optional<CollectiveCost>& cost_of(const Profile& profile, Collective collective) {
  switch (collective) {
    case Collective::kAllReduce:
      return profile.all_reduce;
    case Collective::kAllGather:
      return profile.all_gather;
    case Collective::kAllToAll:
      return profile.all_to_all;
    case Collective::kReduceScatter:
      break;
  }
  return profile.reduce_scatter;
}

/// Divides the forward pass among the tensors, as documented at TimeModel::forward(tensor).
std::vector<Nanoseconds> forward_times(const Profile& profile) {
  if (profile.tensors.empty()) {
    throw InputError(
        fmt::format("profile '{}' has no tensors, expected at least one", profile.name));
  }
  Nanoseconds given = 0;
  Nanoseconds backward = 0;  // of the tensors without a forward time
  double without = 0;
  for (const ProfileTensor& tensor : profile.tensors) {
    given += tensor.forward_ns.value_or(0);
    if (tensor.forward_ns) continue;
    backward += tensor.backward_ns;
    without += 1;
  }
  constexpr double kRounding = 1e-9;
  const Nanoseconds left = profile.forward_ns - given;
  if (left < -kRounding * profile.forward_ns) {
    throw InputError(
        fmt::format("profile '{}': the forward times of its tensors add up to {} ns, more than its "
                    "forward_ns of {}: correct one of them",
                    profile.name, given, profile.forward_ns));
  }
  std::vector<Nanoseconds> times;
  times.reserve(profile.tensors.size());
  for (const ProfileTensor& tensor : profile.tensors) {
    const double share = backward > 0 ? tensor.backward_ns / backward : 1 / without;
    times.push_back(tensor.forward_ns ? *tensor.forward_ns : std::max(left, 0.0) * share);
  }
  if (without == 0) times.back() += std::max(left, 0.0);
  return times;
}

std::vector<std::size_t> layer_runs(const std::vector<ProfileTensor>& tensors) {
  std::vector<std::size_t> ends;
  for (std::size_t i = 0; i < tensors.size(); ++i) {
    const bool last = i + 1 == tensors.size();
    if (last || tensors[i].layer.empty() || tensors[i].layer != tensors[i + 1].layer) {
      ends.push_back(i + 1);
    }
  }
  return ends;
}

Bytes padding_of(const ProfileTensor& tensor, Bytes element, int ranks) {
  const std::int64_t rows = tensor.shape.empty() ? tensor.bytes / element : tensor.shape.front();
  if (rows <= 0) return 0;
  return (ranks - rows % ranks) % ranks * (tensor.bytes / rows);
}

std::vector<Bytes> padding_sums(const Profile& profile, int ranks) {
  const Bytes element = size_of(profile.grad_dtype);
  std::vector<Bytes> sums{0};
  sums.reserve(profile.tensors.size() + 1);
  for (const ProfileTensor& tensor : profile.tensors) {
    sums.push_back(sums.back() + padding_of(tensor, element, ranks));
  }
  return sums;
}

}  // namespace

TimeModel::TimeModel(const Profile& profile)
    : name_(profile.name),
      ranks_(profile.ranks),
      wire_{compressor_of(profile), size_of(profile.grad_dtype)},
      pack_(profile.pack),
      unpack_(profile.unpack),
      update_(profile.update),
      fill_(LinearCost{profile.bucket_overhead_ns, profile.bucket_copy_ns_per_byte}),
      drain_(LinearCost{0, profile.bucket_copy_ns_per_byte}),
      slowdown_(profile.slowdown),
      loss_per_byte_(profile.slowdown_ns_per_byte),
      loss_per_sharded_byte_(profile.slowdown_ns_per_sharded_byte),
      bucket_latency_(profile.bucket_latency_ns),
      optimizer_(profile.optimizer_ns),
      forward_(profile.forward_ns),
      accumulation_(profile.accumulation),
      tensor_forward_(forward_times(profile)),
      layer_ends_(layer_runs(profile.tensors)),
      meshes_(profile.meshes),
      grad_dtype_(profile.grad_dtype),
      param_dtype_(profile.param_dtype) {
  select_costs(profile);
  if (profile.queueing_ns > 0 && has_transfer_cost_) add_queueing(profile.queueing_ns);
  // `rounds_` are measured beside no kernel, so they cannot get shorter.
  if (profile.queueing_ns < 0 && has_transfer_cost_ && !rounds_) add_latency(profile.queueing_ns);
  if (bucket_latency_ > 0 && has_transfer_cost_) add_bucket_latency();
  const std::size_t count = profile.tensors.size();
  backward_.reserve(count);
  ready_.reserve(count);
  bytes_.reserve(count);
  offset_.reserve(count + 1);
  counted_.reserve(count + 1);
  vectors_.reserve(count + 1);
  offset_.push_back(0);
  counted_.push_back(0);
  vectors_.push_back(0);
  Nanoseconds ready = 0;
  for (const ProfileTensor& tensor : profile.tensors) {
    ready += tensor.backward_ns;
    backward_.push_back(tensor.backward_ns);
    ready_.push_back(ready);
    recomputed_.push_back(tensor.recomputed);
    unused_.push_back(tensor.unused);
    bytes_.push_back(tensor.bytes);
    offset_.push_back(offset_.back() + tensor.bytes);
    counted_.push_back(counted_.back() + (tensor.bytes > 0 ? 1 : 0));
    vectors_.push_back(vectors_.back() + (tensor.shape.size() == 1 ? tensor.bytes : 0));
  }
  shard_padding_[ranks_.value_or(1)] = padding_sums(profile, ranks_.value_or(1));
  for (const auto& [shard_ranks, costs] : meshes_) {
    shard_padding_[shard_ranks] = padding_sums(profile, shard_ranks);
  }
  std::size_t end = 0;
  for (const ModelSegment& segment : segments_of(profile)) {
    if (segment.tensors == 0) continue;
    block_ends_.push_back(end += segment.tensors);
    in_root_.push_back(segment.block.empty());
  }
  if (has_segments(profile)) segments_ = profile.segments;
  if (profile.checkpointing) add_checkpoints(profile);
  // A loss that followed each message's padding would differ a little between all plans, and the
  // search for the optimum could rule out none.
  if (loss_per_byte_ > 0 && bytes(0, count) > 0)
    loss_per_byte_ *=
        static_cast<double>(wire_bytes(0, count)) / static_cast<double>(bytes(0, count));
}

// A block repeats its forward pass before its first gradient. One without gradients delays the
// next.
void TimeModel::add_checkpoints(const Profile& profile) {
  repeated_.assign(tensor_count(), 0);
  std::size_t begin = 0;
  for (const ModelSegment& segment : segments_of(profile)) {
    Nanoseconds time = segment.recompute * forward_;
    for (std::size_t i = 0; segments_.empty() && i < segment.tensors; ++i)
      time += recompute(begin + i);
    if (!segment.block.empty() && segment.has_backward())
      repeated_[std::min(begin, tensor_count() - 1)] += time;
    begin += segment.tensors;
  }
  for (std::size_t i = 0; i < tensor_count(); ++i) backward_[i] += repeated_[i];
  std::partial_sum(backward_.begin(), backward_.end(), ready_.begin());
}

const MeshCosts* TimeModel::mesh(int shard_ranks) const {
  const auto found = meshes_.find(shard_ranks);
  return found == meshes_.end() ? nullptr : &found->second;
}

void TimeModel::select_costs(const Profile& profile) {
  for (const Collective collective : kCollectives) {
    const std::optional<CollectiveCost>& cost = cost_of(profile, collective);
    if (!cost) continue;
    costs_[static_cast<std::size_t>(collective)] = cost->planning();
    if (!profile.has_idle_costs || cost->idle() == cost->planning()) continue;
    idle_costs_[static_cast<std::size_t>(collective)] = cost->idle();
    has_idle_costs_ = true;
  }
  has_transfer_cost_ = has_cost(collective());
  if (!wire_.dense()) {
    const auto found = profile.compressors.find(wire_.compressor());
    if (found == profile.compressors.end()) {
      throw InputError(
          fmt::format("profile '{0}' has no costs of its compressor '{1}': measure them with "
                      "`mergewise calibrate --compressor {1}`, or add them to 'compressors'",
                      profile.name, wire_.compressor()));
    }
    compress_ = found->second.compress;
    decompress_ = found->second.decompress;
  }
  if (wire_.spec().bits != 0) {
    const CompressorCost& cost = profile.compressors.at(wire_.compressor());
    rounds_ = cost.rounds;
    has_transfer_cost_ = rounds_ || (profile.all_to_all && profile.all_gather && ranks_);
    if (rounds_ || !has_transfer_cost_) return;
    reduce_ = cost.reduce;
    gather_ = profile.all_gather->planning();
  }
  if (has_transfer_cost_) transfer_ = *costs_[static_cast<std::size_t>(collective())];
}

TimeModel TimeModel::merged(const std::vector<std::size_t>& ends) const {
  MERGEWISE_CHECK(!ends.empty() && ends.back() == tensor_count(), "runs cover all tensors");
  TimeModel coarse = *this;
  for (auto* values : {&coarse.tensor_forward_, &coarse.backward_, &coarse.ready_}) values->clear();
  coarse.bytes_.clear();
  coarse.repeated_.clear();
  coarse.recomputed_.assign(ends.size(), true);
  coarse.unused_.assign(ends.size(), false);
  coarse.offset_ = {0};
  coarse.counted_ = {0};
  coarse.vectors_ = {0};
  for (auto& [ranks, sums] : coarse.shard_padding_) sums = {0};
  coarse.in_root_.clear();
  coarse.segments_.clear();
  coarse.layer_ends_.clear();
  coarse.block_ends_.clear();
  std::size_t begin = 0;
  std::size_t layer = 0;
  for (const std::size_t end : ends) {
    MERGEWISE_CHECK(end > begin, "runs are not empty");
    coarse.tensor_forward_.push_back(std::accumulate(
        tensor_forward_.begin() + static_cast<std::ptrdiff_t>(begin),
        tensor_forward_.begin() + static_cast<std::ptrdiff_t>(end), Nanoseconds{0}));
    coarse.backward_.push_back(ready_[end - 1] - (begin == 0 ? 0 : ready_[begin - 1]));
    coarse.ready_.push_back(ready_[end - 1]);
    coarse.bytes_.push_back(bytes(begin, end));
    coarse.offset_.push_back(offset_[end]);
    coarse.counted_.push_back(counted_[end]);
    coarse.vectors_.push_back(vectors_[end]);
    for (auto& [ranks, sums] : coarse.shard_padding_) sums.push_back(shard_padding_.at(ranks)[end]);
    if (const auto block = std::ranges::lower_bound(block_ends_, end); *block == end) {
      coarse.in_root_.push_back(in_root_[static_cast<std::size_t>(block - block_ends_.begin())]);
      coarse.block_ends_.push_back(coarse.bytes_.size());
    }
    // A layer ends with the run that holds the end of its last tensor.
    while (layer < layer_ends_.size() && layer_ends_[layer] < end) ++layer;
    if (layer_ends_[layer] == end) coarse.layer_ends_.push_back(coarse.bytes_.size());
    begin = end;
  }
  return coarse;
}

Nanoseconds TimeModel::message_time(Bytes dense, Bytes sent) const {
  if (rounds_) return (*rounds_)(dense);
  if (wire_.spec().bits != 0) {
    const int ranks = ranks_.value_or(1);
    const Bytes share = share_bytes(wire_, sent, ranks);
    return reduce_(dense) + gather_(share) + transfer_(share * ranks);
  }
  const int messages = wire_.messages();
  return messages == 1 ? transfer_(sent) : messages * transfer_(sent / messages);
}

Nanoseconds TimeModel::compressed_transfer(std::size_t begin, std::size_t end) const {
  return message_time(bytes(begin, end), wire_bytes(begin, end));
}

Nanoseconds TimeModel::transfer_of(Bytes dense) const {
  return message_time(dense, wire_.wire_bytes(dense, 1));
}

// `costs.sizes` has the uncompressed bytes. The terms are added in the order of message_time(), so
// that the sums have the same bits.
void TimeModel::add_two_rounds(std::size_t begin, std::span<const std::size_t> ends,
                               CostsByEnd& costs) const {
  std::vector<double>& sizes = costs.sizes;
  if (rounds_) {
    rounds_->add_to(costs.transfer, sizes);
    return;
  }
  const int ranks = ranks_.value_or(1);
  reduce_.add_to(costs.transfer, sizes);
  std::ranges::transform(ends, sizes.begin(), [&](std::size_t end) {
    return static_cast<double>(share_bytes(wire_, wire_bytes(begin, end), ranks));
  });
  gather_.add_to(costs.transfer, sizes);
  for (double& size : sizes) size *= ranks;
  transfer_.add_to(costs.transfer, sizes);
}

void TimeModel::costs_by_end(std::size_t begin, std::span<const std::size_t> ends,
                             CostsByEnd& costs) const {
  for (auto* times : {&costs.before_send, &costs.transfer, &costs.after_send}) {
    times->assign(ends.size(), 0);
  }
  std::vector<double>& sizes = costs.sizes;
  sizes.resize(ends.size());
  std::ranges::transform(ends, sizes.begin(),
                         [&](std::size_t end) { return static_cast<double>(bytes(begin, end)); });
  for (const CostModel* cost : {&pack_, &compress_, &fill_}) cost->add_to(costs.before_send, sizes);
  for (const CostModel* cost : {&decompress_, &unpack_, &update_, &drain_}) {
    cost->add_to(costs.after_send, sizes);
  }
  add_transfers(begin, ends, costs);
  costs.delay.resize(ends.size());
  for (std::size_t i = 0; i < ends.size(); ++i)
    costs.delay[i] = delay(begin, ends[i], costs.transfer[i]);
}

void TimeModel::add_transfers(std::size_t begin, std::span<const std::size_t> ends,
                              CostsByEnd& costs) const {
  std::vector<double>& sizes = costs.sizes;
  if (wire_.spec().bits != 0) {
    add_two_rounds(begin, ends, costs);
    return;
  }
  const int messages = wire_.dense() ? 1 : wire_.messages();
  std::ranges::transform(ends, sizes.begin(), [&](std::size_t end) {
    const Bytes sent = wire_bytes(begin, end);
    return static_cast<double>(messages == 1 ? sent : sent / messages);
  });
  transfer_.add_to(costs.transfer, sizes);
  if (messages == 1) return;
  for (Nanoseconds& time : costs.transfer) time *= messages;
}

Nanoseconds TimeModel::collective_time(Collective collective, Bytes bytes) const {
  const std::optional<CostModel>& cost = costs_[static_cast<std::size_t>(collective)];
  MERGEWISE_CHECK(cost.has_value(), "a collective without a cost was asked for its time");
  return (*cost)(bytes);
}

void TimeModel::require_cost(Collective collective, std::string_view who) const {
  if (has_cost(collective)) return;
  throw ObstacleError({name_,
                       fmt::format("has no cost of '{}', which {} needs", name_of(collective), who),
                       "add it to the profile or choose another strategy or compressor"});
}

std::vector<Collective> TimeModel::transfer_collectives() const {
  if (wire_.spec().bits == 0) return {collective()};
  if (rounds_) return {};
  return {Collective::kAllToAll, Collective::kAllGather};
}

void TimeModel::require_transfer_cost(std::string_view who) const {
  if (has_transfer_cost_) return;
  if (wire_.spec().bits == 0) require_cost(collective(), who);
  for (const Collective collective : transfer_collectives()) {
    if (has_cost(collective)) continue;
    throw ObstacleError(
        {name_,
         fmt::format("has no cost of '{}', which compressor '{}' needs", name_of(collective),
                     wire_.compressor()),
         fmt::format(
             "measure it with `mergewise calibrate --compressor {}`, or add it to the profile",
             wire_.compressor())});
  }
  static_cast<void>(require_ranks(fmt::format("compressor '{}'", wire_.compressor())));
}

int TimeModel::require_ranks(std::string_view who) const {
  if (ranks_) return *ranks_;
  throw ObstacleError({name_, fmt::format("has no number of 'ranks', which {} needs", who),
                       "add it to the profile"});
}

void TimeModel::require_dense(std::string_view who) const {
  if (wire_.dense()) return;
  throw ObstacleError({name_,
                       fmt::format("compresses with '{}', but {} sends uncompressed gradients only",
                                   wire_.compressor(), who),
                       "choose compressor 'none' or another strategy"});
}

void TimeModel::require_one_round(std::string_view who) const {
  if (wire_.spec().bits == 0) return;
  throw ObstacleError({name_,
                       fmt::format("compresses with '{}', but {} cannot defer its two rounds",
                                   wire_.compressor(), who),
                       "choose another compressor or strategy"});
}

const LinearCost* TimeModel::dense_line() const {
  return wire_.dense() && has_cost(collective()) ? transfer_.linear() : nullptr;
}

bool TimeModel::only_transfers() const {
  return pack_.is_zero() && compress_.is_zero() && decompress_.is_zero() && unpack_.is_zero() &&
         update_.is_zero() && fill_.is_zero() && slowdown_ == 0;
}

}  // namespace mergewise
