// SPDX-License-Identifier: Apache-2.0
// Computes the means that int8 or int4 give, on the calling thread and without collectives.
#pragma once

#include "bench/core/compressor_spec.hpp"
#include "kernels/blocks/block_layout.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

namespace mergewise {

/// One step of the exchange. A sender is a set of ranks that quantize the sum of their gradients.
struct BlockExchange {
  CompressorSpec spec;
  std::vector<std::vector<int>> senders;
  std::uint32_t step = 0;
  /// Fills in a rank's gradient of a tensor, from the element `first` on.
  std::function<void(std::span<float> values, int rank, std::size_t tensor, std::size_t first)>
      gradient;

  /// Returns the means of one share, in fp32. The layout has a single tensor, which is not empty.
  [[nodiscard]] std::vector<float> means(const BlockLayout& layout, std::uint32_t share) const;
};

/// Cuts a model's elements into consecutive parts, whose means can be computed separately. A mean
/// needs the gradients of all P ranks, so P parts keep a rank's work independent of P. The cuts
/// have nothing in common with the buckets and shares of the replay that is checked.
class ReferenceMeans {
 public:
  /// `offsets` holds the index of each tensor's first element, followed by the total count.
  ReferenceMeans(BlockExchange exchange, std::vector<std::size_t> offsets);

  /// Returns the number of ranks, or 1 if they are so few that each can compute all means.
  [[nodiscard]] std::size_t parts() const { return begins_.size() - 1; }
  /// Returns the first element of a part, which may be empty. begin(parts()) is the total count.
  [[nodiscard]] std::size_t begin(std::size_t part) const { return begins_.at(part); }
  /// Computes a part in small pieces. `take` receives each, in order, with its first element.
  void compute(std::size_t part,
               const std::function<void(std::span<float> means, std::size_t first)>& take) const;

 private:
  /// Returns a layout whose shares are the tensor's pieces.
  [[nodiscard]] BlockLayout pieces_of(std::size_t tensor) const;
  [[nodiscard]] std::size_t tensor_at(std::size_t element) const;

  BlockExchange exchange_;
  std::vector<std::size_t> offsets_;
  std::size_t piece_ = 0;  // the most elements of a piece
  std::vector<std::size_t> begins_;
};

/// Continues a digest with the bits of `values`. Changing any one value always changes the result.
[[nodiscard]] std::uint64_t add_to_digest(std::uint64_t digest, std::span<const float> values);

}  // namespace mergewise
