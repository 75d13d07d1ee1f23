// SPDX-License-Identifier: Apache-2.0
// Implements the second half of top-k for large buckets on a GPU: it selects from the lists of
// top_k_spans.cuh. A model's largest gradients lie together, so a few spans have most candidates.
// These kernels therefore see all lists as one sequence of rows of 32 candidates, of which every
// warp takes an equal share.
//
// The first histogram leaves few candidates undecided. One kernel collects those, and each block of
// the last kernel finishes the search among them by itself, which is quicker than another launch.
#pragma once

#include "kernels/primitives/cuda/top_k_spans.cuh"

#include <cstdint>

// Offsets within a tile are small, and a GPU multiplies 32 bits faster than 64.
// NOLINTBEGIN(bugprone-implicit-widening-of-multiplication-result)
namespace mergewise::cuda {

constexpr unsigned kRowWarps = 16;
constexpr unsigned kRowThreads = kRowWarps * kWarp;

/// How a selection is launched after its candidates are listed.
struct RowLaunches {
  unsigned blocks;
  unsigned refinements;  ///< launches of refine_search_kernel

  /// Without a sample the bound is 0, far from the candidates, so that the first bins are coarse.
  RowLaunches(std::uint64_t n, std::uint64_t k, bool is_sampled) {
    const bool selects_many = k > n / 16 || k > 1U << 21;
    // With one block per multiprocessor, the next kernel's blocks can already start.
    blocks = at_most(selects_many ? kMaxRowBlocks : kMaxRowBlocks / 2, tiles_of(n, 4 * kSpanStep));
    refinements = selects_many ? kMaxRefinements : is_sampled ? 0 : 1;
  }
};

/// The numbers of rows of some spans. A thread loads them early, and needs them only for Rows.
struct RowsOfSpans {
  static constexpr unsigned kCount = kMaxSpans / kRowThreads;
  AlignedWords4 rows[kCount / 4];

  __device__ explicit RowsOfSpans(const SpanState& state) {
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < kCount; j += 4) {
      rows[j / 4] = aligned_load<AlignedWords4>(&state.rows[threadIdx.x * kCount + j]);
    }
  }
};

/// Reads the rows of all spans, in the order of their elements.
template <typename Input>
class Rows {
 public:
  /// All threads of the block must construct it.
  __device__ Rows(const Input& input, std::uint64_t n, const Spans& spans, RowsOfSpans own,
                  const Progress& progress)
      : input_(input), n_(n), spans_(spans) {
    const std::uint32_t first = threadIdx.x * RowsOfSpans::kCount;
    std::uint32_t sum = 0;
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < RowsOfSpans::kCount; ++j) {
      std::uint32_t& rows = own.rows[j / 4].values[j % 4];
      if (progress.ignores_lists != 0 && first + j < spans.count) rows = spans.length / kWarp;
      const std::uint32_t earlier = sum;
      sum += rows;
      rows = earlier;
    }
    const Scanned<std::uint32_t> scanned = block_scan(sum);
    MERGEWISE_UNROLL_ALL
    for (unsigned j = 0; j < RowsOfSpans::kCount; j += 4) {
      for (unsigned i = 0; i < 4; ++i) own.rows[j / 4].values[i] += scanned.before;
      aligned_store(before() + first + j, own.rows[j / 4]);
    }
    if (threadIdx.x == 0) before()[kMaxSpans] = scanned.all;
    count_ = scanned.all;
    __syncthreads();
  }

  __device__ std::uint32_t count() const { return count_; }

  /// Calls f(candidate, its span) in all lanes, for each row of this warp's share of the grid's.
  template <typename F>
  __device__ void for_each(const F& f) const {
    for_each_of(0, count_, blockIdx.x * kRowWarps + threadIdx.x / kWarp, gridDim.x * kRowWarps, f);
  }

  /// Does the same for one of `shares` equal parts of `count` rows from `first` on.
  template <typename F>
  __device__ void for_each_of(std::uint32_t first, std::uint32_t count, unsigned share,
                              unsigned shares, const F& f) const {
    const std::uint32_t each = (count + shares - 1) / shares;
    const std::uint32_t end = first + at_most(count, (share + 1) * each);
    MERGEWISE_NO_UNROLL
    for (std::uint32_t row = first + share * each; row < end; row += kWarp) {
      // Each lane looks up one of the next 32 rows.
      const std::uint32_t rows = at_most(kWarp, end - row);
      const Place own = place_of(row + at_most(rows - 1, lane_of_warp()));
      MERGEWISE_NO_UNROLL
      for (unsigned done = 0; done < rows; done += kAhead) {
        Candidate x[kAhead];
        std::uint32_t span[kAhead];
        MERGEWISE_UNROLL_ALL
        for (unsigned a = 0; a < kAhead; ++a) {
          if (done + a >= rows) break;
          const auto lane = static_cast<int>(done + a);
          span[a] = __shfl_sync(kFullWarp, own.span, lane);
          x[a] = read(span[a], __shfl_sync(kFullWarp, own.row, lane));
        }
        MERGEWISE_UNROLL_ALL
        for (unsigned a = 0; a < kAhead; ++a) {
          if (done + a >= rows) break;
          f(x[a], span[a]);
        }
      }
    }
  }

 private:
  static constexpr unsigned kAhead = 8;
  static constexpr std::uint32_t kUnlisted = 1U << 31;

  struct Place {
    std::uint32_t span;
    std::uint32_t row;  // within the span, plus kUnlisted if that has no list
  };

  // The rows of the earlier spans, for each span and for the end.
  __device__ static std::uint32_t* before() {
    __shared__ AlignedWords4 storage[kMaxSpans / 4 + 1];
    return reinterpret_cast<std::uint32_t*>(storage);
  }

  __device__ Place place_of(std::uint32_t row) const {
    std::uint32_t span = 0;
    MERGEWISE_UNROLL_ALL
    for (std::uint32_t half = kMaxSpans / 2; half > 0; half /= 2) {
      if (before()[span + half] <= row) span += half;
    }
    const bool is_listed = before()[span + 1] - before()[span] <= spans_.room() / kWarp;
    return {span, row - before()[span] + (is_listed ? 0 : kUnlisted)};
  }

  __device__ Candidate read(std::uint32_t span, std::uint32_t row) const {
    const std::uint32_t offset = row % kUnlisted * kWarp + lane_of_warp();
    if (row < kUnlisted) return spans_.list_of(span)[offset];
    const std::uint64_t i = std::uint64_t{span} * spans_.length + offset;
    return i < n_ ? Candidate{input_(i), offset} : Candidate{quiet_nan(), Candidate::kFiller};
  }

  const Input& input_;
  std::uint64_t n_;
  const Spans& spans_;
  std::uint32_t count_;
};

/// Evaluates the grid's histogram with this number. All threads of the block must call this.
__device__ inline Progress progress_after(unsigned histogram, std::uint64_t k,
                                          const SpanState& state) {
  if (histogram > 0) {
    const Progress earlier = state.after[histogram - 1];
    if (earlier.search.is_finished()) return earlier;
    return {narrowed(earlier.search, state.bins[histogram]), earlier.ignores_lists};
  }
  const std::uint32_t bound = state.bound;
  const Search search =
      narrowed(Search::start(k), state.bins[0], kDigitBins,
               [&](std::uint32_t bin) { return BinsAboveBound::range_of(bin, bound); });
  const bool has_enough = search.selected == k || bound == 0;
  return has_enough ? Progress{search, 0} : Progress{Search::start(k), 1};
}

/// Evaluates a histogram, and counts the next one. It reads 8 bytes per candidate.
template <typename Input>
__global__ void MERGEWISE_BLOCKS_AT_ONCE(kRowThreads, 2)
    refine_search_kernel(Input input, Selection selection, Spans spans, unsigned evaluated) {
  follow_previous_kernel();
  SpanState& state = *spans.state;
  const RowsOfSpans of_spans(state);
  const Progress progress = progress_after(evaluated, selection.k, state);
  if (grid_thread() == 0) state.after[evaluated] = progress;
  if (progress.search.is_finished()) return;  // for all threads alike
  const Rows<Input> rows(input, selection.n, spans, of_spans, progress);
  const DigitHistogram histogram(progress.search.range);
  rows.for_each([&](Candidate x, std::uint32_t) { histogram.count(x.value); });
  histogram.finished();
  add_block_bins(progress.search.range.bins(), state.bins[evaluated + 1]);
}

/// Finishes the search over the rows of the whole grid, in each block. That is slow, and happens
/// only after a misleading sample.
template <typename Input>
__device__ Search search_alone(Search search, const Rows<Input>& rows) {
  // A block's histogram counts these rows without an overflow.
  constexpr std::uint32_t kAtOnce = 1U << 26;
  __shared__ std::uint64_t totals[kDigitBins];
  MERGEWISE_NO_UNROLL
  while (!search.is_finished()) {
    for (std::uint32_t b = threadIdx.x; b < kDigitBins; b += kRowThreads) totals[b] = 0;
    MERGEWISE_NO_UNROLL
    for (std::uint32_t first = 0; first < rows.count(); first += kAtOnce) {
      const DigitHistogram histogram(search.range);
      rows.for_each_of(first, at_most(kAtOnce, rows.count() - first), threadIdx.x / kWarp,
                       kRowWarps, [&](Candidate x, std::uint32_t) { histogram.count(x.value); });
      const unsigned* const counted = histogram.finished();
      for (std::uint32_t b = threadIdx.x; b < search.range.bins(); b += kRowThreads) {
        totals[b] += counted[b];
      }
    }
    __syncthreads();
    search = narrowed(search, totals);
  }
  return search;
}

/// Evaluates the last histogram. It counts each block's candidates above the range and inside it,
/// and collects the latter in any order. An entry has the offset in the range, and then the block.
/// It reads 8 bytes per candidate.
template <typename Input>
__global__ void MERGEWISE_BLOCKS_AT_ONCE(kRowThreads, 2)
    collect_undecided_kernel(Input input, Selection selection, Spans spans, unsigned evaluated) {
  static_assert(30 - BinsAboveBound::kBits + kRowBlockBits <= 32, "an entry has 32 bits");
  __shared__ std::uint64_t first_of_block;
  follow_previous_kernel();
  SpanState& state = *spans.state;
  const RowsOfSpans of_spans(state);
  Progress progress = progress_after(evaluated, selection.k, state);
  const Rows<Input> rows(input, selection.n, spans, of_spans, progress);
  if (progress.search.inside > spans.undecided_room) {
    progress.search = search_alone(progress.search, rows);
  }
  if (grid_thread() == 0) state.after[evaluated] = progress;

  const Magnitudes range = progress.search.range;
  ThresholdCounts<std::uint32_t> own{0, 0};
  rows.for_each([&](Candidate x, std::uint32_t) {
    own.above += range.is_below(x.value) ? 1 : 0;
    own.equal += range.has(x.value) ? 1 : 0;
  });
  const auto scanned = block_scan(std::uint64_t{own.above} << 32 | own.equal);
  const auto inside = static_cast<std::uint32_t>(scanned.all);
  if (threadIdx.x == 0) {
    state.of_blocks[blockIdx.x] = {static_cast<std::uint32_t>(scanned.all >> 32), inside};
  }
  if (progress.search.is_finished() || inside == 0) return;  // for all threads alike
  if (threadIdx.x == 0) first_of_block = add_atomically(&state.undecided, inside);
  __syncthreads();
  if (__any_sync(kFullWarp, own.equal > 0 ? 1 : 0) == 0) return;
  std::uint32_t* to = spans.undecided + first_of_block + static_cast<std::uint32_t>(scanned.before);
  rows.for_each([&](Candidate x, std::uint32_t) {
    if (range.has(x.value)) *to++ = range.offset_of(x.value) << kRowBlockBits | blockIdx.x;
  });
}

/// Finishes the search among the undecided candidates, and counts those of the earlier blocks. Each
/// thread adds some of them to `earlier`.
__device__ inline Search decide(const Search& open, const std::uint32_t* undecided,
                                ThresholdCounts<std::uint64_t>& earlier) {
  const auto for_each_undecided = [&](const auto& f) {
    for_each_loaded<8>(
        {threadIdx.x, kRowThreads, open.inside}, [&](std::uint64_t j) { return undecided[j]; },
        [&](std::uint64_t, std::uint32_t entry) {
          f(float_of(open.range.low + (entry >> kRowBlockBits)), entry % kMaxRowBlocks);
        });
  };
  const Search search = search_in_block(open, [&](const DigitHistogram& histogram) {
    for_each_undecided([&](float magnitude, unsigned) { histogram.count(magnitude); });
  });
  for_each_undecided([&](float magnitude, unsigned block) {
    if (block < blockIdx.x) earlier.count(magnitude, search.threshold());
  });
  return search;
}

/// Returns, in all lanes, the sum of the block's `earlier` and of the earlier warps' `own`.
__device__ inline ThresholdCounts<std::uint64_t> before_warp(
    const ThresholdCounts<std::uint64_t>& earlier, const ThresholdCounts<std::uint32_t>& own) {
  __shared__ ThresholdCounts<std::uint64_t> earlier_of_warps[kRowWarps];
  __shared__ ThresholdCounts<std::uint32_t> own_of_warps[kRowWarps];
  const unsigned warp = threadIdx.x / kWarp;
  const ThresholdCounts<std::uint64_t> all{warp_sum(earlier.above), warp_sum(earlier.equal)};
  const ThresholdCounts<std::uint32_t> all_own{warp_sum(own.above), warp_sum(own.equal)};
  if (lane_of_warp() == 0) {
    earlier_of_warps[warp] = all;
    own_of_warps[warp] = all_own;
  }
  __syncthreads();
  ThresholdCounts<std::uint64_t> before{0, 0};
  MERGEWISE_UNROLL
  for (unsigned w = 0; w < kRowWarps; ++w) {
    before.above += earlier_of_warps[w].above + (w < warp ? own_of_warps[w].above : 0);
    before.equal += earlier_of_warps[w].equal + (w < warp ? own_of_warps[w].equal : 0);
  }
  return before;
}

/// Reads 8 bytes per candidate twice. Per selected element, it writes 8 bytes for the entry and 4
/// for any residual.
template <typename Input>
__global__ void MERGEWISE_BLOCKS_AT_ONCE(kRowThreads, 2)
    write_entries_kernel(Input input, Selection selection, Spans spans, unsigned evaluated) {
  static_assert(kMaxRowBlocks <= kRowThreads);
  follow_previous_kernel();
  const SpanState& state = *spans.state;
  const RowsOfSpans of_spans(state);
  const Progress progress = state.after[evaluated];
  ThresholdCounts<std::uint32_t> of_block{0, 0};
  if (threadIdx.x < blockIdx.x) of_block = state.of_blocks[threadIdx.x];
  const Rows<Input> rows(input, selection.n, spans, of_spans, progress);

  Search search = progress.search;
  ThresholdCounts<std::uint64_t> earlier{of_block.above, search.is_finished() ? of_block.equal : 0};
  if (!search.is_finished()) search = decide(progress.search, spans.undecided, earlier);
  ThresholdCounts<std::uint32_t> own{0, 0};
  rows.for_each([&](Candidate x, std::uint32_t) { own.count(x.value, search.threshold()); });
  ThresholdCounts<std::uint64_t> before = before_warp(earlier, own);
  rows.for_each([&](Candidate x, std::uint32_t span) {
    const auto index = [&] { return std::uint64_t{span} * spans.length + x.offset; };
    write_row(input, selection, search, before, x.value, index);
    if (x.offset != Candidate::kFiller) clear_if_nonfinite(input, x.value, index);
  });
  selection.finish(search);
}

/// Enqueues all kernels of a selection from more than kHeldByBlock elements.
template <typename Input>
void select_from_spans(const Input& input, const Selection& selection, const Spans& spans,
                       cudaStream_t stream) {
  // This one overlaps nothing, so that the early loads of the next one find all earlier work done.
  launch(Kernel{"estimate_bound", &estimate_bound_kernel<Input>}, {kSampleGroups, kSamplesOfGroup},
         stream, input, selection, spans.state, rank_of_estimate(selection.n, selection.k));
  launch_overlapping(Kernel{"list_candidates", &list_candidates_kernel<Input>},
                     {spans.count, kSpanThreads}, stream, input, selection, spans);
  const RowLaunches rows(selection.n, selection.k, Input::kSampled);
  const LaunchShape blocks{rows.blocks, kRowThreads};
  for (unsigned evaluated = 0; evaluated < rows.refinements; ++evaluated) {
    launch_overlapping(Kernel{"refine_search", &refine_search_kernel<Input>}, blocks, stream, input,
                       selection, spans, evaluated);
  }
  launch_overlapping(Kernel{"collect_undecided", &collect_undecided_kernel<Input>}, blocks, stream,
                     input, selection, spans, rows.refinements);
  launch_overlapping(Kernel{"write_entries", &write_entries_kernel<Input>}, blocks, stream, input,
                     selection, spans, rows.refinements);
}

}  // namespace mergewise::cuda
// NOLINTEND(bugprone-implicit-widening-of-multiplication-result)
