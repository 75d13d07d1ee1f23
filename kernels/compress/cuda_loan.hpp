// SPDX-License-Identifier: Apache-2.0
// The compressors on CUDA for a caller that brings the stream and all memory with each call.
#pragma once

#include "kernels/compress/compressor.hpp"

#include <cstddef>
#include <memory>
#include <span>
#include <vector>

namespace mergewise {

struct CudaLoan {
  void* stream = nullptr;             ///< a cudaStream_t
  const std::byte* layout = nullptr;  ///< the device's copy of packed_layout() of the call's group
  std::span<std::byte> scratch;       ///< for CudaPrimitives, aligned to 256 bytes
};

/// What the device needs of a layout: a multiple of 8 bytes, to be aligned to 8.
[[nodiscard]] std::vector<std::byte> packed_layout(const GroupLayout& group);

/// As make_cuda_compressor(), but each call works with what `loan` holds at that time. It neither
/// allocates nor frees device memory, since cudaFree() would wait for collectives in flight.
/// `loan` outlives it.
[[nodiscard]] std::unique_ptr<Compressor> make_borrowing_compressor(const CompressorSpec& spec,
                                                                    const CudaLoan* loan);

}  // namespace mergewise
