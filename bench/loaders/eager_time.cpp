// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/eager_time.hpp"

#include "bench/config/choices.hpp"
#include "bench/core/error.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/load_workloads.hpp"

#include <cctype>

namespace mergewise {

Nanoseconds eager_time(const WorkloadConfig& workload, const std::string& gpu_name,
                       const std::string& precision) {
  if (workload.model.empty() || names_a_file(gpu_name)) return 0;
  WorkloadConfig modeled = workload;
  modeled.arithmetic = precision;
  try {
    const Workload times = load_workload(modeled, gpu_name).workload;
    return times.forward_ns + times.backward_ns();
  } catch (const InputError&) {
    return 0;  // The GPU or this precision is unknown, which is no reason to end a run.
  }
}

}  // namespace mergewise
