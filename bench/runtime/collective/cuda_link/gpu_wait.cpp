// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/cuda_link/gpu_wait.hpp"

#include "bench/device/cuda/handles.hpp"
#include "bench/device/cuda/timer_kernels.hpp"
#include "bench/runtime/collective/cuda_link/occupy.hpp"

#include <memory>

namespace mergewise {
namespace {

class GpuWait {
 public:
  explicit GpuWait(CudaDevice& device)
      : device_(device),
        counts_(device.allocate(sizeof(OccupationCounts))),
        stamp_(device.allocate(sizeof(std::uint64_t))),
        shared_bytes_(reserve_shared_memory(device.gpu().capability)),
        ended_(make_event(cudaEventDisableTiming, where_)),
        stamped_(make_event(cudaEventDisableTiming, where_)),
        urgent_(make_stream(stream_priorities(where_).highest, where_)) {}

  void enqueue(cudaStream_t stream, const CollectiveWait& wait) {
    device_.make_current();
    auto* const stamp = reinterpret_cast<std::uint64_t*>(stamp_->data());
    // The collective gives up its SMs, and the wait queues for them behind the running layer. That
    // time is part of the wait. The stamp would queue too, so its stream has the highest priority.
    order(stream, ended_, urgent_.get());
    launch_kernels(where_, [&] { enqueue_stamp(stamp, urgent_.get()); });
    order(urgent_.get(), stamped_, stream);
    occupy({nullptr, 0, 0, static_cast<std::uint64_t>(wait.time_for(wait.sent_bytes)),
            reinterpret_cast<OccupationCounts*>(counts_->data()), shared_bytes_, stamp},
           kSlowNetworkBlocks, stream);
  }

 private:
  void order(cudaStream_t first, const EventHandle& event, cudaStream_t second) const {
    check_call(cudaEventRecord(event.get(), first), "cudaEventRecord", where_);
    check_call(cudaStreamWaitEvent(second, event.get()), "cudaStreamWaitEvent", where_);
  }

  CudaDevice& device_;
  const GpuRank where_ = device_.gpu_rank();
  const std::unique_ptr<Buffer> counts_;
  const std::unique_ptr<Buffer> stamp_;
  const std::size_t shared_bytes_;
  const EventHandle ended_;
  const EventHandle stamped_;
  const StreamHandle urgent_;
};

}  // namespace

EnqueueWait gpu_wait(CudaDevice& device) {
  return [own = std::make_shared<GpuWait>(device)](Stream& stream, const CollectiveWait& wait) {
    own->enqueue(as_cuda(stream), wait);
  };
}

}  // namespace mergewise
