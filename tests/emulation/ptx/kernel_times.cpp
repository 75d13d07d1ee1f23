// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/ptx/kernel_times.hpp"

#include "bench/runtime/collective/cuda_link/occupy.hpp"
#include "kernels/compute/gemm_plan.hpp"

namespace mergewise::ptx {
namespace {

template <typename Value>
Value kernel_argument(void** arguments, int index) {
  return *static_cast<const Value*>(arguments[index]);
}

fake_cuda::Job moving(double bytes) { return {{}, {.bytes = bytes}}; }

}  // namespace

std::optional<Stamp> duration_of_wait(std::string_view name, void** arguments) {
  if (!name.contains("occupy_kernel")) return std::nullopt;
  return kernel_argument<Stamp>(arguments, 3);
}

fake_cuda::Job timed_job(std::string_view name, const dim3& grid, const dim3& block,
                         void** arguments) {
  const auto is = [name](std::string_view part) { return name.contains(part); };
  if (is("sweep_tiles"))
    return moving(8 * static_cast<double>(kernel_argument<MemorySweep>(arguments, 0).floats));
  if (is("gather_rows") || is("add_rows")) {
    const auto lookup = kernel_argument<TableLookup>(arguments, 0);
    return moving((lookup.scatter ? 12 : 8) * static_cast<double>(lookup.positions * lookup.width));
  }
  // These read or write a whole bucket with few threads. Both counts are its elements.
  if (is("list_candidates")) {
    const auto elements = static_cast<double>(kernel_argument<std::uint64_t>(arguments, 1));
    return moving((is("HitInput") ? 20 : 12) * elements);
  }
  if (is("mean_of_ascending"))
    return moving(4 * static_cast<double>(kernel_argument<std::uint64_t>(arguments, 0)));
  fake_cuda::Job job;
  if (is("stamp_kernel")) {
    job.timed_work = [stamp = kernel_argument<Stamp*>(arguments, 0)](Stamp start) {
      return *stamp = start;
    };
  } else if (is("hold_kernel")) {
    job.timed_work = [stamp = kernel_argument<const Stamp*>(arguments, 0),
                      delay = kernel_argument<Stamp>(arguments, 1)](Stamp) {
      return *stamp + delay;
    };
  } else if (const auto wait = duration_of_wait(name, arguments)) {
    job.timed_work = [duration = *wait, counts = kernel_argument<OccupationCounts*>(arguments, 4),
                      since = kernel_argument<const Stamp*>(arguments, 6)](Stamp start) {
      const Stamp end = (since != nullptr ? *since : start) + duration;
      ++counts->ended;
      if (start > end) {
        ++counts->overran;
        counts->overrun_ns += static_cast<std::uint64_t>(start - end);
      }
      return end;
    };
  } else {
    // This is only a rough figure for the compressors, whose threads stride over large buckets.
    constexpr double kBytesOfAThread = 64;
    job = moving(kBytesOfAThread * grid.x * grid.y * grid.z * block.x * block.y * block.z);
  }
  return job;
}

}  // namespace mergewise::ptx
