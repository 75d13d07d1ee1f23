// SPDX-License-Identifier: Apache-2.0
// Implements the building blocks of the compressors on a GPU, such as sums, encoding and top-k, by
// launching this directory's kernels. kernels/primitives/README.md specifies each primitive.
#pragma once

#include "kernels/cuda/memory.cuh"
#include "kernels/primitives/cuda/blocks.cuh"
#include "kernels/primitives/cuda/decode.cuh"
#include "kernels/primitives/cuda/elements.cuh"
#include "kernels/primitives/cuda/encode.cuh"
#include "kernels/primitives/cuda/entries.cuh"
#include "kernels/primitives/cuda/halves.cuh"
#include "kernels/primitives/cuda/sums.cuh"
#include "kernels/primitives/cuda/thresholds.cuh"
#include "kernels/primitives/cuda/top_k.cuh"
#include "kernels/primitives/cuda/top_k_rows.cuh"
#include "kernels/primitives/sums.hpp"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace mergewise {

/// All work is enqueued on one stream of the current device, and nothing synchronizes. All pointers
/// refer to device memory, including those in a BucketView. A call on empty input launches nothing.
class CudaPrimitives {
 public:
  /// Sums and top-k need `scratch` and grow it. It is not owned, and all calls that share it must
  /// use the same stream. Sums need at most 12 bytes per chunk.
  CudaPrimitives(cudaStream_t stream, DeviceMemory* scratch) : stream_(stream), scratch_(scratch) {}

  /// Gives top-k work to do on the side. It does that only if it has elements and entries.
  void set_chores(const cuda::SelectionChores& chores) { chores_ = chores; }
  /// If one of these flags is set, mean_of_ascending() gives NaN.
  void set_overflow_flags(const OverflowFlags& flags) { flags_ = flags; }

  /// Returns the scratch size for top-k of n elements: 0 for a small n, else about 4 n bytes.
  static std::uint64_t top_k_scratch(std::uint64_t n) {
    return n <= cuda::kHeldByBlock ? 0 : cuda::Spans::bytes(n);
  }

  template <typename F>
  void for_each(std::uint64_t count, const F& f) const {
    if (count == 0) return;
    launch_overlapping(Kernel{"for_each", &cuda::for_each_kernel<F>}, shape(count), stream_, count,
                       f);
  }

  template <typename F>
  void for_each_if_overflowed(const OverflowFlags& flags, std::uint64_t count, const F& f) const {
    if (count == 0) return;
    // Few blocks, because every warp reads the flags, and mostly nothing else happens.
    launch_overlapping(Kernel{"for_each_if_overflowed", &cuda::for_each_if_overflowed_kernel<F>},
                       shape(std::min<std::uint64_t>(count, 1U << 18)), stream_, flags, count, f);
  }

  template <typename Source, typename F>
  void for_each_counted(std::uint64_t count, const Source& source, const F& f,
                        CompressStats* stats) const {
    if (count == 0) return;
    launch(Kernel{"for_each_counted", &cuda::for_each_counted_kernel<Source, F>}, shape(count),
           stream_, count, source, f, stats);
  }

  template <typename F>
  void for_each_block(std::uint64_t n, std::uint64_t full, std::uint32_t rounds, const F& f) const {
    if (n == 0) return;
    LaunchShape blocks = shape_for((std::min(n, full) - 1) / 4 + 1);
    blocks.grid = dim3(static_cast<unsigned>((n - 1) / full + 1));
    launch(Kernel{"for_each_block", &cuda::for_each_block_kernel<F>}, blocks, stream_, n, full,
           rounds, f);
  }

  template <typename F>
  void for_each_element(const BucketView& bucket, const F& f) const {
    for_each_element_of(bucket, cuda::EveryTensor{}, f);
  }

  template <typename Wanted, typename F>
  void for_each_element_of(const BucketView& bucket, const Wanted& wanted, const F& f) const {
    if (bucket.elements == 0) return;
    // Few threads, because all of them look at each chunk that is not wanted.
    const dim3 blocks(static_cast<unsigned>(std::min(bucket.chunk_count, kMaxBlocks)));
    launch_overlapping(Kernel{"for_each_element", &cuda::for_each_element_kernel<Wanted, F>},
                       {blocks, 2 * kWarp}, stream_, bucket, wanted, f);
  }

  template <typename Source, typename F>
  void sums_by_tensor(const BucketView& bucket, const Source& source, const F& f, double* totals,
                      CompressStats* stats) const {
    sum_tensors<cuda::Partial<F, false>>(bucket, source, f, cuda::StoreSums{totals}, stats);
  }

  template <typename Code, typename Source>
  void encode(const BucketView& bucket, const RngKey& key, const Source& source,
              const std::byte* scales, std::byte* codes, float* state, CompressStats* stats) const {
    if (bucket.elements == 0) return;
    launch(Kernel{"encode", &cuda::encode_kernel<Code, Source>},
           shape_for_tiles(bucket.elements, cuda::kEncodedTile), stream_,
           cuda::Encoder<Code, Source>{bucket, key, source, scales, codes, state}, stats);
  }

  template <typename Code, typename Source>
  void scale_and_encode(const BucketView& bucket, const RngKey& key, const Source& source,
                        double* /*sums*/, std::byte* scales, std::byte* codes, float* state,
                        CompressStats* stats) const {
    if (bucket.elements == 0) return;
    if constexpr (Code::kBits == 8) {  // No other code has small pieces.
      if (bucket.piece != 0 && bucket.piece <= cuda::kStagedPiece) {
        const auto room = static_cast<std::uint32_t>(cuda::tiles_of(bucket.piece, 8) * 8);
        LaunchShape warps = shape_for_tiles(bucket.tensors, 2);
        warps.shared_bytes = sizeof(float) * room * (warps.block.x / kWarp);
        launch(Kernel{"scale_and_encode", &cuda::scale_and_encode_kernel<Code, Source>}, warps,
               stream_, cuda::Encoder<Code, Source>{bucket, key, source, scales, codes, state},
               room, scales, stats);
        return;
      }
    }
    using Sum = typename Code::Sum;
    sum_tensors<cuda::Partial<Sum, Code::kNeedsLargest>>(bucket, source, Sum{},
                                                         cuda::StoreScale<Code>{scales}, stats);
    encode<Code>(bucket, key, source, scales, codes, state, nullptr);
  }

  template <typename Code>
  void mean_of_codes(const BucketView& bucket, const std::byte* messages, std::uint64_t stride,
                     std::uint64_t scales_at, std::uint32_t ranks, float* mean) const {
    decode("mean_of_codes",
           cuda::MeanOfCodes<Code>{bucket, messages, stride, scales_at, ranks, mean});
  }

  void majority(const BucketView& bucket, const RngKey& key, const std::byte* messages,
                std::uint64_t stride, std::uint32_t ranks, float* mean) const {
    decode("majority", cuda::Majority{bucket, key, messages, stride, ranks, mean});
  }

  template <typename Format, typename Source>
  void to_halves(std::uint64_t count, const Source& source, float ranks, std::byte* halves,
                 float* state, CompressStats* stats) const {
    if (count == 0) return;
    launch(Kernel{"to_halves", &cuda::to_halves_kernel<Format, Source>},
           shape_for_tiles(count, cuda::kHalvesTile), stream_, count,
           {source, ranks, reinterpret_cast<std::uint16_t*>(halves), state}, stats);
  }

  template <typename Format>
  void from_halves(std::uint64_t count, const std::byte* halves, float* values) const {
    if (count == 0) return;
    launch(Kernel{"from_halves", &cuda::from_halves_kernel<Format>},
           shape_for_tiles(count, cuda::kHalvesTile), stream_, count,
           reinterpret_cast<const std::uint16_t*>(halves), values);
  }

  void top_k(const float* values, std::uint64_t n, std::uint64_t k, const SparseEntries& entries,
             CompressStats* stats, std::uint64_t* selected) const {
    if (k == 0 && selected == nullptr) return;
    select(cuda::PlainInput{values}, {k == 0 ? 0 : n, k, entries, stats, selected});
  }

  void top_k_with_residual(const float* gradient, float* state, std::uint64_t n, std::uint64_t k,
                           const SparseEntries& entries, CompressStats* stats) const {
    if (n == 0 && k == 0) return;
    select(cuda::ResidualInput{gradient, state}, {n, k, entries, stats, nullptr});
  }

  template <typename MakeStep, typename Threshold>
  void top_k_of_hits(const BucketView& bucket, const float* gradient, float* pairs,
                     const MakeStep& make_step, const Threshold& threshold_of, std::uint64_t k,
                     const SparseEntries& entries, CompressStats* stats, std::uint64_t* selected,
                     float* /*candidates*/) const {
    select(cuda::HitInput<MakeStep, Threshold>{bucket, gradient, pairs, make_step, threshold_of},
           {bucket.elements, k, entries, stats, selected});
  }

  template <typename Entries>
  void mean_of_ascending(std::uint64_t n, std::uint64_t count, std::uint32_t ranks,
                         const Entries& entries, float factor, float* mean) const {
    if (n == 0) return;
    const dim3 blocks(static_cast<unsigned>(cuda::tiles_of(n, cuda::kRange)));
    launch(Kernel{"mean_of_ascending", &cuda::mean_of_ascending_kernel<Entries>},
           {blocks, cuda::kRangeThreads, sizeof(float) * cuda::kRange}, stream_, n, count, ranks,
           entries, factor, flags_, mean);
  }

  template <typename F>
  void sampled_thresholds(const BucketView& bucket, const RngKey& key, double density,
                          const F& magnitude, float* thresholds, float* scratch) const {
    if (bucket.elements == 0) return;
    // Each tensor gets as many blocks as a sample of half the bucket would keep busy.
    const std::uint64_t rows = std::clamp<std::uint64_t>(bucket.elements / 2 / 100 / 1024, 1, 64);
    const dim3 grid(std::min(bucket.tensors, kMaxColumns), static_cast<unsigned>(rows));
    // A sample has at least 256 elements, and more only if its tensor is large.
    const unsigned threads = bucket.elements <= 65536 ? 2 * kWarp : 256;
    launch_overlapping(Kernel{"gather_samples", &cuda::gather_samples_kernel<F>}, {grid, threads},
                       stream_, bucket, key, density, magnitude, scratch);
    launch_overlapping(Kernel{"select_samples", &cuda::select_samples_kernel},
                       {grid.x, searchers_for(bucket.elements / 4096)}, stream_, bucket, key,
                       density, scratch, thresholds);
  }

 private:
  static constexpr std::uint64_t kMaxBlocks = 2048;
  static constexpr std::uint32_t kMaxColumns = 2048;

  // Each thread takes a few elements. That makes small launches cheaper, and large ones stride
  // anyway.
  static LaunchShape shape(std::uint64_t count) { return shape_for((count - 1) / 4 + 1); }

  static LaunchShape shape_for_tiles(std::uint64_t count, std::uint32_t tile) {
    return shape_for_warps(cuda::tiles_of(count, tile));
  }

  // Returns the block size for a radix select: a power of two, large enough to share the
  // histograms.
  static unsigned searchers_for(std::uint64_t wanted) {
    return std::bit_ceil(std::max(cuda::at_most(kMaxBlockThreads, wanted), 4 * kWarp));
  }

  template <typename Part, typename Source, typename F, typename Finish>
  void sum_tensors(const BucketView& bucket, const Source& source, const F& f, const Finish& finish,
                   CompressStats* stats) const {
    if (bucket.elements == 0) return;
    const bool at_once = bucket.chunk_count == bucket.tensors;
    Part* const partials =
        at_once ? nullptr
                : reinterpret_cast<Part*>(scratch_->at_least(sizeof(Part) * bucket.chunk_count));
    launch(Kernel{"chunk_sums", &cuda::chunk_sums_kernel<Part, Source, F, Finish>},
           shape_for_warps(bucket.chunk_count), stream_, bucket, source, f, partials, finish,
           stats);
    if (at_once) return;
    launch(Kernel{"tensor_sums", &cuda::tensor_sums_kernel<Part, Finish>},
           shape_for_warps(bucket.tensors), stream_, bucket, partials, finish);
  }

  template <typename Decoder>
  void decode(const char* name, const Decoder& decoder) const {
    if (decoder.bucket.elements == 0) return;
    launch(Kernel{name, &cuda::decode_kernel<Decoder>},
           shape_for_tiles(decoder.bucket.elements, cuda::kDecodedTile), stream_, decoder);
  }

  template <typename Input>
  void select(const Input& input, cuda::Selection selection) const {
    selection.chores = chores_;
    const std::uint64_t n = selection.n;
    if (n <= cuda::kHeldByBlock) {
      launch_overlapping(Kernel{"top_k_of_block", &cuda::top_k_of_block_kernel<Input>},
                         {1, searchers_for(cuda::tiles_of(n, cuda::kRowTile) * kWarp)}, stream_,
                         input, selection);
      return;
    }
    cuda::Spans spans(n);
    spans.place_in(scratch_->at_least(top_k_scratch(n)));
    cuda::select_from_spans(input, selection, spans, stream_);
  }

  cudaStream_t stream_;
  DeviceMemory* scratch_;
  cuda::SelectionChores chores_;
  OverflowFlags flags_;
};

}  // namespace mergewise
