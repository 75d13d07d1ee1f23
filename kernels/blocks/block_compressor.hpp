// SPDX-License-Identifier: Apache-2.0
// Declares int8 and int4 on streams of the CPU or of a GPU. They are no Compressor, because they
// have a kernel between two collectives, and their message depends on the number of ranks.
#pragma once

#include "bench/core/compressor_spec.hpp"
#include "bench/core/dtype.hpp"
#include "bench/device/device.hpp"
#include "kernels/blocks/block_calls.hpp"
#include "kernels/blocks/block_layout.hpp"

#include <memory>

namespace mergewise {

class CudaDevice;

/// The kernels for one bucket. Each call enqueues one kernel on any stream of the device, copies
/// its arguments, allocates nothing and returns at once. An error in the kernel fails the stream.
/// This object must outlive the enqueued work.
class StreamBlocks {
 public:
  virtual ~StreamBlocks() = default;

  [[nodiscard]] virtual const BlockLayout& layout() const = 0;
  virtual void encode(const EncodeBlocks& call, Stream& stream) = 0;
  virtual void reduce(const ReduceBlocks& call, Stream& stream) = 0;
  virtual void decode(const DecodeBlocks& call, Stream& stream) = 0;
};

/// int8 or int4 on one device. It keeps no state from step to step.
class BlockCompressor {
 public:
  virtual ~BlockCompressor() = default;

  [[nodiscard]] virtual const CompressorSpec& spec() const = 0;
  /// Copies the layout, which has the bits of spec(), to the device and waits for that. `dtype` is
  /// the type of the elements that encode() reads and decode() writes.
  [[nodiscard]] virtual std::unique_ptr<StreamBlocks> prepare(BlockLayout layout, DType dtype) = 0;
};

[[nodiscard]] std::unique_ptr<BlockCompressor> make_host_block_compressor(
    const CompressorSpec& spec);
/// `device` must outlive the compressor and its buckets. This is in mergewise_kernels_cuda.
[[nodiscard]] std::unique_ptr<BlockCompressor> make_cuda_block_compressor(
    CudaDevice& device, const CompressorSpec& spec);

}  // namespace mergewise
