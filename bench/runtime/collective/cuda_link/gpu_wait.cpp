// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/cuda_link/gpu_wait.hpp"

#include "bench/runtime/collective/cuda_link/occupy.hpp"

namespace mergewise {

EnqueueWait gpu_wait(CudaDevice& device, int blocks) {
  const std::shared_ptr<Buffer> counts = device.allocate(sizeof(OccupationCounts));
  const std::size_t shared_bytes = reserve_shared_memory(device.gpu().capability);
  return [=, &device](Stream& stream, const CollectiveWait& wait) {
    device.make_current();
    occupy({nullptr, 0, 0, static_cast<std::uint64_t>(wait.time_for(wait.sent_bytes)),
            reinterpret_cast<OccupationCounts*>(counts->data()), shared_bytes},
           static_cast<unsigned>(blocks), as_cuda(stream));
  };
}

}  // namespace mergewise
