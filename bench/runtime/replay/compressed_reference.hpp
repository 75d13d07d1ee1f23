// SPDX-License-Identifier: Apache-2.0
// Computes the values that an iteration with compression must produce, without streams or
// collectives. Verification compares the replayed results with them.
#pragma once

#include "kernels/compress/compressor.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <vector>

namespace mergewise {

/// The large buffers of a CompressedReference. Fresh pages cost more than the reference's own work,
/// so the references of several plans can share them, one after the other.
struct ReferenceMemory {
  std::vector<float> gradient;  ///< of one rank after the other, and at last their mean
  std::vector<float> own_state;
  std::vector<float> other_state;
};

/// Compresses a bucket's small test gradients on the calling thread, starting from zero
/// error-feedback state, and decompresses the messages of all ranks. It holds one rank's gradient
/// and all messages of one bucket at a time.
class CompressedReference {
 public:
  /// Fills `all` with the bytes of all ranks in rank order, or throws VerificationError.
  using Gather = std::function<void(std::span<const std::byte> mine, std::vector<std::byte>& all)>;

  /// Creates its own CPU compressor from `spec`. Means are rounded to `dtype`, the gradients' type.
  /// With `gather`, a rank makes only its own sparse message, and all ranks must make the same
  /// calls. Messages with a value for every element are too large to gather, so it makes them all.
  /// The expected values are those after `steps` iterations on the same gradients, of which
  /// `iteration` is the first.
  CompressedReference(
      const CompressorSpec& spec, std::uint32_t iteration, int rank, int ranks, DType dtype,
      Gather gather = {}, int steps = 1,
      std::shared_ptr<ReferenceMemory> memory = std::make_shared<ReferenceMemory>());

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
  void make_message(const BucketLayout& layout, int rank);
  void receive(std::span<const std::byte> message, int rank);
  [[nodiscard]] float tolerance() const;

  std::unique_ptr<Compressor> compressor_;
  std::uint32_t first_iteration_;
  std::uint32_t last_iteration_;
  int rank_;
  int ranks_;
  DType dtype_;
  Gather gather_;
  std::shared_ptr<ReferenceMemory> memory_;
  std::span<float> gradient_;       // the bucket's part of that memory
  std::span<float> own_state_;      // likewise
  std::vector<std::byte> message_;  // padded to 8 bytes, and followed by its used size
  std::size_t message_bytes_ = 0;
  std::vector<std::byte> gathered_;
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
