// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/cuda_link/single_gpu_emulated_link.hpp"

#include "bench/core/error.hpp"
#include "bench/runtime/collective/cuda_link/occupy.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

// From this rate on, a network counts as fast, and two SMs may not move its bytes in time.
constexpr double kFastNetworkGbps = 100;
constexpr unsigned kFastNetworkBlocks = 8;

class SingleGpuLink : public EmulatedLink {
 public:
  SingleGpuLink(CudaDevice& device, int ranks, const LinkModel& link, std::optional<int> blocks)
      : device_(device),
        ranks_(ranks),
        nominal_(link),
        link_(link),
        given_blocks_(blocks),
        counts_(device.allocate(sizeof(OccupationCounts))),
        shared_bytes_(reserve_shared_memory(device.gpu().capability)) {}

  [[nodiscard]] std::string id() const override { return "solo"; }
  [[nodiscard]] std::string description() const override {
    return fmt::format(
        "one GPU that is kept busy as by a ring of {} on an emulated link of {} us and {} Gbit/s, "
        "by {} thread blocks",
        ranks_, nominal_.a_us, nominal_.gbps, blocks());
  }
  [[nodiscard]] int rank() const override { return 0; }
  [[nodiscard]] int size() const override { return 1; }
  [[nodiscard]] int shards() const override { return ranks_; }

  void all_reduce(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    const Bytes size = bytes_of(count, dtype);
    emulate(&LinkModel::all_reduce, size, data, size, stream);
  }
  void reduce_scatter(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    const Bytes size = bytes_of(count, dtype);
    emulate(&LinkModel::reduce_scatter, size, data, size, stream);
  }
  void all_gather(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    emulate(&LinkModel::all_gather, bytes_of(shard_of(count, 0, ranks_).count, dtype), data,
            bytes_of(count, dtype), stream);
  }
  void all_gather(const std::byte* mine, std::size_t bytes, std::byte* received,
                  Stream& stream) override {
    const auto size = static_cast<Bytes>(bytes);
    device_.copy(stream, mine, received, size);
    emulate(&LinkModel::all_gather, size, received, size, stream);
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
    emulate(&LinkModel::all_to_all, size, to + received.begin, size, stream);
  }

  // Collectives that are launched as one pay the latency only once.
  void group_begin() override { grouping_ = true; }
  void group_end() override { grouping_ = started_ = false; }

  void slow_down(const LinkWaits& waits) override { link_ = nominal_.slowed(waits); }
  [[nodiscard]] LinkCounts counts() const override {
    OccupationCounts counts;
    device_.download(counts_->data(), reinterpret_cast<std::byte*>(&counts), sizeof counts);
    return {static_cast<std::int64_t>(counts.ended), static_cast<std::int64_t>(counts.overran),
            static_cast<Stamp>(counts.overrun_ns)};
  }

 private:
  using Time = Nanoseconds (LinkModel::*)(Bytes bytes, int ranks) const;

  static Bytes bytes_of(std::size_t count, DType dtype) {
    return static_cast<Bytes>(count) * size_of(dtype);
  }

  // A slow link that a ratio speeds up stands for the slowed link of several GPUs, whose waits hold
  // the same SMs at every rate.
  [[nodiscard]] unsigned blocks() const {
    if (given_blocks_) return static_cast<unsigned>(*given_blocks_);
    const bool is_slow = std::min(nominal_.gbps, link_.gbps) < kFastNetworkGbps;
    return is_slow ? kSlowNetworkBlocks : kFastNetworkBlocks;
  }

  // Occupies the GPU for the modeled `time` of a collective of `bytes`, working on the `size`
  // bytes at `data`.
  void emulate(Time time, Bytes bytes, std::byte* data, Bytes size, Stream& stream) {
    if (size == 0) return;
    device_.make_current();
    constexpr LinkModel kByteInNanosecond{0, 8};
    LinkModel model = link_;
    if (started_) model.a_us = 0;
    started_ = grouping_;
    const auto whole = [&](const LinkModel& link) {
      return static_cast<std::uint64_t>(std::llround((link.*time)(bytes, ranks_)));
    };
    occupy({data, static_cast<std::size_t>(size), whole(kByteInNanosecond), whole(model),
            reinterpret_cast<OccupationCounts*>(counts_->data()), shared_bytes_},
           blocks(), as_cuda(stream));
  }

  CudaDevice& device_;
  const int ranks_;
  const LinkModel nominal_;
  LinkModel link_;
  const std::optional<int> given_blocks_;
  std::unique_ptr<Buffer> counts_;
  const std::size_t shared_bytes_;
  bool grouping_ = false;
  bool started_ = false;  // An earlier collective of this launch has paid the latency.
};

}  // namespace

std::unique_ptr<EmulatedLink> make_single_gpu_link(CudaDevice& device, int ranks,
                                                   const LinkModel& link,
                                                   std::optional<int> blocks) {
  MERGEWISE_CHECK(ranks >= 1 && blocks.value_or(1) >= 1, "a link has ranks and thread blocks");
  return std::make_unique<SingleGpuLink>(device, ranks, link, blocks);
}

}  // namespace mergewise
