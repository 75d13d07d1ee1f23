// SPDX-License-Identifier: Apache-2.0
// Sets up a compressor on the first GPU for benchmarks and tests. Its input is one rank's random
// gradient, split into tensors of equal size.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"
#include "kernels/compress/cuda_compressor.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

inline std::vector<std::size_t> equal_sizes(std::size_t elements, std::size_t tensors) {
  std::vector<std::size_t> sizes(tensors, elements / tensors);
  sizes.back() += elements % tensors;
  return sizes;
}

/// Fills device memory with the same random values between -1 and 1 each time.
inline void upload_uniform(Device& device, std::span<float> to) {
  std::vector<float> values(to.size());
  std::uint32_t random = 1;
  for (float& value : values) {
    random = random * 1664525 + 1013904223;
    value = static_cast<float>(static_cast<std::int32_t>(random)) * 0x1p-31F;
  }
  device.upload(std::as_bytes(std::span(values)).data(), std::as_writable_bytes(to).data(),
                static_cast<Bytes>(to.size_bytes()));
}

class CompressorRig {
 public:
  /// Throws InputError for an unknown id, UnsupportedError where there is no GPU.
  CompressorRig(const std::string& id, std::size_t elements)
      : CompressorRig(compressor_spec(id, {}, 1), elements, 1) {}
  /// Acts as one of `ranks` ranks that all have the same gradient.
  CompressorRig(const CompressorSpec& spec, std::size_t elements, std::uint32_t ranks,
                std::size_t tensors = 1)
      : compressor_(make_cuda_compressor(spec, as_cuda(*stream_))),
        bucket_(0, equal_sizes(elements, tensors)),
        step_{.ranks = ranks},
        gradient_(allocate<float>(elements)),
        mean_(allocate<float>(elements)),
        state_(allocate<float>(elements * compressor_->state_floats())),
        message_(allocate<std::byte>(compressor_->message_bytes(bucket_))),
        scratch_(allocate<std::byte>(compressor_->scratch_bytes(bucket_))),
        facts_(allocate<CompressStats>(1)) {
    upload_uniform(*device_, gradient_);
  }

  /// Enqueues the next iteration's compression on stream().
  void compress() {
    compressor_->compress(bucket_, step_, gradient_, state_, message_, scratch_, facts_.front());
    ++step_.iteration;
  }
  /// Enqueues the decompression of the latest message.
  void decompress() {
    // The message's own size replaces the sizes that the ranks would have exchanged.
    compressor_->decompress(bucket_, step_, message_,
                            {&facts_.front().bytes, compressor_->has_variable_size() ? 1U : 0U},
                            mean_);
  }

  /// Decompresses the latest message as if every rank had sent it in one part.
  void decompress_gathered() {
    if (compressor_->summed_as()) return decompress();
    stream_->synchronize();
    std::vector<std::byte> message(message_.size());
    device_->download(message_.data(), message.data(), static_cast<Bytes>(message.size()));
    CompressStats facts{};
    device_->download(std::as_bytes(facts_).data(), reinterpret_cast<std::byte*>(&facts),
                      sizeof(facts));
    const auto received = allocate<std::byte>(message.size() * step_.ranks);
    const auto sizes = allocate<std::uint64_t>(step_.ranks);
    for (std::size_t rank = 0; rank < step_.ranks; ++rank) {
      device_->upload(message.data(), &received[rank * message.size()],
                      static_cast<Bytes>(message.size()));
      device_->upload(reinterpret_cast<const std::byte*>(&facts.bytes),
                      reinterpret_cast<std::byte*>(&sizes[rank]), sizeof(facts.bytes));
    }
    compressor_->decompress(bucket_, step_, received,
                            sizes.first(compressor_->has_variable_size() ? sizes.size() : 0),
                            mean_);
    stream_->synchronize();
  }

  /// Returns the bytes that a single pass must move: the gradient, the message, and the
  /// error-feedback state, which is both read and written.
  [[nodiscard]] std::size_t compress_bytes() const {
    return decompress_bytes() + 2 * state_.size_bytes();
  }
  [[nodiscard]] std::size_t decompress_bytes() const {
    return message_.size() + mean_.size_bytes();
  }

  [[nodiscard]] Device& device() { return *device_; }
  [[nodiscard]] Stream& stream() { return *stream_; }

 private:
  template <typename T>
  std::span<T> allocate(std::size_t count) {
    buffers_.push_back(device_->allocate(static_cast<Bytes>(count * sizeof(T))));
    return {reinterpret_cast<T*>(buffers_.back()->data()), count};
  }

  std::unique_ptr<CudaDevice> device_ = make_cuda_device();
  std::vector<std::unique_ptr<Buffer>> buffers_;
  std::unique_ptr<Stream> stream_ = device_->create_stream(StreamRole::kCompute);
  std::unique_ptr<Compressor> compressor_;
  BucketLayout bucket_;
  CompressStep step_;
  std::span<float> gradient_;
  std::span<float> mean_;
  std::span<float> state_;
  std::span<std::byte> message_;
  std::span<std::byte> scratch_;
  std::span<CompressStats> facts_;
};

}  // namespace mergewise
