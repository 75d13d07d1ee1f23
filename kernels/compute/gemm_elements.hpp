// SPDX-License-Identifier: Apache-2.0
// Defines the input values and the access patterns of replayed layers, for both CPUs and GPUs.
#pragma once

#include "kernels/compute/gemm_plan.hpp"
#include "kernels/primitives/host_device.hpp"

#include <cstdint>

namespace mergewise {

/// Returns the input value at an index. Values lie between -0.47 and 0.47 in steps of 1/16, are
/// exact in bf16, and have no period that rows could share.
MERGEWISE_HD inline float gemm_input(std::int64_t place) {
  const auto mixed = static_cast<std::uint32_t>(place) * 2654435761U;
  return (static_cast<float>((mixed >> 20U) % 16U) - 7.5F) / 16;
}

/// Returns the table row that a position looks up. It is pseudo-random but deterministic.
MERGEWISE_HD inline std::int64_t looked_up_row(std::int64_t position, std::int64_t rows) {
  // Multiplicative hashing: the upper half of the product is spread evenly.
  const std::uint64_t mixed = static_cast<std::uint64_t>(position + 1) * 0x9e3779b97f4a7c15ULL;
  return static_cast<std::int64_t>((mixed >> 32U) % static_cast<std::uint64_t>(rows));
}

/// A part of a sweep that is contiguous in both the input and the output.
struct SweepPart {
  std::int64_t read = 0;
  std::int64_t written = 0;
  std::int64_t floats = 0;
  std::int64_t done = 0;  ///< the floats of all earlier parts
};

/// Returns the longest contiguous part after `last`, or the first one. After the end it is empty.
inline SweepPart next_part(const MemorySweep& sweep, const SweepPart& last = {}) {
  const std::int64_t done = last.done + last.floats;
  SweepPart part{last.read + last.floats, last.written + last.floats, sweep.floats - done, done};
  if (part.read == sweep.read_period) part.read = 0;
  if (part.written == sweep.written_period) part.written = 0;
  const std::int64_t read_end =
      part.read < sweep.saved_floats ? sweep.saved_floats : sweep.read_period;
  const std::int64_t to_read = read_end - part.read;
  const std::int64_t to_write = sweep.written_period - part.written;
  if (part.floats > to_read) part.floats = to_read;
  if (part.floats > to_write) part.floats = to_write;
  return part;
}

/// Returns the offset in the inputs of the float at this place in a read period.
MERGEWISE_HD inline std::int64_t read_offset(const MemorySweep& sweep, std::int64_t at) {
  return at < sweep.saved_floats ? sweep.saved_begin + at : at - sweep.saved_floats;
}

}  // namespace mergewise
