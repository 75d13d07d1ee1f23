// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/gpu_probe.hpp"

#include "bench/core/child_process.hpp"
#include "bench/runtime/backend/gpu_module.hpp"

#include <unistd.h>

#include <cstdlib>

namespace mergewise {
namespace {

// A driver that is not persistent takes seconds to start.
constexpr Stamp kGpuProbeTimeout = 10'000'000'000;

int print_gpu_count() {
  const std::string count = "\n" + std::to_string(load_gpu_module().devices().size());
  return ::write(STDOUT_FILENO, count.data(), count.size()) < 0 ? 1 : 0;
}

}  // namespace

// A child process asks. A measurement on CPUs then has none of the driver's threads, and a driver
// that hangs or crashes cannot stop it.
int count_usable_gpus() {
  const char* const visible = std::getenv("CUDA_VISIBLE_DEVICES");
  if (visible != nullptr && *visible == '\0') return 0;
  const ChildResult child = run_in_fork(print_gpu_count, {now() + kGpuProbeTimeout});
  return child.succeeded() ? std::atoi(last_lines(child.output, 1).at(0).c_str()) : 0;
}

}  // namespace mergewise
