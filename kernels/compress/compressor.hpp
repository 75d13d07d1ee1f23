// SPDX-License-Identifier: Apache-2.0
// Declares the device-independent interface of a gradient compressor. It turns a bucket's gradient
// into a message, and the ranks' messages into the mean gradient. docs/compressors.md lists what
// each compressor sends, and with which collective.
#pragma once

#include "bench/core/compressor_spec.hpp"
#include "bench/core/dtype.hpp"
#include "kernels/primitives/bucket_layout.hpp"
#include "kernels/primitives/compress_stats.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>

namespace mergewise {

/// The iteration and the rank of a call.
struct CompressStep {
  std::uint32_t iteration = 0;
  std::uint16_t rank = 0;
  std::uint32_t ranks = 1;
};

/// Only one compress() may run at a time. The other functions may be called from any thread, but a
/// CPU compressor with a thread pool allows only one call of any kind at a time. Calls allocate
/// nothing once the internal scratch memory has grown to fit the largest bucket.
/// NaNs and infinities are counted; randk without a residual counts only among the elements that it
/// sends. They are treated as 0 and leave nothing in the state, except that fp16 and bf16 send them
/// unchanged and topk sends infinities. With P ranks, fp16 sends an element beyond 65504 P as
/// infinity, and does not count it.
class Compressor {
 public:
  virtual ~Compressor() = default;

  [[nodiscard]] const CompressorSpec& spec() const { return spec_; }
  /// Returns how many floats of error-feedback or momentum state a rank keeps per element: 0, 1 or
  /// 2. The floats of one element are adjacent.
  [[nodiscard]] std::size_t state_floats() const;

  /// Returns the type in which an all-reduce sums the messages, or nothing if they are
  /// all-gathered.
  [[nodiscard]] virtual std::optional<DType> summed_as() const = 0;
  /// Returns whether messages may be smaller than message_bytes(), by a different amount on each
  /// rank. They then need an all-gather with counts.
  [[nodiscard]] virtual bool has_variable_size() const { return false; }
  /// A message is sent in this many equal parts, each by a collective of its own.
  [[nodiscard]] int parts() const { return spec_.messages; }
  /// Returns the maximum size of one rank's message. It is the same on all ranks.
  [[nodiscard]] virtual std::uint64_t message_bytes(const BucketLayout& bucket) const = 0;
  /// Returns the maximum size of a message in this iteration, which shrinks during a warm-up.
  [[nodiscard]] virtual std::uint64_t message_bytes_in(const BucketLayout& bucket,
                                                       std::uint32_t /*iteration*/) const {
    return message_bytes(bucket);
  }
  [[nodiscard]] virtual std::uint64_t scratch_bytes(const BucketLayout& bucket) const = 0;

  /// Compresses the bucket's gradient into `message`. `state` has state_floats() floats per
  /// element, which start as zeros and carry over between calls. If the buckets change, each
  /// tensor's state must move with the tensor. `message` and `scratch` are aligned to 8 bytes, and
  /// have at least message_bytes_in() and scratch_bytes() bytes.
  void compress(const BucketLayout& bucket, const CompressStep& step,
                std::span<const float> gradient, std::span<float> state,
                std::span<std::byte> message, std::span<std::byte> scratch, CompressStats& stats);
  /// Computes the mean gradient, which is the same on all ranks, from the collective's output.
  /// `received` is the sum, or the messages in rank order, message_bytes() apart. If messages have
  /// several parts, it has all ranks' first parts and then their second parts. `bytes` has each
  /// rank's message size if sizes vary, and is otherwise empty. A non-zero `stride` overrides the
  /// distance between messages. Two parts are then each half of it, and the second was sent from
  /// the last multiple of kCollectiveAlignment in the message at or before its start.
  void decompress(const BucketLayout& bucket, const CompressStep& step,
                  std::span<const std::byte> received, std::span<const std::uint64_t> bytes,
                  std::span<float> mean, std::uint64_t stride = 0) const;

 protected:
  explicit Compressor(CompressorSpec spec) : spec_(std::move(spec)) {}
  /// Returns a sparsifier's k = min(n, max(1, floor(density n))), computed in double precision. n
  /// excludes the elements that are sent uncompressed.
  [[nodiscard]] std::uint64_t selected(const BucketLayout& bucket, double density) const;
  /// During the warm-up, the density falls exponentially from 1/4 to the configured one.
  [[nodiscard]] double density_at(std::uint32_t iteration) const;
  [[nodiscard]] double largest_density() const;

 private:
  // These implement compress() and decompress(), after the sizes of the spans were checked.
  virtual void make_message(const BucketLayout& bucket, const CompressStep& step,
                            std::span<const float> gradient, std::span<float> state,
                            std::span<std::byte> message, std::span<std::byte> scratch,
                            CompressStats& stats) = 0;
  virtual void make_mean(const BucketLayout& bucket, const CompressStep& step,
                         std::span<const std::byte> received, std::span<const std::uint64_t> bytes,
                         std::span<float> mean, std::uint64_t stride) const = 0;

  CompressorSpec spec_;
};

}  // namespace mergewise
