// SPDX-License-Identifier: Apache-2.0
// Cuts a bucket into the blocks of int8 and int4, and deals the blocks out in equal shares, one for
// each rank. kernels/README.md specifies the bytes of a share.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

namespace mergewise {

/// The elements that share a step. Only the last block of a tensor may have fewer.
inline constexpr std::uint32_t kBlockElements = 128;
/// The size and the address of a share are multiples of this many bytes.
inline constexpr std::uint64_t kShareAlignment = 16;

/// A non-empty tensor of a bucket. It ends where the next row of the table begins.
struct alignas(16) BlockTensor {
  std::uint64_t first_element;
  std::uint32_t first_block;
  std::uint32_t id;  ///< its index in the model, which seeds its draws
};

/// A non-owning view of a BlockLayout, for code on any device.
struct BlockView {
  const BlockTensor* table;  ///< `tensors` rows, and one that marks the end of the bucket
  std::uint64_t elements;
  std::uint64_t share_bytes;
  std::uint32_t tensors;
  std::uint32_t blocks;
  std::uint32_t share_blocks;
  std::uint32_t bits;
};

/// A share has the levels of share_blocks() consecutive blocks, then their bf16 steps, and then
/// zeros up to a multiple of 16 bytes. The last shares may reach beyond the bucket's blocks, and
/// have zeros there. A message is all shares in order.
class BlockLayout {
 public:
  /// `elements` has the sizes of the bucket's tensors, which may be 0, and `ids` has their indices
  /// in the model. Throws InputError unless `bits` is 8 or 4 and `shares` is at least 1, or if the
  /// shares have more than 2^31 blocks.
  BlockLayout(std::uint32_t bits, std::uint32_t shares, std::span<const std::uint64_t> elements,
              std::span<const std::uint32_t> ids);
  /// Numbers the tensors from `first_id` on.
  BlockLayout(std::uint32_t bits, std::uint32_t shares, std::span<const std::uint64_t> elements,
              std::uint32_t first_id = 0);

  [[nodiscard]] std::uint32_t bits() const { return bits_; }
  [[nodiscard]] std::uint32_t shares() const { return shares_; }
  [[nodiscard]] std::uint64_t elements() const { return table_.back().first_element; }
  [[nodiscard]] std::uint32_t blocks() const { return table_.back().first_block; }
  [[nodiscard]] std::uint32_t share_blocks() const;
  /// Returns 0 for a bucket without elements.
  [[nodiscard]] std::uint64_t share_bytes() const;
  [[nodiscard]] std::uint64_t message_bytes() const { return shares_ * share_bytes(); }
  /// Returns the index in the bucket of a share's first element, or elements() if it has none.
  /// `share` may be shares(), so the shares [a, b) have the elements [first_element(a),
  /// first_element(b)).
  [[nodiscard]] std::uint64_t first_element(std::uint32_t share) const;

  /// Returns the rows that a device needs a copy of.
  [[nodiscard]] std::span<const BlockTensor> table() const { return table_; }
  /// Returns a view that reads the table from `copy`, or from this object if that is null.
  [[nodiscard]] BlockView view(const void* copy = nullptr) const;

 private:
  std::uint32_t bits_;
  std::uint32_t shares_;
  std::vector<BlockTensor> table_;
};

}  // namespace mergewise
