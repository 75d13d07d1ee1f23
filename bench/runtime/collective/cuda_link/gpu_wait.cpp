// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/cuda_link/gpu_wait.hpp"

#include "bench/device/cuda/handles.hpp"
#include "bench/device/cuda/timer_kernels.hpp"
#include "bench/runtime/collective/cuda_link/occupy.hpp"

#include <memory>

namespace mergewise {
namespace {

class GpuWait final : public StreamHold {
 public:
  explicit GpuWait(CudaDevice& device)
      : device_(device),
        counts_(device.allocate(sizeof(OccupationCounts))),
        stamp_(device.allocate(sizeof(std::uint64_t))),
        shared_bytes_(reserve_shared_memory(device.gpu().capability)),
        arrived_(make_event(cudaEventDisableTiming, where_)),
        stamped_(make_event(cudaEventDisableTiming, where_)),
        urgent_(make_stream(stream_priorities(where_).highest, where_)) {}

  // The stamp would queue behind the running layer, so its stream has the highest priority.
  void begin(Stream& stream) override {
    device_.make_current();
    order(as_cuda(stream), arrived_, urgent_.get());
    launch_kernels(where_, [&] { enqueue_stamp(stamp(), urgent_.get()); });
    check_call(cudaEventRecord(stamped_.get(), urgent_.get()), "cudaEventRecord", where_);
  }

  void end(Stream& stream, const HeldNetwork& network, const SentCollective& sent) override {
    wait_from_stamp(stream, network.time_of(sent));
  }

  // The collective gives up its SMs, and the wait queues for them behind the running layer. That
  // time is part of the wait.
  void wait_from_stamp(Stream& stream, Stamp duration) {
    device_.make_current();
    check_call(cudaStreamWaitEvent(as_cuda(stream), stamped_.get()), "cudaStreamWaitEvent", where_);
    occupy({nullptr, 0, 0, static_cast<std::uint64_t>(duration),
            reinterpret_cast<OccupationCounts*>(counts_->data()), shared_bytes_, stamp()},
           kSlowNetworkBlocks, as_cuda(stream));
  }

  [[nodiscard]] LinkCounts counts() const override { return read_link_counts(device_, *counts_); }

 private:
  [[nodiscard]] std::uint64_t* stamp() const {
    return reinterpret_cast<std::uint64_t*>(stamp_->data());
  }

  void order(cudaStream_t first, const EventHandle& event, cudaStream_t second) const {
    check_call(cudaEventRecord(event.get(), first), "cudaEventRecord", where_);
    check_call(cudaStreamWaitEvent(second, event.get()), "cudaStreamWaitEvent", where_);
  }

  CudaDevice& device_;
  const GpuRank where_ = device_.gpu_rank();
  const std::unique_ptr<Buffer> counts_;
  const std::unique_ptr<Buffer> stamp_;
  const std::size_t shared_bytes_;
  const EventHandle arrived_;
  const EventHandle stamped_;
  const StreamHandle urgent_;
};

}  // namespace

EnqueueWait gpu_wait(CudaDevice& device) {
  return [own = std::make_shared<GpuWait>(device)](Stream& stream, const CollectiveWait& wait) {
    own->begin(stream);
    own->wait_from_stamp(stream, wait.time());
  };
}

std::unique_ptr<StreamHold> gpu_hold(CudaDevice& device) {
  return std::make_unique<GpuWait>(device);
}

LinkCounts read_link_counts(CudaDevice& device, Buffer& counts) {
  OccupationCounts read;
  device.download(counts.data(), reinterpret_cast<std::byte*>(&read), sizeof read);
  return {.collectives = static_cast<std::int64_t>(read.ended),
          .overran = static_cast<std::int64_t>(read.overran),
          .overrun_ns = static_cast<Stamp>(read.overrun_ns)};
}

}  // namespace mergewise
