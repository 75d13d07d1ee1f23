// SPDX-License-Identifier: Apache-2.0
// Selects the k largest magnitudes on a GPU, in the order of their indices. This file has the
// shared parts and the kernel for small buckets, in which one block holds all elements in its
// registers. top_k_spans.cuh and top_k_rows.cuh handle large buckets. cub::DeviceTopK keeps no
// order of ties or indices, and cub::DeviceRadixSort of all pairs moves 8 n bytes 4 times.
#pragma once

#include "kernels/primitives/cuda/radix_select.cuh"
#include "kernels/primitives/cuda/top_k_inputs.cuh"
#include "kernels/primitives/overflow_flags.hpp"
#include "kernels/primitives/sparse_entries.hpp"

#include <cmath>
#include <cstddef>
#include <cstdint>

namespace mergewise::cuda {

/// Small jobs of a compressor that a selection does on the side, which saves a launch for each.
struct SelectionChores {
  bool starts_stats = false;  ///< whether it first sets the stats to `message_bytes` and no counts
  std::uint64_t message_bytes = 0;
  std::uint64_t* overflow_flag = nullptr;  ///< unless it is null, it receives kOverflowed or 0
};

/// The sizes and the outputs of one top-k.
struct Selection {
  std::uint64_t n;
  std::uint64_t k;
  SparseEntries entries;    ///< aligned to 4 bytes
  CompressStats* stats;     ///< may be null
  std::uint64_t* selected;  ///< may be null
  SelectionChores chores{};

  /// All threads of the grid call this before anything is counted.
  __device__ void start() const {
    if (chores.starts_stats && grid_thread() == 0) *stats = {chores.message_bytes, 0, 0};
  }

  __device__ void set(std::uint64_t j, std::uint64_t index, float value) const {
    std::byte* const to = entries.indices + j * entries.index_size;
    aligned_store(to, static_cast<std::uint32_t>(index));
    if (entries.index_size == 8) aligned_store(to + 4, static_cast<std::uint32_t>(index >> 32));
    aligned_store(entries.values + j * sizeof value, value);
  }

  /// Fills the unused entries with kNoIndex, and stores the number of used ones. All threads of the
  /// grid must call this, after everything was counted.
  __device__ void finish(const Search& search) const {
    for (std::uint64_t j = search.selected + grid_thread(); j < k; j += grid_threads()) {
      set(j, static_cast<std::uint64_t>(kNoIndex), 0);
    }
    if (grid_thread() != 0) return;
    if (selected != nullptr) *selected = search.selected;
    if (chores.overflow_flag != nullptr) {
      *chores.overflow_flag = (stats->nans | stats->infinities) != 0 ? kOverflowed : 0;
    }
  }
};

/// How many magnitudes are above the threshold, and how many equal it.
template <typename Count>
struct ThresholdCounts {
  Count above;
  Count equal;

  __device__ void count(float x, float threshold) {
    above += fabsf(x) > threshold ? 1 : 0;
    equal += fabsf(x) == threshold ? 1 : 0;
  }
};

/// Counts the lower lanes whose bit is set in a ballot.
__device__ inline unsigned lanes_before(unsigned vote) {
  return static_cast<unsigned>(__popc(vote & ((1U << lane_of_warp()) - 1)));
}

/// Writes the entries for a warp's next 32 values, one per lane. index() returns the lane's element
/// index. An entry's position is the number of earlier elements above the threshold, plus the
/// earlier ties that are selected.
template <typename Input, typename Count, typename Index>
__device__ void write_row(const Input& input, const Selection& selection, const Search& search,
                          ThresholdCounts<Count>& before, float x, const Index& index) {
  const bool reaches = fabsf(x) >= search.threshold();
  const unsigned reaching = __ballot_sync(kFullWarp, reaches ? 1 : 0);
  if (reaching == 0) return;  // for all lanes alike
  const bool is_tie = fabsf(x) == search.threshold();
  const unsigned equal = __ballot_sync(kFullWarp, is_tie ? 1 : 0);
  const unsigned above = reaching & ~equal;
  const auto ties = static_cast<Count>(search.wanted);
  const Count tie = before.equal + lanes_before(equal);
  if (reaches && (!is_tie || tie < ties)) {
    const std::uint64_t i = index();
    selection.set(before.above + lanes_before(above) + (tie < ties ? tie : ties), i, x);
    input.clear(i);
  }
  before.above += static_cast<unsigned>(__popc(above));
  before.equal += static_cast<unsigned>(__popc(equal));
}

/// A residual keeps no infinity and no NaN, even if it is not sent.
template <typename Input, typename Index>
__device__ void clear_if_nonfinite(const Input& input, float x, const Index& index) {
  if (Input::kHasResidual && (is_nan(x) || is_infinite(x))) input.clear(index());
}

/// The maximum number of elements that one block selects from.
constexpr std::uint32_t kHeldByBlock = kRowTile * (kMaxBlockThreads / kWarp);

/// Launch one block whose size is a power of two, with a warp per kRowTile elements.
/// It reads the gradient and the state, and writes the state and 8 bytes per selected element.
template <typename Input>
__global__ void MERGEWISE_LAUNCH_BOUNDS top_k_of_block_kernel(Input input, Selection selection) {
  follow_previous_kernel();
  selection.start();
  const std::uint32_t first = threadIdx.x / kWarp * kRowTile;
  const RowTile tile{first, first < selection.n ? at_most(kRowTile, selection.n - first) : 0};
  float x[kRows];
  Counts counts;
  const auto for_each_held = [&](const auto& f) {
    if (tile.count == 0) return;
    MERGEWISE_UNROLL_ALL
    for (unsigned row = 0; row < kRows; ++row) f(x[row], row);
  };
  if (tile.count > 0) take_tile(input, tile, x, counts, [] {});
  __syncthreads();  // after start()
  const bool has_nonfinite = add_counts(counts, selection.stats);
  const Search search =
      search_in_block(Search::start(selection.k), [&](const DigitHistogram& histogram) {
        for_each_held([&](float value, unsigned) { histogram.count(value); });
      });
  ThresholdCounts<std::uint32_t> own{0, 0};
  for_each_held([&](float value, unsigned) { own.count(value, search.threshold()); });
  static_assert(kHeldByBlock < 1U << 16, "both counts are scanned as the halves of one word");
  const std::uint32_t both =
      __shfl_sync(kFullWarp, block_scan(own.above << 16 | own.equal).before, 0);
  ThresholdCounts<std::uint32_t> before{both >> 16, both & 0xFFFFU};
  for_each_held([&](float value, unsigned row) {
    const auto index = [&] { return first + row * kWarp + lane_of_warp(); };
    write_row(input, selection, search, before, value, index);
    if (has_nonfinite && tile.has(row)) clear_if_nonfinite(input, value, index);
  });
  selection.finish(search);
}

}  // namespace mergewise::cuda
