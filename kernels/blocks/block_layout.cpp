// SPDX-License-Identifier: Apache-2.0
#include "kernels/blocks/block_layout.hpp"

#include "bench/core/error.hpp"
#include "kernels/blocks/block_code.hpp"

#include <fmt/format.h>

#include <numeric>

namespace mergewise {
namespace {

// Kernels count blocks in 32 bits, and step beyond the last one.
constexpr std::uint64_t kMostBlocks = std::uint64_t{1} << 31;

std::uint64_t units_for(std::uint64_t count, std::uint64_t unit) {
  return count / unit + (count % unit != 0 ? 1 : 0);
}

std::vector<std::uint32_t> ids_from(std::uint32_t first, std::size_t count) {
  std::vector<std::uint32_t> ids(count);
  std::ranges::iota(ids, first);
  return ids;
}

}  // namespace

BlockLayout::BlockLayout(std::uint32_t bits, std::uint32_t shares,
                         std::span<const std::uint64_t> elements,
                         std::span<const std::uint32_t> ids)
    : bits_(bits), shares_(shares) {
  MERGEWISE_CHECK(ids.size() == elements.size(), "each tensor has an id");
  if (bits != 8 && bits != 4) {
    throw InputError(fmt::format("a block has {} bits per element, expected 8 or 4", bits));
  }
  if (shares == 0) throw InputError("a bucket has 0 shares, expected one for each rank");
  std::uint64_t element = 0;
  std::uint64_t block = 0;
  for (std::size_t tensor = 0; tensor < elements.size(); ++tensor) {
    if (elements[tensor] == 0) continue;
    table_.push_back({element, static_cast<std::uint32_t>(block), ids[tensor]});
    element += elements[tensor];
    block += units_for(elements[tensor], kBlockElements);
    if (units_for(block, shares) * shares > kMostBlocks) {
      throw InputError(fmt::format(
          "a bucket's shares have more than 2^31 blocks of {} elements: use smaller buckets",
          kBlockElements));
    }
  }
  table_.push_back({element, static_cast<std::uint32_t>(block), 0});
}

BlockLayout::BlockLayout(std::uint32_t bits, std::uint32_t shares,
                         std::span<const std::uint64_t> elements, std::uint32_t first_id)
    : BlockLayout(bits, shares, elements, ids_from(first_id, elements.size())) {}

std::uint32_t BlockLayout::share_blocks() const {
  return static_cast<std::uint32_t>(units_for(blocks(), shares_));
}

std::uint64_t BlockLayout::share_bytes() const {
  const std::uint64_t of_block = kBlockElements * bits_ / 8 + sizeof(std::uint16_t);
  return units_for(share_blocks() * of_block, kShareAlignment) * kShareAlignment;
}

std::uint64_t BlockLayout::first_element(std::uint32_t share) const {
  MERGEWISE_CHECK(share <= shares_, "a share of the bucket");
  const std::uint32_t block = share * share_blocks();
  if (block >= blocks()) return elements();
  return blocks::element_of(*blocks::row_of(view(), block), block);
}

BlockView BlockLayout::view(const void* copy) const {
  return {copy != nullptr ? static_cast<const BlockTensor*>(copy) : table_.data(),
          elements(),
          share_bytes(),
          static_cast<std::uint32_t>(table_.size() - 1),
          blocks(),
          share_blocks(),
          bits_};
}

}  // namespace mergewise
