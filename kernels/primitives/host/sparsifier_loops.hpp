// SPDX-License-Identifier: Apache-2.0
// Implements one thread's share of the sparsifiers' loops on the CPU: sampling, DGC's single pass,
// and the mean of sparse messages.
#pragma once

#include "kernels/primitives/bucket_layout.hpp"
#include "kernels/primitives/host/host_tools.hpp"
#include "kernels/primitives/host/instruction_set.hpp"
#include "kernels/primitives/host/mean_writer.hpp"
#include "kernels/primitives/host/parallel_for.hpp"
#include "kernels/primitives/host/threshold_scan.hpp"
#include "kernels/primitives/host/tiles.hpp"
#include "kernels/primitives/sample.hpp"
#include "kernels/primitives/sparse_entries.hpp"

#include <cstdint>
#include <cstring>

namespace mergewise::MERGEWISE_ISA {

/// Gathers magnitude(begin + sample.place(j)) for every j. It computes the positions incrementally,
/// because divisions would leave few cache misses in flight.
template <typename F>
void gather_sample(const Sample sample, std::uint64_t begin, const F magnitude, float* gathered) {
  const std::uint64_t step = sample.n / sample.count;
  const std::uint64_t rest = sample.n % sample.count;
  [[maybe_unused]] const std::uint64_t ahead = 16 * sample.n / sample.count;
  std::uint64_t place = sample.start;
  std::uint64_t behind = 0;  // the remainder, in units of 1 / sample.count
  for (std::uint64_t j = 0; j < sample.count; ++j) {
    if constexpr (requires { magnitude.gradient, magnitude.state; }) {
      __builtin_prefetch(magnitude.gradient + begin + place + ahead);
      __builtin_prefetch(magnitude.state + 2 * (begin + place + ahead));
    }
    gathered[j] = magnitude(begin + place);
    behind += rest;
    const std::uint64_t carried = behind >= sample.count ? 1 : 0;
    behind -= carried * sample.count;
    place += step + carried;
    if (place >= sample.n) place -= sample.n;
  }
}

struct BareGradient {
  const float* gradient;

  float operator()(std::uint64_t i) const { return gradient[i]; }
  [[nodiscard]] FloatVector of(std::uint64_t i, VectorLoad load) const {
    return load(gradient + i);
  }
};

/// Updates a tile's pairs of momentum and velocity, and replaces each value with its velocity.
template <typename Step>
void step_pairs(const Step step, std::uint64_t count, float* __restrict values,
                float* __restrict pairs) {
  for (std::uint64_t j = 0; j < count; ++j) {
    float first = pairs[2 * j];
    float second = pairs[2 * j + 1];
    step(values[j], first, second);
    pairs[2 * j] = first;
    pairs[2 * j + 1] = second;
    values[j] = second;
  }
}

/// Updates DGC's state for one thread's chunks, and collects the velocities that reach their
/// threshold.
template <typename Step, typename Threshold>
NonFiniteCounts collect_hits(const BucketView& bucket, const Part& part, const float* gradient,
                             float* pairs, const Step step, const Threshold threshold_of,
                             const ChunkHits hits) {
  constexpr std::uint32_t kRow = 64;
  const BareGradient source{gradient};
  NonFiniteCounts nonfinite;
  Tile tile;
  TileHits found;
  std::uint64_t next = chunk_of(bucket, part.begin).begin;
  for (std::uint64_t c = part.begin; c < part.end; ++c) {
    const Chunk chunk = chunk_of(bucket, c);
    // No finite value reaches the bits of a NaN.
    const auto bits = static_cast<std::int32_t>(bits_of(absolute(threshold_of(chunk.tensor))));
    const std::uint64_t first = next;
    for_each_tile<TileHits::kSize>(
        chunk.begin, chunk.begin + chunk.count, [&](std::uint64_t begin, std::uint32_t size) {
          tile.load<false>(source, begin, size, nonfinite);
          // The updates take most of the time, so later tiles are prefetched between them.
          for_each_tile<kRow>(begin, begin + size, [&](std::uint64_t row, std::uint32_t length) {
            prefetch_floats<kRow>(gradient + row);
            prefetch_floats<2 * kRow>(pairs + 2 * row);
            step_pairs(step, length, tile.value + (row - begin), pairs + 2 * row);
          });
          const std::uint32_t count = found.find(tile.value, size, bits > 0 ? bits : 1);
          for (std::uint32_t hit = 0; hit < count; ++hit, ++next) {
            hits.values[next] = tile.value[found[hit]];
            hits.positions[next] = static_cast<std::uint16_t>(begin - chunk.begin + found[hit]);
          }
        });
    hits.of_chunk[c] = {first, next - first};
  }
  return nonfinite;
}

/// Computes one thread's share of the mean of sparse messages whose indices ascend.
template <typename Entries>
class AscendingSum {
 public:
  AscendingSum(const Entries& entries, std::uint64_t max_count, std::uint32_t ranks, float factor)
      : entries_(entries), max_count_(max_count), ranks_(ranks), factor_(factor) {}

  void write(const Part& part, float* mean, std::uint64_t elements) const {
    if (elements >= kMinBlockedElements && ranks_ <= kMaxRanks) {
      return in_blocks(part, MeanWriter(mean, kStreamedElements));
    }
    std::memset(mean + part.begin, 0, (part.end - part.begin) * sizeof(float));
    for (std::uint32_t rank = 0; rank < ranks_; ++rank) {
      add(rank, first_from(rank, part.begin), part.begin, part.end, mean + part.begin);
    }
  }

 private:
  static constexpr std::uint32_t kBlock = 4096;
  static constexpr std::uint32_t kMaxRanks = 1024;
  // A sparse mean costs little more than its stores, so even one of 1 MiB is streamed.
  static constexpr std::uint64_t kMinBlockedElements = 1 << 18;

  // Each entry would miss the caches, so a block gets all of its entries before it is written.
  void in_blocks(const Part& part, const MeanWriter& writer) const {
    std::uint64_t next[kMaxRanks];
    for (std::uint32_t rank = 0; rank < ranks_; ++rank) next[rank] = first_from(rank, part.begin);
    for_each_tile<kBlock>(part.begin, part.end, [&](std::uint64_t begin, std::uint32_t size) {
      alignas(kSimdPadding) float sums[kBlock] = {};
      for (std::uint32_t rank = 0; rank < ranks_; ++rank) {
        next[rank] = add(rank, next[rank], begin, begin + size, sums);
      }
      writer.write(sums, size, begin);
    });
  }

  [[nodiscard]] std::uint64_t count_of(std::uint32_t rank) const {
    return entries_.count(rank) < max_count_ ? entries_.count(rank) : max_count_;
  }

  // Returns the rank's first entry whose index is at least `element`, or is kNoIndex.
  [[nodiscard]] std::uint64_t first_from(std::uint32_t rank, std::uint64_t element) const {
    return entries_(rank).lower_bound(count_of(rank), element);
  }

  // Adds the rank's entries from j on to the sums of [begin, end). Returns the first one left.
  std::uint64_t add(std::uint32_t rank, std::uint64_t j, std::uint64_t begin, std::uint64_t end,
                    float* sums) const {
    const SparseEntries own = entries_(rank);
    const float factor = factor_;
    const auto ranks = static_cast<float>(ranks_);
    for (const std::uint64_t count = count_of(rank); j < count; ++j) {
      const std::uint64_t at = static_cast<std::uint64_t>(own.index(j)) - begin;
      if (at >= end - begin) break;
      sums[at] += factor * (own.value(j) / ranks);
    }
    prefetch_message(own.indices + j * own.index_size);
    prefetch_message(own.values + j * sizeof(float));
    return j;
  }

  const Entries entries_;
  std::uint64_t max_count_;
  std::uint32_t ranks_;
  float factor_;
};

}  // namespace mergewise::MERGEWISE_ISA
