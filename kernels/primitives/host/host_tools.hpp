// SPDX-License-Identifier: Apache-2.0
// Declares the thread pool and scratch memory that the CPU's primitives receive, and their helpers
// outside the hot loops. Sources for different instruction sets include this header, so it has only
// plain data and declarations.
#pragma once

#include "kernels/primitives/bucket_layout.hpp"
#include "kernels/primitives/compress_stats.hpp"
#include "kernels/primitives/sparse_entries.hpp"

#include <cstdint>

namespace mergewise {

class ThreadPool;
struct HostScratch;

/// At most this many threads of a pool share a loop. Any others stay idle.
inline constexpr int kMaxParts = 64;

/// A mean of at least this many elements is written with non-temporal stores. A smaller one stays
/// in the caches for its next reader.
inline constexpr std::uint64_t kStreamedElements = std::uint64_t{1} << 22;

/// Neither pointer owns its object.
struct HostTools {
  ThreadPool* pool;  ///< null to use only the calling thread
  int parts;         ///< the pool's size, at most kMaxParts; 1 without a pool
  HostScratch* scratch;
};

/// Returns room for `count` sums, growing the scratch if necessary. It is valid until the next
/// call.
[[nodiscard]] double* partial_sums(HostScratch& scratch, std::uint64_t count);

/// Writes the k largest magnitudes to `entries` in index order, and fills unused entries with
/// kNoIndex. `stats` and `selected` may be null.
void select_top_k(HostScratch& scratch, const float* values, std::uint64_t n, std::uint64_t k,
                  const SparseEntries& entries, CompressStats* stats, std::uint64_t* selected);
/// Does the same for `sums`, after it has added `addends` to them.
void select_top_k_of_sums(HostScratch& scratch, const float* addends, float* sums, std::uint64_t n,
                          std::uint64_t k, const SparseEntries& entries, CompressStats* stats);

/// The position of one chunk's hits in ChunkHits.
struct HitRange {
  std::uint64_t first;
  std::uint64_t count;
};

/// The elements of a bucket that reached a threshold, in order. A chunk's hits begin no later than
/// its elements would. The arrays are not owned.
struct ChunkHits {
  float* values;
  std::uint16_t* positions;  ///< within the chunk
  HitRange* of_chunk;
};

/// Returns room for every element of the bucket to be a hit. The caller provides `values`.
[[nodiscard]] ChunkHits chunk_hits(HostScratch& scratch, const BucketView& bucket, float* values);

/// Selects the k largest hits, with indices into the bucket. It moves the values within `hits`.
void select_among_hits(HostScratch& scratch, const BucketView& bucket, const ChunkHits& hits,
                       std::uint64_t k, const SparseEntries& entries, std::uint64_t* selected);

/// Returns the `place`-th largest (from 1) of `count` values, and reorders them. None may be NaN.
[[nodiscard]] float select_largest(float* values, std::uint64_t count, std::uint64_t place);

}  // namespace mergewise
