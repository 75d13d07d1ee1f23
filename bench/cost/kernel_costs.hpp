// SPDX-License-Identifier: Apache-2.0
// Models the time of Mergewise's compression kernels on a GPU, from their launches, their memory
// traffic, and times that are fitted to an H200.
#pragma once

#include "bench/core/compressor_spec.hpp"
#include "bench/core/dtype.hpp"
#include "bench/cost/profile.hpp"

#include <optional>
#include <string>

namespace mergewise {

/// The GPU that the kernels run on.
struct KernelDevice {
  std::string name;
  double bytes_per_s = 0;  ///< the achievable memory bandwidth; must be positive
  std::optional<Bytes> memory_bytes{};
  /// The bandwidth that the compression kernels achieve, if it is not `bytes_per_s`.
  std::optional<double> compression_bytes_per_s{};
};

/// An H200 takes this long for a launch that does nothing. It is assumed for any GPU.
inline constexpr Nanoseconds kLaunchNs = 2000;

/// Returns the costs of compression and decompression as functions of a bucket's uncompressed
/// bytes. If the messages are all-gathered, decompression reads those of all `ranks`. int8 and int4
/// also have the cost of the kernel between their rounds. The compressor must not be "none". A
/// cost is a line, or a table where small buckets take fewer launches or have less latency.
[[nodiscard]] CompressorCost modeled_cost(const CompressorSpec& compressor, DType grad_dtype,
                                          int ranks, const KernelDevice& device);

struct KernelTraffic {
  double launches = 0;
  double bytes = 0;  ///< read plus written
};
struct CompressorTraffic {
  KernelTraffic compress;
  KernelTraffic decompress;
  KernelTraffic reduce;
};

/// Returns the part of that model which can be counted without a GPU, for a bucket of fp32
/// elements.
[[nodiscard]] CompressorTraffic modeled_traffic(const CompressorSpec& compressor, int ranks,
                                                Bytes elements);

}  // namespace mergewise
