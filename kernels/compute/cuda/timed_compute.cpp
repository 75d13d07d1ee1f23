// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/timed_compute.hpp"

#include "bench/core/error.hpp"
#include "bench/device/cuda/cuda_call.hpp"
#include "bench/device/cuda/timer_kernels.hpp"
#include "kernels/compute/cuda/cuda_compute.hpp"

#include <cstdint>
#include <utility>

namespace mergewise {
namespace {

class CudaTimedCompute final : public TimedCompute {
 public:
  CudaTimedCompute(CudaDevice& device, std::vector<Nanoseconds> forward_ns,
                   std::vector<Nanoseconds> backward_ns, int blocks)
      : TimedCompute(std::move(forward_ns), std::move(backward_ns)),
        device_(device),
        blocks_(blocks),
        started_(device.allocate(sizeof(std::uint64_t))) {
    MERGEWISE_CHECK(blocks >= 1, "timed compute needs at least one thread block");
  }

 private:
  [[nodiscard]] std::uint64_t* started() const {
    return reinterpret_cast<std::uint64_t*>(started_->data());
  }
  void start(Stream& stream) override {
    device_.make_current();
    launch_kernels(device_.gpu_rank(), [&] { enqueue_stamp(started(), as_cuda(stream)); });
  }
  void hold_until(Stream& stream, Stamp elapsed) override {
    launch_kernels(device_.gpu_rank(), [&] {
      enqueue_hold(started(), static_cast<std::uint64_t>(elapsed), as_cuda(stream), blocks_);
    });
  }

  CudaDevice& device_;
  const int blocks_;
  const std::unique_ptr<Buffer> started_;  // a GPU timestamp, in device memory
};

}  // namespace

std::unique_ptr<Compute> make_cuda_timed_compute(CudaDevice& device,
                                                 std::vector<Nanoseconds> forward_ns,
                                                 std::vector<Nanoseconds> backward_ns, int blocks) {
  return std::make_unique<CudaTimedCompute>(device, std::move(forward_ns), std::move(backward_ns),
                                            blocks);
}

}  // namespace mergewise
