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
  /// Throws UnsupportedError where there is no GPU.
  CompressorRig(const CompressorSpec& spec, std::size_t elements, std::size_t tensors = 1)
      : compressor_(make_cuda_compressor(spec, as_cuda(*stream_))),
        bucket_(0, equal_sizes(elements, tensors)),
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

  enum class Sent {
    kLatest,     ///< Every rank has sent the latest message.
    kSuccessive  ///< Each rank has sent the message of a further iteration.
  };
  /// Prepares decompress() for so many ranks' messages, each in one part. A sum is one message.
  void gather(std::uint32_t ranks, Sent sent) {
    step_.ranks = ranks;
    const std::size_t messages = compressor_->summed_as() ? 1 : ranks;
    received_ = device_->allocate(static_cast<Bytes>(message_.size() * messages));
    std::vector<std::byte> message(message_.size());
    std::vector<std::uint64_t> sizes;
    for (std::size_t rank = 0; rank < messages; ++rank) {
      if (sent == Sent::kSuccessive) compress();
      stream_->synchronize();
      const auto bytes = static_cast<Bytes>(message.size());
      device_->download(message_.data(), message.data(), bytes);
      device_->upload(message.data(), received_->data() + rank * message.size(), bytes);
      CompressStats facts{};
      device_->download(std::as_bytes(facts_).data(), reinterpret_cast<std::byte*>(&facts),
                        sizeof(facts));
      sizes.push_back(facts.bytes);
    }
    if (!compressor_->has_variable_size()) return;
    sizes_ = allocate<std::uint64_t>(sizes.size());
    device_->upload(std::as_bytes(std::span(sizes)).data(), std::as_writable_bytes(sizes_).data(),
                    static_cast<Bytes>(sizes_.size_bytes()));
  }
  /// Enqueues the decompression of what gather() has left.
  void decompress() {
    compressor_->decompress(bucket_, step_, {received_->data(), received_bytes()}, sizes_, mean_);
  }

  /// Returns the bytes that the algorithm must move: the gradient, the message, and the
  /// error-feedback state, which is both read and written. A quantizer with a scale for each tensor
  /// must read its input twice, because it can encode nothing before it has seen all of it.
  [[nodiscard]] std::size_t compress_bytes() const {
    const std::string& id = compressor_->spec().id;
    const std::size_t reads = id == "terngrad" || id == "ef_signsgd" || id == "onebit" ? 2 : 1;
    return reads * (gradient_.size_bytes() + state_.size_bytes()) + state_.size_bytes() +
           message_.size();
  }
  [[nodiscard]] std::size_t decompress_bytes() const {
    return received_bytes() + mean_.size_bytes();
  }

  [[nodiscard]] Device& device() { return *device_; }
  [[nodiscard]] Stream& stream() { return *stream_; }

 private:
  [[nodiscard]] std::size_t received_bytes() const {
    return static_cast<std::size_t>(received_->size());
  }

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
  std::unique_ptr<Buffer> received_;
  std::span<std::uint64_t> sizes_;
};

}  // namespace mergewise
