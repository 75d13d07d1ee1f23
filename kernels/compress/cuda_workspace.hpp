// SPDX-License-Identifier: Apache-2.0
// Creates CUDA compressors whose caller provides the stream and all memory with each call. The C
// interface uses them to work on PyTorch's streams and in its memory.
#pragma once

#include "kernels/compress/compressor.hpp"
#include "kernels/primitives/overflow_flags.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace mergewise {

struct CudaWorkspace {
  void* stream = nullptr;             ///< a cudaStream_t
  const std::byte* layout = nullptr;  ///< a device copy of the bucket's packed_layout()
  std::span<std::byte> scratch;       ///< for CudaPrimitives, aligned to 256 bytes
  /// Only plain top-k of a bucket with elements may be given these two. Its kernels then write the
  /// sent flag, and make the mean NaN if a received one is set.
  std::uint64_t* sent_flag = nullptr;
  OverflowFlags received_flags{};
};

/// Serializes a layout for the device. The size is a multiple of 8 bytes, and the device's copy
/// must be aligned to 8 bytes.
[[nodiscard]] std::vector<std::byte> packed_layout(const BucketLayout& bucket);

/// Creates a CUDA compressor in which each call uses the stream and the memory that `workspace` has
/// at that time. It neither allocates nor frees device memory, since cudaFree() would wait for
/// collectives in flight. `workspace` must outlive it.
[[nodiscard]] std::unique_ptr<Compressor> make_compressor_with_workspace(
    const CompressorSpec& spec, const CudaWorkspace* workspace);

}  // namespace mergewise
