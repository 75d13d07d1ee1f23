// SPDX-License-Identifier: Apache-2.0
// Declares an asynchronous compressor, which enqueues its work on a stream of the CPU or of a GPU.
#pragma once

#include "bench/device/device.hpp"
#include "kernels/compress/compressor.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

namespace mergewise {

/// The input gradient and the output mean of a bucket whose elements have 16 bits.
struct HalfBuffers {
  DType dtype;
  const std::uint16_t* gradient;
  std::uint16_t* mean;
};

/// A bucket's layout and the buffers for compressing it. The buffers are in device memory, and have
/// the sizes that Compressor requires. This object must not change while streams use it.
struct MessageBuffers {
  BucketLayout layout;
  std::span<const float> gradient{};
  std::span<float> state{};
  std::span<std::byte> message{};
  std::span<std::byte> scratch{};
  std::span<std::byte> received{};
  std::span<std::uint64_t> received_bytes{};  ///< each rank's message size, if sizes vary
  std::span<float> mean{};
  /// Set once StreamCompressor::arrive() has run. Only the compressor uses it.
  bool arrived = false;
  /// If this is set, `gradient` and `mean` are one temporary fp32 buffer. compress() widens the
  /// gradient into it, and decompress() rounds the mean from it.
  std::optional<HalfBuffers> halves{};

  std::uint64_t stride =
      0;  ///< of padded messages in `received`, as Compressor::decompress() takes it

  /// Sets `gradient`, `mean` and `halves` for elements of type `dtype`. 16-bit types need one float
  /// per element in `wide`, which all buckets of one stream may share.
  void place(DType dtype, const std::byte* from, std::byte* to, std::byte* wide) {
    const bool half = dtype != DType::kFloat32;
    gradient = {reinterpret_cast<const float*>(half ? wide : from), layout.elements()};
    mean = {reinterpret_cast<float*>(half ? wide : to), layout.elements()};
    halves.reset();
    if (half)
      halves = HalfBuffers{dtype, reinterpret_cast<const std::uint16_t*>(from),
                           reinterpret_cast<std::uint16_t*>(to)};
  }
};

/// Calls return at once. The work runs in stream order, and an error in it fails the stream. Only
/// one host thread may enqueue at a time. Calls allocate nothing once each bucket has been
/// compressed.
class StreamCompressor {
 public:
  virtual ~StreamCompressor() = default;

  /// Returns a compressor that tells the host the sizes of messages and their collective.
  [[nodiscard]] virtual const Compressor& format() const = 0;

  /// Enqueues Compressor::compress() for the bucket. `stats` is in device memory too.
  virtual void compress(MessageBuffers& bucket, const CompressStep& step, CompressStats& stats,
                        Stream& stream) = 0;
  /// Marks the messages as received. Call it after the bucket's collective, on the same stream.
  virtual void arrive(MessageBuffers& bucket, Stream& communication) = 0;
  /// Enqueues Compressor::decompress() for the received messages. After a failed collective the
  /// buffer may hold garbage. Then the mean stays unchanged, or the device does no further work.
  virtual void decompress(MessageBuffers& bucket, const CompressStep& step, Stream& stream) = 0;
};

}  // namespace mergewise
