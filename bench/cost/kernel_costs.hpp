// SPDX-License-Identifier: Apache-2.0
// Models the time of Mergewise's compression kernels on a GPU, from their number of launches and
// their memory traffic.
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
};

/// Each launch is assumed to take this long, on any GPU.
inline constexpr Nanoseconds kLaunchNs = 3000;

/// Returns the costs of compression and decompression as functions of a bucket's uncompressed
/// bytes. If the messages are all-gathered, decompression reads those of all `ranks`. int8 and int4
/// also have the cost of the kernel between their rounds. The compressor must not be "none". The
/// costs are linear, except that compression by topk and dgc is a table, because small buckets take
/// fewer launches.
[[nodiscard]] CompressorCost modeled_cost(const CompressorSpec& compressor, DType grad_dtype,
                                          int ranks, const KernelDevice& device);

}  // namespace mergewise
