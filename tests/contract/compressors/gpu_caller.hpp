// SPDX-License-Identifier: Apache-2.0
// Lends a GPU's memory and streams to the C interface, as PyTorch does.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"
#include "bench/device/cuda/handles.hpp"
#include "tests/contract/compressors/capi_ranks.hpp"

#include <algorithm>
#include <array>

namespace mergewise::test {

class GpuCaller final : public CapiCaller {
 public:
  // The rest stays unwritten, so that a kernel which relies on its content is found.
  void* lend(std::span<const std::byte> first, std::size_t bytes) override {
    lent_.push_back(make_gpu_memory(std::max<std::size_t>(bytes, 1), device_->gpu_rank()));
    auto* const memory = static_cast<std::byte*>(lent_.back().get());
    if (!first.empty()) device_->upload(first.data(), memory, static_cast<Bytes>(first.size()));
    return memory;
  }
  void take(const void* from, std::span<std::byte> to) override {
    for (const auto& stream : streams_) stream->synchronize();
    if (to.empty()) return;
    device_->download(static_cast<const std::byte*>(from), to.data(),
                      static_cast<Bytes>(to.size()));
  }
  void* stream() override { return as_cuda(*streams_[++calls_ % streams_.size()]); }

 private:
  std::unique_ptr<CudaDevice> device_ = make_cuda_device();
  std::array<std::unique_ptr<Stream>, 2> streams_{device_->create_stream(StreamRole::kCompute),
                                                  device_->create_stream(StreamRole::kCompute)};
  std::size_t calls_ = 0;
  std::vector<GpuMemory> lent_;
};

}  // namespace mergewise::test
