// SPDX-License-Identifier: Apache-2.0
#include "bench/device/host/host_device.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "kernels/compress/widening.hpp"

#include <utility>

namespace mergewise {
namespace {

class HostStreamCompressor final : public StreamCompressor {
 public:
  explicit HostStreamCompressor(std::unique_ptr<Compressor> compressor)
      : compressor_(std::move(compressor)) {}

  [[nodiscard]] const Compressor& format() const override { return *compressor_; }

  void compress(MessageBuffers& bucket, const CompressStep& step, CompressStats& stats,
                Stream& stream) override {
    as_host(stream).enqueue([this, &bucket, step, &stats] {
      bucket.arrived = false;
      if (bucket.halves) widen(bucket.halves->dtype, bucket.halves->gradient, bucket.mean);
      compressor_->compress(bucket.layout, step, bucket.gradient, bucket.state, bucket.message,
                            bucket.scratch, stats);
    });
  }

  // If the collective failed, the stream skips this task like all later ones.
  void arrive(MessageBuffers& bucket, Stream& communication) override {
    as_host(communication).enqueue([&bucket] { bucket.arrived = true; });
  }

  void decompress(MessageBuffers& bucket, const CompressStep& step, Stream& stream) override {
    as_host(stream).enqueue([this, &bucket, step] {
      // The collective failed, and the communication stream reports the error.
      if (!bucket.arrived) return;
      compressor_->decompress(bucket.layout, step, bucket.received, bucket.received_bytes,
                              bucket.mean, bucket.stride);
      if (bucket.halves) narrow(bucket.halves->dtype, bucket.mean, bucket.halves->mean);
    });
  }

 private:
  std::unique_ptr<Compressor> compressor_;
};

}  // namespace

std::unique_ptr<StreamCompressor> make_host_stream_compressor(const CompressorSpec& spec,
                                                              HostRun run) {
  return std::make_unique<HostStreamCompressor>(make_host_compressor(spec, run));
}

}  // namespace mergewise
