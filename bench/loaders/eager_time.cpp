// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/eager_time.hpp"

#include "bench/core/error.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/loaders/load_workloads.hpp"

#include <cctype>

namespace mergewise {

Nanoseconds eager_time(const WorkloadConfig& workload, const std::string& gpu_name,
                       const std::string& precision) {
  if (workload.model.empty()) return 0;
  std::string words = " ";
  for (const unsigned char letter : gpu_name + " ") {
    if (std::isalnum(letter) != 0) {
      words += static_cast<char>(std::tolower(letter));
    } else if (!words.ends_with(" rtx")) {
      words += ' ';
    }
  }
  WorkloadConfig modeled = workload;
  modeled.arithmetic = precision;
  // A variant that is not listed, such as the H100 NVL, counts as the GPU whose id its name has.
  const std::string listed = accelerator_id(gpu_name, accelerators_directory());
  if (listed != gpu_name) words = " " + listed + " ";
  for (const std::string& id : accelerator_ids(accelerators_directory())) {
    if (words.find(" " + id + " ") == std::string::npos) continue;
    try {
      const Workload times = load_workload(modeled, id).workload;
      return times.forward_ns + times.backward_ns();
    } catch (const InputError&) {
      return 0;  // The GPU's file lacks this precision, which is no reason to end a run.
    }
  }
  return 0;
}

}  // namespace mergewise
