// SPDX-License-Identifier: Apache-2.0
// Computes the values that an iteration with compression must produce, without streams or
// collectives. Verification compares the replayed results with them.
#pragma once

#include "kernels/compress/compressor.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace mergewise {

/// Compresses a bucket's small test gradients for every rank, starting from zero error-feedback
/// state, and decompresses the messages. It runs on the calling thread, so every rank does the work
/// of all P ranks. It holds one rank's gradient and all messages of one bucket at a time.
class CompressedReference {
 public:
  /// Creates its own CPU compressor from `spec`. Means are rounded to `dtype`, the gradients' type.
  CompressedReference(const CompressorSpec& spec, std::uint32_t iteration, int rank, int ranks,
                      DType dtype);

  struct Expected {
    std::span<const float> mean;
    std::span<const float> state;  ///< this rank's error-feedback state afterwards
    /// The allowed error of the mean, where 0 means bit for bit. It is positive if 16-bit sums are
    /// inexact and depend on the order of addition. Each of the P - 1 additions may then be off by
    /// half an ulp of the largest possible sum, both in the reference and in the collective.
    float tolerance = 0;
  };
  /// Returns the expected values of the bucket whose first tensor is `begin`. They stay valid until
  /// the next call.
  [[nodiscard]] Expected of(const BucketLayout& layout, std::size_t begin,
                            const std::vector<std::size_t>& tensor_elements);

 private:
  void take_message(const BucketLayout& layout, int rank);
  [[nodiscard]] float tolerance() const;

  std::unique_ptr<Compressor> compressor_;
  std::uint32_t iteration_;
  int rank_;
  int ranks_;
  DType dtype_;
  std::vector<float> gradient_;  // of one rank after the other, and at last their mean
  std::vector<float> state_;
  std::vector<float> own_state_;
  std::vector<std::byte> message_;
  std::vector<std::byte> received_;
  std::vector<std::uint64_t> received_bytes_;
  // The elements have 8 bytes for the sake of alignment.
  std::vector<std::uint64_t> scratch_;
};

/// Returns the index of the first element outside the tolerance, or the size if there is none. With
/// a tolerance of 0 the bits must be equal. With any other, NaN never matches.
[[nodiscard]] std::size_t first_unexpected(std::span<const float> found,
                                           std::span<const float> expected, float tolerance);

}  // namespace mergewise
