// SPDX-License-Identifier: Apache-2.0
// Reads a GPU's clocks, power limit and throttling with NVML, which comes with the driver.
#pragma once

#include "bench/result/gpu_records.hpp"

#include <string>

namespace mergewise {

class Nvml {
 public:
  /// `library` is a handle of dlopen(), or null. The GPU is named by its UUID, because NVML's
  /// numbers ignore CUDA_VISIBLE_DEVICES.
  Nvml(void* library, const std::string& uuid);
  ~Nvml();
  Nvml(const Nvml&) = delete;
  Nvml& operator=(const Nvml&) = delete;

  /// Returns one reading. It has none if NVML is missing, or cannot tell whether the GPU throttles.
  [[nodiscard]] GpuClocks read() const;

 private:
  void* library_;  // null unless it was initialized
  void* gpu_ = nullptr;
};

}  // namespace mergewise
