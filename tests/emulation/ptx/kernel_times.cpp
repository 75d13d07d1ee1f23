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

fake_cuda::Job timed_job(std::string_view name, const dim3& grid, const dim3& block,
                         void** arguments) {
  const auto is = [name](std::string_view part) {
    return name.find(part) != std::string_view::npos;
  };
  if (is("sweep_parts"))
    return moving(8 * static_cast<double>(kernel_argument<MemorySweep>(arguments, 0).floats));
  if (is("gather_rows") || is("add_rows")) {
    const auto lookup = kernel_argument<TableLookup>(arguments, 0);
    return moving((lookup.scatter ? 12 : 8) * static_cast<double>(lookup.positions * lookup.width));
  }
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
  } else if (is("occupy_kernel")) {
    job.timed_work = [duration = kernel_argument<Stamp>(arguments, 3),
                      counts = kernel_argument<OccupationCounts*>(arguments, 4)](Stamp start) {
      ++counts->ended;
      return start + duration;
    };
  } else {
    // This is only a rough figure for the compressors, whose threads stride over large buckets.
    constexpr double kBytesOfAThread = 64;
    job = moving(kBytesOfAThread * grid.x * grid.y * grid.z * block.x * block.y * block.z);
  }
  return job;
}

}  // namespace mergewise::ptx
