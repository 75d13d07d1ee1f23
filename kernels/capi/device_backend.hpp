// SPDX-License-Identifier: Apache-2.0
// Declares the device-specific part of the C interface. The library for CPUs and the library for
// CUDA each implement DeviceBackend and the functions at the end of this file.
#pragma once

#include "kernels/blocks/block_calls.hpp"
#include "kernels/capi/mergewise.h"
#include "kernels/capi/trailer.hpp"
#include "kernels/compress/compressor.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace mergewise::capi {

/// The stream and the memory that the caller provides for the work on one part of a message.
struct Workspace {
  std::int32_t device = 0;
  void* stream = nullptr;
  const std::byte* layout = nullptr;  ///< a device copy of DeviceBackend::layout_of()
  std::span<std::byte> scratch;       ///< DeviceBackend::scratch_bytes() long, for compressing
  /// These two are given only where DeviceBackend::kernels_handle_flags().
  std::uint64_t* sent_flag = nullptr;
  OverflowFlags received_flags{};
};

/// Returns the type of a call's elements. Throws InputError for an unknown one.
[[nodiscard]] DType dtype_of(const MwBlocksCall& call);

/// Owns a compressor and handles the trailers on one kind of device. All pointers refer to device
/// memory.
class DeviceBackend {
 public:
  virtual ~DeviceBackend() = default;

  [[nodiscard]] virtual Compressor& compressor() const = 0;
  /// Serializes a bucket's layout for the device. The size is a multiple of 8 bytes.
  [[nodiscard]] virtual std::vector<std::byte> layout_of(const BucketLayout& bucket) const = 0;
  /// Returns the scratch size that the primitives need beyond Compressor::scratch_bytes().
  [[nodiscard]] virtual std::uint64_t scratch_bytes(const BucketLayout& bucket) const = 0;

  /// Returns whether the compressor can itself write the overflow flag of a message with this one
  /// part, and spread the received ones, which saves two launches.
  [[nodiscard]] virtual bool kernels_handle_flags(const BucketLayout& bucket) const = 0;

  /// Sets the workspace that the compressor and the functions below use from now on.
  virtual void set_workspace(const Workspace& workspace) = 0;
  /// Makes one of the counts in `stats` non-zero if a value is not finite.
  virtual void find_overflow(std::span<const float> values, CompressStats* stats) = 0;
  virtual void write(const WriteTrailer& trailer) = 0;
  virtual void read(const ReadSizes& sizes) = 0;
  /// Sets all values to NaN if a flag is set.
  virtual void spread_overflow(const OverflowFlags& flags, std::span<float> values) = 0;
};

[[nodiscard]] std::unique_ptr<DeviceBackend> make_device_backend(const CompressorSpec& spec);
/// Does the work of mw_carry_over().
void carry_over(const MwCarry& carry);
/// These run a kernel of int8 or int4 with the seed, the type, the device and the stream of
/// `where`.
void run_blocks(const BlockLayout& layout, const MwBlocksCall& where, const EncodeBlocks& call);
void run_blocks(const BlockLayout& layout, const MwBlocksCall& where, const ReduceBlocks& call);
void run_blocks(const BlockLayout& layout, const MwBlocksCall& where, const DecodeBlocks& call);
/// Throws an Error that says why if this library cannot work on the device.
void check_device(std::int32_t device);

}  // namespace mergewise::capi
