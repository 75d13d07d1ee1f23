// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/waiting_communicator.hpp"

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

using SentKind = SentCollective::Kind;

double buffer_bytes(std::size_t count, DType dtype) {
  return static_cast<double>(static_cast<Bytes>(count) * size_of(dtype));
}

}  // namespace

SentCollective SentCollective::as_received() const {
  return {.kind = kind,
          .bytes = sizes.empty() ? bytes : static_cast<double>(std::ranges::max(sizes))};
}

double SentCollective::ring_bytes(int ranks) const {
  const double to_others = bytes * (ranks - 1);
  if (kind == Kind::kGatherMessages) return to_others;
  return (kind == Kind::kAllReduce ? 2 : 1) * to_others / ranks;
}

// Nothing else may be enqueued within the inner group, so that begins with its first collective.
void WaitingCommunicator::send(Stream& stream, const SentCollective& sent,
                               const std::function<void()>& call) {
  if (sent.bytes == 0) return call();
  if (grouped_stream_ != nullptr) {
    grouped_.bytes += sent.bytes;
    return call();
  }
  before(stream);
  if (is_grouping_) {
    inner_.group_begin();
    grouped_stream_ = &stream;
    grouped_ = sent;
  }
  call();
  if (!is_grouping_) after(stream, sent);
}

void WaitingCommunicator::group_end() {
  is_grouping_ = false;
  Stream* const stream = std::exchange(grouped_stream_, nullptr);
  if (stream == nullptr) return;
  inner_.group_end();
  after(*stream, grouped_);
}

void WaitingCommunicator::all_reduce(std::byte* data, std::size_t count, DType dtype,
                                     Stream& stream) {
  send(stream, {.kind = SentKind::kAllReduce, .bytes = buffer_bytes(count, dtype)},
       [&] { inner_.all_reduce(data, count, dtype, stream); });
}

void WaitingCommunicator::reduce_scatter(std::byte* data, std::size_t count, DType dtype,
                                         Stream& stream) {
  send(stream, {.kind = SentKind::kReduceScatter, .bytes = buffer_bytes(count, dtype)},
       [&] { inner_.reduce_scatter(data, count, dtype, stream); });
}

void WaitingCommunicator::all_gather(std::byte* data, std::size_t count, DType dtype,
                                     Stream& stream) {
  send(stream, {.kind = SentKind::kGatherShards, .bytes = buffer_bytes(count, dtype)},
       [&] { inner_.all_gather(data, count, dtype, stream); });
}

void WaitingCommunicator::all_gather(const std::byte* mine, std::size_t bytes, std::byte* received,
                                     Stream& stream) {
  send(stream, {.kind = SentKind::kGatherMessages, .bytes = static_cast<double>(bytes)},
       [&] { inner_.all_gather(mine, bytes, received, stream); });
}

void WaitingCommunicator::all_gather_counted(const std::byte* mine, const std::uint64_t* bytes,
                                             std::size_t capacity, std::byte* received,
                                             std::uint64_t* received_bytes, Stream& stream) {
  send(stream,
       {.kind = SentKind::kGatherMessages,
        .bytes = static_cast<double>(capacity),
        .sizes = {received_bytes, static_cast<std::size_t>(size())}},
       [&] { inner_.all_gather_counted(mine, bytes, capacity, received, received_bytes, stream); });
}

// Unequal shares count like equal ones with which a rank exchanges as much with the others.
void WaitingCommunicator::all_to_all(const std::byte* from, std::byte* to,
                                     std::span<const PeerBytes> peers, Stream& stream) {
  const double bytes =
      size() == 1 ? static_cast<double>(peers.front().sent.count)
                  : static_cast<double>(busier_direction(peers, rank())) * size() / (size() - 1);
  send(stream, {.kind = SentKind::kAllToAll, .bytes = bytes},
       [&] { inner_.all_to_all(from, to, peers, stream); });
}

}  // namespace mergewise
