// SPDX-License-Identifier: Apache-2.0
// Writes and reads the trailer that ends each message of the C interface. It consists of 64-bit
// words: an overflow flag and, if the compressor's output varies in size, the size of each part.
#pragma once

#include "kernels/primitives/compress_stats.hpp"
#include "kernels/primitives/host_device.hpp"
#include "kernels/primitives/overflow_flags.hpp"

#include <cstdint>

namespace mergewise::capi {

struct WriteTrailer {
  const CompressStats* stats;  ///< of each part
  std::uint64_t parts;
  bool has_variable_size;
  std::uint64_t* trailer;

  MERGEWISE_HD void operator()(std::uint64_t /*thread*/) const {
    std::uint64_t not_finite = 0;
    for (std::uint64_t part = 0; part < parts; ++part) {
      not_finite |= stats[part].nans | stats[part].infinities;
      if (has_variable_size) trailer[1 + part] = stats[part].bytes;
    }
    trailer[0] = not_finite != 0 ? kOverflowed : 0;
  }
};

/// Copies the size of the first part from each message, then of the second part, and so on.
struct ReadSizes {
  OverflowFlags flags;  ///< with which the trailers begin
  std::uint64_t parts;
  std::uint64_t* sizes;

  [[nodiscard]] std::uint64_t count() const { return parts * flags.count; }
  MERGEWISE_HD void operator()(std::uint64_t j) const {
    sizes[j] = flags.first[j % flags.count * flags.stride + 1 + j / flags.count];
  }
};

}  // namespace mergewise::capi
