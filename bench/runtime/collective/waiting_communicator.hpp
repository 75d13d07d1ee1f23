// SPDX-License-Identifier: Apache-2.0
// Wraps a communicator so that a stream can wait around each of its collectives. A slowed link and
// an emulated one differ only in how long they wait.
#pragma once

#include "bench/runtime/collective/communicator.hpp"

namespace mergewise {

/// One collective, or several that are launched as one.
struct SentCollective {
  enum class Kind { kAllReduce, kReduceScatter, kGatherShards, kGatherMessages, kAllToAll };
  Kind kind = Kind::kAllReduce;
  /// The whole buffer. For kGatherMessages it is one rank's message, and for kAllToAll what a rank
  /// sends to all ranks, itself included.
  double bytes = 0;
  /// The sizes of messages of variable size, which a CPU's stream knows once the collective has
  /// ended. `bytes` is their capacity, all of which a GPU sends.
  std::span<const std::uint64_t> sizes{};

  /// Returns it with the largest of `sizes`, since each step of a ring waits for its largest block.
  [[nodiscard]] SentCollective as_received() const;
  /// Returns the bytes that each of so many ranks sends in a ring.
  [[nodiscard]] double ring_bytes(int ranks) const;
};

/// `inner` must outlive it. A collective without bytes has no wait.
class WaitingCommunicator : public Communicator {
 public:
  explicit WaitingCommunicator(Communicator& inner) : inner_(inner) {}

  [[nodiscard]] std::string id() const override { return inner_.id(); }
  [[nodiscard]] std::string description() const override { return inner_.description(); }
  [[nodiscard]] std::string library() const override { return inner_.library(); }
  [[nodiscard]] int rank() const override { return inner_.rank(); }
  [[nodiscard]] int size() const override { return inner_.size(); }
  [[nodiscard]] std::size_t alignment() const override { return inner_.alignment(); }
  [[nodiscard]] std::size_t sharding_multiple(DType dtype) const override {
    return inner_.sharding_multiple(dtype);
  }
  [[nodiscard]] bool shares_gpu() const override { return inner_.shares_gpu(); }
  [[nodiscard]] std::string not_used() const override { return inner_.not_used(); }
  [[nodiscard]] RefusedHalves refused_halves() override { return inner_.refused_halves(); }

  void all_reduce(std::byte* data, std::size_t count, DType dtype, Stream& stream) override;
  void reduce_scatter(std::byte* data, std::size_t count, DType dtype, Stream& stream) override;
  void all_gather(std::byte* data, std::size_t count, DType dtype, Stream& stream) override;
  void all_gather(const std::byte* mine, std::size_t bytes, std::byte* received,
                  Stream& stream) override;
  void all_gather_counted(const std::byte* mine, const std::uint64_t* bytes, std::size_t capacity,
                          std::byte* received, std::uint64_t* received_bytes,
                          Stream& stream) override;
  void all_to_all(const std::byte* from, std::byte* to, std::span<const PeerBytes> peers,
                  Stream& stream) override;

  void group_begin() override { is_grouping_ = true; }
  void group_end() override;
  void reserve(std::size_t collectives) override { inner_.reserve(collectives); }
  void watch_graph(Stream& stream) override { inner_.watch_graph(stream); }
  [[nodiscard]] std::unique_ptr<Buffer> allocate(Device& device, Bytes size) override {
    return inner_.allocate(device, size);
  }

 private:
  /// These enqueue what precedes and what follows a collective, or a group of them.
  virtual void before(Stream& /*stream*/) {}
  virtual void after(Stream& stream, const SentCollective& sent) = 0;

  void send(Stream& stream, const SentCollective& sent, const std::function<void()>& call);

  Communicator& inner_;
  bool is_grouping_ = false;
  Stream* grouped_stream_ = nullptr;  // null until the group has a collective
  SentCollective grouped_;
};

}  // namespace mergewise
