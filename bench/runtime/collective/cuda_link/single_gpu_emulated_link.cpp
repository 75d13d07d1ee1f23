// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/cuda_link/single_gpu_emulated_link.hpp"

#include "bench/core/error.hpp"
#include "bench/runtime/collective/cuda_link/gpu_wait.hpp"
#include "bench/runtime/collective/cuda_link/occupy.hpp"

#include <fmt/format.h>

#include <cmath>
#include <utility>

namespace mergewise {
namespace {

// From this rate on, a network counts as fast, and two SMs may not move its bytes in time.
constexpr double kFastNetworkGbps = 100;
constexpr unsigned kFastNetworkBlocks = 8;

class SingleGpuLink final : public Communicator, public EmulatedLink {
 public:
  SingleGpuLink(CudaDevice& device, HeldNetwork network, std::optional<int> blocks)
      : device_(device),
        network_(std::move(network)),
        given_blocks_(blocks),
        counts_(device.allocate(sizeof(OccupationCounts))),
        shared_bytes_(reserve_shared_memory(device.gpu().capability)) {}

  [[nodiscard]] std::string id() const override { return "solo"; }
  [[nodiscard]] std::string description() const override {
    if (network_.ranks == 1) return "one GPU, which sends nothing";
    return fmt::format("one GPU that is kept busy as by a ring of {} on {}, by {} thread blocks",
                       network_.ranks, network_.name, blocks());
  }
  [[nodiscard]] int rank() const override { return 0; }
  [[nodiscard]] int size() const override { return 1; }
  [[nodiscard]] int shards() const override { return network_.ranks; }

  void all_reduce(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    const Bytes size = bytes_of(count, dtype);
    emulate(Kind::kAllReduce, data, size, stream);
  }
  void reduce_scatter(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    const Bytes size = bytes_of(count, dtype);
    emulate(Kind::kReduceScatter, data, size, stream);
  }
  void all_gather(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    emulate(Kind::kGatherShards, data, bytes_of(count, dtype), stream);
  }
  void all_gather(const std::byte* mine, std::size_t bytes, std::byte* received,
                  Stream& stream) override {
    const auto size = static_cast<Bytes>(bytes);
    device_.copy(stream, mine, received, size);
    emulate(Kind::kGatherMessages, received, size, stream);
  }
  void all_gather_counted(const std::byte* mine, const std::uint64_t* bytes, std::size_t capacity,
                          std::byte* received, std::uint64_t* received_bytes,
                          Stream& stream) override {
    if (capacity == 0) return;
    device_.copy(stream, reinterpret_cast<const std::byte*>(bytes),
                 reinterpret_cast<std::byte*>(received_bytes), sizeof *bytes);
    all_gather(mine, capacity, received, stream);
  }
  // The one rank's bytes stand for those to all emulated ranks together.
  void all_to_all(const std::byte* from, std::byte* to, std::span<const PeerBytes> peers,
                  Stream& stream) override {
    const auto& [sent, received] = peers.front();
    const auto size = static_cast<Bytes>(sent.count);
    if (size > 0 && from + sent.begin != to + received.begin) {
      device_.copy(stream, from + sent.begin, to + received.begin, size);
    }
    emulate(Kind::kAllToAll, to + received.begin, size, stream);
  }

  // Collectives that are launched as one pay the latency only once.
  void group_begin() override { grouping_ = true; }
  void group_end() override {
    grouping_ = false;
    grouped_bytes_ = 0;
  }

  [[nodiscard]] Communicator& communicator() override { return *this; }
  [[nodiscard]] LinkCounts counts() const override { return read_link_counts(device_, *counts_); }
  [[nodiscard]] int blocks() const override {
    const unsigned usual =
        network_.gbps < kFastNetworkGbps ? kSlowNetworkBlocks : kFastNetworkBlocks;
    return given_blocks_.value_or(static_cast<int>(usual));
  }
  void hold_to(HeldNetwork network) override { network_ = std::move(network); }

 private:
  using Kind = SentCollective::Kind;

  static Bytes bytes_of(std::size_t count, DType dtype) {
    return static_cast<Bytes>(count) * size_of(dtype);
  }

  // Occupies the GPU for the modeled time of a collective on the `size` bytes at `data`.
  void emulate(Kind kind, std::byte* data, Bytes size, Stream& stream) {
    if (size == 0 || network_.ranks == 1) return;
    device_.make_current();
    const SentCollective sent{.kind = kind, .bytes = static_cast<double>(size)};
    const Stamp duration = network_.time_of({.kind = kind, .bytes = grouped_bytes_ + sent.bytes}) -
                           network_.time_of({.kind = kind, .bytes = grouped_bytes_});
    if (grouping_) grouped_bytes_ += sent.bytes;
    occupy({data, static_cast<std::size_t>(size),
            static_cast<std::uint64_t>(std::llround(sent.ring_bytes(network_.ranks))),
            static_cast<std::uint64_t>(duration),
            reinterpret_cast<OccupationCounts*>(counts_->data()), shared_bytes_},
           static_cast<unsigned>(blocks()), as_cuda(stream));
  }

  CudaDevice& device_;
  HeldNetwork network_;
  const std::optional<int> given_blocks_;
  std::unique_ptr<Buffer> counts_;
  const std::size_t shared_bytes_;
  bool grouping_ = false;
  double grouped_bytes_ = 0;  // of the earlier collectives of this launch
};

}  // namespace

std::unique_ptr<EmulatedLink> make_single_gpu_link(CudaDevice& device, HeldNetwork network,
                                                   std::optional<int> blocks) {
  MERGEWISE_CHECK(network.ranks >= 1 && blocks.value_or(1) >= 1,
                  "a link has ranks and thread blocks");
  return std::make_unique<SingleGpuLink>(device, std::move(network), blocks);
}

}  // namespace mergewise
