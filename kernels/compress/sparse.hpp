// SPDX-License-Identifier: Apache-2.0
// Lays out and decodes the sparsifiers' messages. A message has the indices of the selected
// elements within the bucket, followed by their values.
#pragma once

#include "bench/core/alignment.hpp"
#include "kernels/compress/arguments.hpp"
#include "kernels/primitives/sparse_entries.hpp"

namespace mergewise {

/// Lays out `count` entries of a bucket of n elements at `bytes`, without padding.
MERGEWISE_HD inline SparseEntries entries_at(std::byte* bytes, std::uint64_t n,
                                             std::uint64_t count) {
  return {bytes, bytes + index_bytes(n) * count, index_bytes(n)};
}

/// Adds the ranks' entries to the mean, which the caller has cleared. `entries(rank)` has at most
/// `count` entries, and those with kNoIndex are skipped. Ranks are added in order, so that all
/// devices round identically. The work is proportional to the number of entries.
template <typename On, typename F>
void add_entries(const On& on, const DecompressArguments& arguments, std::uint64_t count,
                 const F& entries) {
  const DecompressArguments a = arguments;
  for (std::uint32_t rank = 0; rank < a.settings.ranks; ++rank) {
    on.for_each(count, [=] MERGEWISE_HD_LAMBDA(std::uint64_t j) {
      const SparseEntries own = entries(rank);
      const std::int64_t index = j < entries.count(rank) ? own.index(j) : kNoIndex;
      if (index == kNoIndex) return;
      // Divided one by one, or the division would need a pass over the whole gradient.
      a.mean[index] += a.factor * (own.value(j) / static_cast<float>(a.settings.ranks));
    });
  }
}

/// Locates the entries in the ranks' messages, which all have the same number of entries.
struct FullMessages {
  const std::byte* messages;
  std::uint64_t stride;
  std::uint64_t n;
  std::uint64_t entries;
  std::uint32_t ranks;
  int parts;

  MERGEWISE_HD std::uint64_t count(std::uint32_t) const { return entries; }
  MERGEWISE_HD SparseEntries operator()(std::uint32_t rank) const {
    // The cast is safe, because the entries are only read.
    auto* const bytes = const_cast<std::byte*>(messages);
    const std::uint64_t indices = index_bytes(n) * entries;
    if (parts == 1) return entries_at(bytes + rank * stride, n, entries);
    const std::uint64_t part = stride / 2;
    const std::uint64_t lead = part == indices ? 0 : indices % kCollectiveAlignment;
    return {bytes + rank * part, bytes + (ranks + rank) * part + lead, index_bytes(n)};
  }
};

MERGEWISE_HD inline FullMessages full_messages(const DecompressArguments& a) {
  return {a.messages,          a.stride,         a.bucket.elements,
          a.settings.selected, a.settings.ranks, a.settings.parts};
}

template <typename On>
void mean_of_entries(const On& on, const DecompressArguments& a) {
  float* const mean = a.mean;
  on.for_each(a.bucket.elements, [=] MERGEWISE_HD_LAMBDA(std::uint64_t i) { mean[i] = 0; });
  add_entries(on, a, a.settings.selected, full_messages(a));
}

/// Computes the same mean as mean_of_entries(), but requires each rank's indices to ascend.
template <typename On>
void mean_of_ascending_entries(const On& on, const DecompressArguments& a) {
  const std::uint64_t n = a.bucket.elements;
  const std::uint64_t k = a.settings.selected;
  const FullMessages messages = full_messages(a);
  if constexpr (requires { on.mean_of_ascending(n, k, 1U, messages, a.factor, a.mean); }) {
    on.mean_of_ascending(n, k, a.settings.ranks, messages, a.factor, a.mean);
  } else {
    mean_of_entries(on, a);
  }
}

}  // namespace mergewise
