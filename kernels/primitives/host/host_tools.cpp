// SPDX-License-Identifier: Apache-2.0
#include "kernels/primitives/host/host_tools.hpp"

#include "kernels/primitives/finite.hpp"
#include "kernels/primitives/host/host_scratch.hpp"

#include <algorithm>
#include <cstring>
#include <functional>
#include <span>

namespace mergewise {
namespace {

template <typename Index>
void select_by(HostRun run, TopKScratch<Index>& scratch, std::span<const float> values,
               std::uint64_t k, const SparseEntries& entries, CompressStats* stats,
               std::uint64_t* selected, const float* addends = nullptr, float* sums = nullptr) {
  const std::span indices(reinterpret_cast<Index*>(entries.indices), k);
  const std::span sent(reinterpret_cast<float*>(entries.values), k);
  const auto wanted = static_cast<std::int64_t>(k);
  const TopKCounts counts = addends == nullptr ? top_k(values, wanted, indices, sent, scratch, run)
                                               : top_k_of_sums({sums, values.size()}, addends,
                                                               wanted, indices, sent, scratch, run);
  for (auto j = static_cast<std::uint64_t>(counts.selected); j < k; ++j) {
    entries.set(j, kNoIndex, 0);
  }
  if (selected != nullptr) *selected = static_cast<std::uint64_t>(counts.selected);
  if (stats == nullptr) return;
  stats->nans += static_cast<std::uint64_t>(counts.nans);
  // Infinities are selected first, so more can remain only if every selected value is infinite.
  const auto infinite = [](std::span<const float> some) {
    return static_cast<std::uint64_t>(std::ranges::count_if(some, is_infinite));
  };
  const std::uint64_t of_sent = infinite(sent);
  stats->infinities += k > 0 && of_sent == k ? infinite(values) : of_sent;
}

}  // namespace

HostTools host_tools(HostRun run, HostScratch* scratch) {
  const int parts = run.pool != nullptr ? std::min(run.pool->size(), kMaxParts) : 1;
  return {run.pool, parts, scratch};
}

double* partial_sums(HostScratch& scratch, std::uint64_t count) {
  if (scratch.sums.size() < count) scratch.sums.resize(count);
  return scratch.sums.data();
}

void select_top_k(HostScratch& scratch, const float* values, std::uint64_t n, std::uint64_t k,
                  const SparseEntries& entries, CompressStats* stats, std::uint64_t* selected) {
  const std::span all(values, n);
  if (entries.index_size == sizeof(std::int32_t)) {
    select_by(scratch.run, scratch.narrow, all, k, entries, stats, selected);
  } else {
    select_by(scratch.run, scratch.wide, all, k, entries, stats, selected);
  }
}

void select_top_k_of_sums(HostScratch& scratch, const float* addends, float* sums, std::uint64_t n,
                          std::uint64_t k, const SparseEntries& entries, CompressStats* stats) {
  const std::span all(sums, n);
  if (entries.index_size == sizeof(std::int32_t)) {
    select_by(scratch.run, scratch.narrow, all, k, entries, stats, nullptr, addends, sums);
  } else {
    select_by(scratch.run, scratch.wide, all, k, entries, stats, nullptr, addends, sums);
  }
}

ChunkHits chunk_hits(HostScratch& scratch, const BucketView& bucket, float* values) {
  if (scratch.hit_ranges.size() < bucket.chunk_count) scratch.hit_ranges.resize(bucket.chunk_count);
  if (scratch.hit_capacity < bucket.elements) {
    scratch.hit_positions = std::make_unique_for_overwrite<std::uint16_t[]>(bucket.elements);
    scratch.hit_capacity = bucket.elements;
  }
  return {values, scratch.hit_positions.get(), scratch.hit_ranges.data()};
}

void select_among_hits(HostScratch& scratch, const BucketView& bucket, const ChunkHits& hits,
                       std::uint64_t k, const SparseEntries& entries, std::uint64_t* selected) {
  // Each thread began its own list, so there are gaps to close.
  std::uint64_t count = 0;
  for (const HitRange& range : std::span(hits.of_chunk, bucket.chunk_count)) {
    if (range.first != count) {
      std::memmove(hits.values + count, hits.values + range.first, range.count * sizeof(float));
    }
    count += range.count;
  }
  // The number of hits varies, and no later call of this size may allocate.
  const auto reserve = [&](auto& memory) {
    memory.reserve(static_cast<std::int64_t>(bucket.elements), static_cast<std::int64_t>(k),
                   scratch.run.pool != nullptr ? scratch.run.pool->size() : 1);
  };
  entries.index_size == sizeof(std::int32_t) ? reserve(scratch.narrow) : reserve(scratch.wide);
  select_top_k(scratch, hits.values, count, k, entries, nullptr, selected);

  std::uint64_t chunk = 0;
  std::uint64_t before = 0;  // hits of earlier chunks
  for (std::uint64_t j = 0; j < std::min(k, count); ++j) {
    const auto hit = static_cast<std::uint64_t>(entries.index(j));
    while (hit >= before + hits.of_chunk[chunk].count) before += hits.of_chunk[chunk++].count;
    const std::uint64_t index =
        chunk_of(bucket, chunk).begin + hits.positions[hits.of_chunk[chunk].first + (hit - before)];
    entries.set(j, static_cast<std::int64_t>(index), entries.value(j));
  }
}

float select_largest(float* values, std::uint64_t count, std::uint64_t place) {
  float* const nth = values + (place - 1);
  std::nth_element(values, nth, values + count, std::greater<>());
  return *nth;
}

}  // namespace mergewise
