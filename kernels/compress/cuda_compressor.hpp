// SPDX-License-Identifier: Apache-2.0
// Creates compressors that run on a GPU. They are in the library mergewise_kernels_cuda, which is
// built only if nvcc was found.
#pragma once

#include "bench/device/cuda/cuda_device.hpp"
#include "kernels/compress/compressor.hpp"
#include "kernels/compress/stream_compressor.hpp"

#include <memory>

namespace mergewise {

/// Creates a compressor for the current device. All work is enqueued on `stream`, a cudaStream_t
/// that must outlive the compressor, and no call synchronizes it. All spans and the `stats` of
/// compress() and decompress() are in device memory. Floats are read fastest if they are aligned to
/// 16 bytes.
/// The first message of a bucket copies its layout to the device. Later calls allocate nothing,
/// except that the scratch memory of top-k and of the sums grows with the largest bucket. Messages
/// are bitwise identical to the CPU's, except for the payload of a NaN that fp16 or bf16 sends.
/// Throws InputError for "none", which compresses nothing. The compressor throws BackendError if
/// CUDA fails.
[[nodiscard]] std::unique_ptr<Compressor> make_cuda_compressor(const CompressorSpec& spec,
                                                               void* stream);

/// Creates a compressor that runs on the streams of `device`, which must outlive it.
[[nodiscard]] std::unique_ptr<StreamCompressor> make_cuda_stream_compressor(
    CudaDevice& device, const CompressorSpec& spec);

}  // namespace mergewise
