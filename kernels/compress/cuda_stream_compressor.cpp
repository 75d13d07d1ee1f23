// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/cuda_call.hpp"
#include "kernels/compress/cuda_compressor.hpp"
#include "kernels/compress/cuda_widening.hpp"
#include "kernels/compress/host_compressor.hpp"

#include <utility>

namespace mergewise {
namespace {

class CudaStreamCompressor final : public StreamCompressor {
 public:
  CudaStreamCompressor(CudaDevice& device, const CompressorSpec& spec)
      : device_(device), format_(make_host_compressor(spec)) {}

  // Message sizes do not depend on the device, so a CPU compressor reports them.
  [[nodiscard]] const Compressor& format() const override { return *format_; }

  void compress(MessageBuffers& bucket, const CompressStep& step, CompressStats& stats,
                Stream& stream) override {
    work_on(stream, [&](Compressor& compressor) {
      if (bucket.halves) {
        enqueue_widening(bucket.halves->dtype, bucket.halves->gradient, bucket.mean, queue_);
      }
      compressor.compress(bucket.layout, step, bucket.gradient, bucket.state, bucket.message,
                          bucket.scratch, stats);
    });
  }
  // A failed collective fails its stream, and nobody reads the output.
  void arrive(MessageBuffers& /*group*/, Stream& /*communication*/) override {}
  void decompress(MessageBuffers& bucket, const CompressStep& step, Stream& stream) override {
    work_on(stream, [&](Compressor& compressor) {
      compressor.decompress(bucket.layout, step, bucket.received, bucket.received_bytes,
                            bucket.mean, bucket.stride);
      if (bucket.halves) {
        enqueue_narrowing(bucket.halves->dtype, bucket.mean, bucket.halves->mean, queue_);
      }
    });
  }

 private:
  // A compressor belongs to one stream; there is one compute stream at a time.
  template <typename Work>
  void work_on(Stream& stream, Work work) {
    CUstream_st* const queue = as_cuda(stream);
    device_.make_current();
    if (compressor_ == nullptr || queue != queue_) {
      compressor_ = make_cuda_compressor(format_->spec(), queue);
      queue_ = queue;
    }
    launch_kernels(device_.gpu_rank(), [&] { work(*compressor_); });
  }

  CudaDevice& device_;
  std::unique_ptr<Compressor> format_;
  std::unique_ptr<Compressor> compressor_;  // of the stream that was used last
  CUstream_st* queue_ = nullptr;
};

}  // namespace

std::unique_ptr<StreamCompressor> make_cuda_stream_compressor(CudaDevice& device,
                                                              const CompressorSpec& spec) {
  return std::make_unique<CudaStreamCompressor>(device, spec);
}

}  // namespace mergewise
