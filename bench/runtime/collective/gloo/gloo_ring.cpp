// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/gloo/gloo_ring.hpp"

#include "bench/core/error.hpp"
#include "bench/distributed/control/collective_timeout.hpp"
#include "bench/runtime/collective/gloo/pipe_signal_guard.hpp"
#include "bench/runtime/collective/gloo/tcp_context.hpp"
#include "bench/runtime/collective/half_sum.hpp"

#include <fmt/format.h>
#include <gloo/allreduce.h>
#include <gloo/context.h>
#include <gloo/math.h>
#include <gloo/transport/address.h>
#include <gloo/transport/context.h>
#include <gloo/transport/device.h>
#include <gloo/transport/tcp/device.h>
#include <gloo/transport/unbound_buffer.h>
#include <gloo/types.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <exception>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace mergewise {
namespace {

/// A Gloo context whose pairs we connect ourselves, so that a failure names the rank.
class MeshContext : public gloo::Context {
 public:
  MeshContext(int own_rank, int ranks, std::shared_ptr<gloo::transport::Device> device,
              std::chrono::milliseconds timeout)
      : gloo::Context(own_rank, ranks) {
    setTimeout(timeout);
    device_ = std::move(device);
    transportContext_ = detail::make_tcp_context(device_, own_rank, ranks);
    transportContext_->setTimeout(timeout);
  }

  /// The address that `peer` must connect to, as Gloo's bytes.
  std::vector<char> open_pair(int peer) {
    return transportContext_->createPair(peer)->address().bytes();
  }
  void connect_pair(int peer, const std::vector<char>& address) {
    transportContext_->getPair(peer)->connect(address);
  }
};

std::string key_of(const std::string& scope, int from, int to) {
  return fmt::format("{}/{}-{}", scope, from, to);
}

std::shared_ptr<gloo::transport::Device> make_device(const std::string& address) {
  gloo::transport::tcp::attr attributes;
  attributes.hostname = address;
  return gloo::transport::tcp::CreateDevice(attributes);
}

std::chrono::milliseconds milliseconds(Nanoseconds duration) {
  return std::chrono::milliseconds(static_cast<std::int64_t>(duration / 1e6) + 1);
}

// Gloo's own collectives use 1 to 8.
constexpr std::uint8_t kReduceScatterSlotPrefix = 0x20;
constexpr std::uint8_t kSizesSlotPrefix = 0x21;
constexpr std::uint8_t kAllGatherSlotPrefix = 0x22;
constexpr std::uint8_t kAllToAllSlotPrefix = 0x23;

template <DType kType>
void add_halves_of(void* sum, const void* a, const void* b, std::size_t count) {
  add_halves(kType, static_cast<std::uint16_t*>(sum), static_cast<const std::uint16_t*>(a),
             static_cast<const std::uint16_t*>(b), count);
}

gloo::AllreduceOptions::Func sum_of(DType dtype) {
  switch (dtype) {
    case DType::kFloat16:
      return &add_halves_of<DType::kFloat16>;
    case DType::kBfloat16:
      return &add_halves_of<DType::kBfloat16>;
    case DType::kFloat32:
      break;
  }
  return static_cast<void (*)(void*, const void*, const void*, std::size_t)>(&gloo::sum<float>);
}

const char* elements_name(DType dtype) {
  return dtype == DType::kFloat32 ? "floats" : name_of(dtype);
}

// Large messages of an all-to-all have larger segments, so that a fast link stays full.
constexpr std::size_t kMinSegmentBytes = std::size_t{64} << 10;
constexpr std::size_t kMaxSegments = 32;
constexpr std::size_t kSegmentsAhead = 4;

// Returns a message's segment in an all-to-all, if it has that many. An empty message has one. So
// has a message within a host, where no queue overflows and segments would only cost time.
std::optional<Shard> segment_of(Shard message, std::size_t index, bool within_host) {
  if (within_host) return index == 0 ? std::optional(message) : std::nullopt;
  const std::size_t each =
      std::max(kMinSegmentBytes, (message.count + kMaxSegments - 1) / kMaxSegments);
  if (index > 0 && index * each >= message.count) return std::nullopt;
  return Shard{message.begin + index * each, std::min(each, message.count - index * each)};
}

// A rank of a ring has at most two segments of this size on their way to it.
constexpr std::size_t kRingSegmentBytes = std::size_t{1} << 20;

// What a reduce-scatter's rank sends and receives, segment by segment.
class RingPlan {
 public:
  RingPlan(int rank, int ranks, std::size_t count, std::size_t element_bytes)
      : rank_(rank),
        ranks_(ranks),
        count_(count),
        segment_(std::min(kRingSegmentBytes / element_bytes, shard_of(count, 0, ranks).count)),
        segments_((shard_of(count, 0, ranks).count + segment_ - 1) / segment_) {}

  [[nodiscard]] std::size_t segment() const { return segment_; }    // elements of a full one
  [[nodiscard]] std::size_t segments() const { return segments_; }  // of a full shard
  [[nodiscard]] std::size_t items() const {
    return static_cast<std::size_t>(ranks_ - 1) * segments_;
  }
  [[nodiscard]] Shard sent(std::size_t item) const { return part(item, 1); }
  [[nodiscard]] Shard received(std::size_t item) const { return part(item, 2); }

 private:
  // Returns the item's segment of shard rank - step - `behind`.
  [[nodiscard]] Shard part(std::size_t item, int behind) const {
    const int step = static_cast<int>(item / segments_);
    const Shard shard = shard_of(count_, (rank_ - step - behind + 2 * ranks_) % ranks_, ranks_);
    const std::size_t begin = std::min(shard.count, item % segments_ * segment_);
    return {shard.begin + begin, std::min(segment_, shard.count - begin)};
  }

  int rank_;
  int ranks_;
  std::size_t count_;
  std::size_t segment_;
  std::size_t segments_;
};

}  // namespace

GlooRing::GlooRing(ControlPlane& control, int ranks, Nanoseconds timeout_ns, bool all_pairs)
    : rank_(control.rank()),
      ranks_(ranks),
      timeout_ns_(timeout_ns),
      timed_out_(control.timeout_flag()),
      all_pairs_(all_pairs),
      blocks_(static_cast<std::size_t>(ranks)) {
  MERGEWISE_CHECK(rank_ < ranks_ && ranks_ <= control.size(), "a ring of the first ranks");
  const std::string scope = control.numbered(fmt::format("gloo/{}", ranks_));
  if (ranks_ < 2) return;
  for (const std::string& host : control.hosts()) {
    on_this_host_.push_back(host == control.hosts().at(static_cast<std::size_t>(rank_)));
  }
  const std::string address = control.local_address();
  transport_ = fmt::format("tcp on {}", address);
  const detail::PipeSignalGuard guard;  // Also for the thread of Gloo's device.
  // Peers are connected in ascending order, so that no ranks wait for each other.
  std::set<int> neighbours{(rank_ + ranks_ - 1) % ranks_, (rank_ + 1) % ranks_};
  for (int step = 1; all_pairs && step < ranks_; ++step) neighbours.insert((rank_ + step) % ranks_);
  int peer = rank_;
  try {
    auto context = std::make_shared<MeshContext>(rank_, ranks_, make_device(address),
                                                 milliseconds(timeout_ns_));
    for (const int neighbour : neighbours) {
      peer = neighbour;
      const std::vector<char> bytes = context->open_pair(peer);
      control.set(key_of(scope, rank_, peer), std::string_view(bytes.data(), bytes.size()));
    }
    for (const int neighbour : neighbours) {
      peer = neighbour;
      const std::string bytes = control.get(key_of(scope, peer, rank_));
      context->connect_pair(peer, std::vector<char>(bytes.begin(), bytes.end()));
    }
    context_ = std::move(context);
  } catch (const Error&) {
    throw;
  } catch (const std::exception& error) {
    throw BackendError(fmt::format(
        "rank {} at {} cannot connect to rank {} with Gloo: {}. Can their hosts reach one another "
        "there? A firewall must leave the ephemeral TCP ports open (docs/clusters.md)",
        rank_, address, peer, error.what()));
  }
}

GlooRing::~GlooRing() = default;

void GlooRing::run(const char* name, std::size_t count, const char* of_what,
                   const std::function<void()>& collective) const {
  if (context_ == nullptr) return;
  const detail::PipeSignalGuard guard;
  try {
    collective();
  } catch (const std::exception& error) {
    // Gloo has one type of exception for a timeout and for a closed connection.
    const bool timed_out = std::string_view(error.what()).contains("Timed out");
    if (timed_out) *timed_out_ = TimedOut::kGloo;
    const std::string why =
        timed_out
            ? fmt::format("{} {}", kCollectiveTimedOut, human_time(timeout_ns_))
            : fmt::format("{}. A peer has probably died or called something else", error.what());
    throw BackendError(fmt::format("rank {}: the {} of {} {} between {} ranks failed: {}", rank_,
                                   name, count, of_what, ranks_, why));
  }
}

void GlooRing::all_reduce(std::byte* data, std::size_t count, DType dtype) {
  if (count == 0) return;
  run("all-reduce", count, elements_name(dtype), [&] {
    gloo::AllreduceOptions options(context_);
    options.setAlgorithm(gloo::AllreduceOptions::Algorithm::RING);
    if (dtype == DType::kFloat32) {
      options.setOutput(reinterpret_cast<float*>(data), count);
    } else {
      options.setOutput(reinterpret_cast<std::uint16_t*>(data), count);
    }
    options.setReduceFunction(sum_of(dtype));
    gloo::allreduce(options);
  });
}

void GlooRing::all_gather(std::byte* data, std::size_t count, DType dtype) {
  if (count == 0) return;
  const auto each = static_cast<std::size_t>(size_of(dtype));
  for (int rank = 0; rank < ranks_; ++rank) {
    const Shard shard = shard_of(count, rank, ranks_);
    blocks_[static_cast<std::size_t>(rank)] = {shard.begin * each, shard.count * each};
  }
  run("all-gather", count, elements_name(dtype), [&] { circulate(data); });
}

void GlooRing::all_gather(const std::byte* mine, std::size_t bytes, std::byte* received) {
  if (bytes == 0) return;
  for (std::size_t rank = 0; rank < blocks_.size(); ++rank) blocks_[rank] = {rank * bytes, bytes};
  std::memcpy(received + blocks_[static_cast<std::size_t>(rank_)].begin, mine, bytes);
  run("all-gather", bytes, "bytes of each rank", [&] { circulate(received); });
}

void GlooRing::all_gather_counted(const std::byte* mine, std::uint64_t bytes, std::size_t capacity,
                                  std::byte* received, std::uint64_t* received_bytes) {
  if (capacity == 0) return;
  const auto own = static_cast<std::size_t>(rank_);
  received_bytes[own] = bytes;
  if (bytes > 0 && bytes <= capacity) std::memcpy(received + own * capacity, mine, bytes);
  run("all-gather", capacity, "bytes at most of each rank",
      [&] { circulate_counted(received, capacity, received_bytes); });
  for (std::size_t rank = 0; rank < blocks_.size(); ++rank) {
    if (received_bytes[rank] > capacity) {
      throw BackendError(fmt::format(
          "rank {} gives {} bytes to an all-gather that has room for {} of each rank: its message "
          "is larger than its declared maximum",
          rank, received_bytes[rank], capacity));
    }
  }
}

// Works like circulate(), but sends each block's size along with it. That adds no step, because
// Gloo accepts a message that is shorter than the receive buffer. For an oversized block, only the
// size is sent.
void GlooRing::circulate_counted(std::byte* data, std::size_t capacity,
                                 std::uint64_t* bytes) const {
  const int left = (rank_ + ranks_ - 1) % ranks_;
  const int right = (rank_ + 1) % ranks_;
  const std::uint64_t size_slot = gloo::Slot::build(kSizesSlotPrefix, 0);
  const std::uint64_t block_slot = gloo::Slot::build(kAllGatherSlotPrefix, 0);
  const auto sizes = context_->createUnboundBuffer(bytes, blocks_.size() * sizeof *bytes);
  const auto blocks = context_->createUnboundBuffer(data, blocks_.size() * capacity);
  const auto owner = [this](int behind) {
    return static_cast<std::size_t>((rank_ - behind + ranks_) % ranks_);
  };
  for (int step = 1; step < ranks_; ++step) {
    sizes->recv(left, size_slot, owner(step) * sizeof *bytes, sizeof *bytes);
    blocks->recv(left, block_slot, owner(step) * capacity, capacity);
  }
  for (int step = 0; step + 1 < ranks_; ++step) {
    const std::uint64_t size = bytes[owner(step)];
    sizes->send(right, size_slot, owner(step) * sizeof *bytes, sizeof *bytes);
    blocks->send(right, block_slot, owner(step) * capacity, size <= capacity ? size : 0);
    sizes->waitRecv();
    blocks->waitRecv();
  }
  for (int step = 1; step < ranks_; ++step) {
    sizes->waitSend();
    blocks->waitSend();
  }
}

// The ring: in step k a rank sends the block of rank - k to the right and receives that of
// rank - k - 1 from the left, empty ones too, so that all have entered once it is over.
//
// Gloo sends a segment only once its receive is posted, which limits the bytes on their way. Whole
// blocks let the direction with the larger TCP window fill the link's queue. The acknowledgements
// of the other direction then wait there, and it stays slow for as long as the connection lasts.
void GlooRing::circulate(std::byte* data) const {
  const int left = (rank_ + ranks_ - 1) % ranks_;
  const int right = (rank_ + 1) % ranks_;
  const std::uint64_t slot = gloo::Slot::build(kAllGatherSlotPrefix, 0);
  const Block& last = blocks_.back();
  const auto buffer = context_->createUnboundBuffer(data, last.begin + last.bytes);
  const std::size_t largest = blocks_.front().bytes;
  const std::size_t each = std::min(largest, kRingSegmentBytes);
  const std::size_t segments = (largest + each - 1) / each;
  const std::size_t items = static_cast<std::size_t>(ranks_ - 1) * segments;
  const auto part = [&](std::size_t item, int behind) {
    const int owner = (rank_ - static_cast<int>(item / segments) - behind + ranks_) % ranks_;
    const Block& block = blocks_[static_cast<std::size_t>(owner)];
    const std::size_t begin = std::min(block.bytes, item % segments * each);
    return Block{block.begin + begin, std::min(each, block.bytes - begin)};
  };
  const auto receive = [&](std::size_t item) {
    if (item < items) buffer->recv(left, slot, part(item, 1).begin, part(item, 1).bytes);
  };
  const auto send = [&](std::size_t item) {
    if (item < items) buffer->send(right, slot, part(item, 0).begin, part(item, 0).bytes);
  };
  const std::size_t ahead = std::min(items, 2 * kRingSegmentBytes / each);
  for (std::size_t item = 0; item < ahead; ++item) receive(item);
  for (std::size_t item = 0; item < segments; ++item) send(item);
  for (std::size_t item = 0; item < items; ++item) {
    buffer->waitRecv();
    receive(item + ahead);
    send(item + segments);
  }
  for (std::size_t item = 0; item < items; ++item) buffer->waitSend();
}

void GlooRing::all_to_all(const std::byte* from, std::byte* to, std::span<const PeerBytes> peers) {
  MERGEWISE_CHECK(all_pairs_ && std::ssize(peers) == ranks_, "an all-to-all reaches every rank");
  const auto& [sent, received] = peers[static_cast<std::size_t>(rank_)];
  if (sent.count > 0 && from + sent.begin != to + received.begin) {
    std::memcpy(to + received.begin, from + sent.begin, sent.count);
  }
  std::size_t bytes = 0;
  for (const PeerBytes& peer : peers) bytes += peer.sent.count;
  run("all-to-all", bytes, "bytes", [&] { run_all_to_all(from, to, peers); });
}

// The segments of all messages take turns: in step k of a turn, a rank sends to rank + k and
// receives from rank - k. It stays only a few segments ahead of what it has received. Whole
// messages, all at once or one after another, fill the queues of a slow link and take longer. Empty
// messages travel too, so that all ranks have entered once it is over.
void GlooRing::run_all_to_all(const std::byte* from, std::byte* to,
                              std::span<const PeerBytes> peers) const {
  const std::uint64_t slot = gloo::Slot::build(kAllToAllSlotPrefix, 0);
  const auto peer_at = [this](int step) { return (rank_ + step + ranks_) % ranks_; };
  const auto bytes_at = [&](int step) { return peers[static_cast<std::size_t>(peer_at(step))]; };
  const auto segment = [&](int step, Shard PeerBytes::* way, std::size_t turn) {
    return segment_of(bytes_at(step).*way, turn,
                      on_this_host_[static_cast<std::size_t>(peer_at(step))]);
  };
  std::size_t end = 0;
  for (const PeerBytes& peer : peers) end = std::max(end, peer.sent.begin + peer.sent.count);
  // Gloo only reads what it sends, but has no buffer of constant bytes.
  const auto outgoing = context_->createUnboundBuffer(const_cast<std::byte*>(from), end);
  std::vector<std::unique_ptr<gloo::transport::UnboundBuffer>> incoming(peers.size());
  const auto arrival = [&](int step) -> auto& { return incoming[static_cast<std::size_t>(step)]; };
  for (int step = 1; step < ranks_; ++step) {
    const Shard whole = bytes_at(-step).received;
    arrival(step) = context_->createUnboundBuffer(to, whole.begin + whole.count);
    for (std::size_t turn = 0; const auto part = segment(-step, &PeerBytes::received, turn);
         ++turn) {
      arrival(step)->recv(peer_at(-step), slot, part->begin, part->count);
    }
  }
  std::size_t sends = 0;
  std::vector<int> awaited;  // the steps of the segments, of which the first `arrived` are here
  std::size_t arrived = 0;
  for (std::size_t turn = 0; turn < kMaxSegments; ++turn) {
    for (int step = 1; step < ranks_; ++step) {
      if (const auto part = segment(step, &PeerBytes::sent, turn)) {
        outgoing->send(peer_at(step), slot, part->begin, part->count);
        ++sends;
      }
      if (segment(-step, &PeerBytes::received, turn).value_or(Shard{}).count == 0) continue;
      awaited.push_back(step);
      if (awaited.size() - arrived == kSegmentsAhead) arrival(awaited[arrived++])->waitRecv();
    }
  }
  for (; arrived < awaited.size(); ++arrived) arrival(awaited[arrived])->waitRecv();
  for (int step = 1; step < ranks_; ++step) {
    if (bytes_at(-step).received.count == 0) arrival(step)->waitRecv();
  }
  for (; sends > 0; --sends) outgoing->waitSend();
}

void GlooRing::reduce_scatter(std::byte* data, std::size_t count, DType dtype) {
  if (count == 0) return;
  run("reduce-scatter", count, elements_name(dtype),
      [&] { run_reduce_scatter(data, count, dtype); });
}

// P - 1 steps: in step k a rank sends shard rank - k - 1 to the right, and receives shard
// rank - k - 2 from the left, to which it adds its own values. The last one received is its own,
// which has then passed all others. Shards travel in segments, numbered through all steps: one can
// be sent as soon as that of the step before was added, so that transfers and sums overlap.
void GlooRing::run_reduce_scatter(std::byte* data, std::size_t count, DType dtype) {
  const auto each = static_cast<std::size_t>(size_of(dtype));
  const RingPlan plan(rank_, ranks_, count, each);
  const std::size_t segment_bytes = plan.segment() * each;
  if (arriving_.size() < 2 * segment_bytes) arriving_.resize(2 * segment_bytes);
  const auto add = sum_of(dtype);
  const int left = (rank_ + ranks_ - 1) % ranks_;
  const int right = (rank_ + 1) % ranks_;
  const std::uint64_t slot = gloo::Slot::build(kReduceScatterSlotPrefix, 0);
  const auto outgoing = context_->createUnboundBuffer(data, count * each);
  std::unique_ptr<gloo::transport::UnboundBuffer> incoming[2];
  for (std::size_t i : {0, 1}) {
    incoming[i] =
        context_->createUnboundBuffer(arriving_.data() + i * segment_bytes, segment_bytes);
  }
  const auto send = [&](std::size_t item) {
    const Shard part = plan.sent(item);
    outgoing->send(right, slot, part.begin * each, part.count * each);
  };
  const auto receive = [&](std::size_t item) {
    incoming[item % 2]->recv(left, slot, 0, plan.received(item).count * each);
  };
  for (std::size_t item = 0; item < std::min<std::size_t>(2, plan.items()); ++item) receive(item);
  for (std::size_t item = 0; item < plan.segments(); ++item) send(item);
  for (std::size_t item = 0; item < plan.items(); ++item) {
    incoming[item % 2]->waitRecv();
    const Shard part = plan.received(item);
    std::byte* const own = data + part.begin * each;
    add(own, own, arriving_.data() + (item % 2) * segment_bytes, part.count);
    if (item + 2 < plan.items()) receive(item + 2);
    if (item + plan.segments() < plan.items()) send(item + plan.segments());
  }
  for (std::size_t item = 0; item < plan.items(); ++item) outgoing->waitSend();
}

}  // namespace mergewise
