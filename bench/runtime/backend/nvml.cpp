// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/nvml.hpp"

#include "bench/runtime/backend/vendor_libraries.hpp"

namespace mergewise {

Nvml::Nvml(void* library, const std::string& uuid)
    : library_(library != nullptr && call_driver(library, "nvmlInit_v2") ? library : nullptr) {
  if (library_ == nullptr) return;
  if (!call_driver(library_, "nvmlDeviceGetHandleByUUID", uuid.c_str(), &gpu_)) gpu_ = nullptr;
}

Nvml::~Nvml() {
  if (library_ != nullptr) call_driver(library_, "nvmlShutdown");
}

GpuClocks Nvml::read() const {
  // These are the values of NVML_CLOCK_SM and NVML_CLOCK_MEM.
  constexpr int kSm = 1;
  constexpr int kMemory = 2;
  GpuClocks clocks;
  // Older drivers have only the second name.
  if (gpu_ == nullptr ||
      (!call_driver(library_, "nvmlDeviceGetCurrentClocksEventReasons", gpu_, &clocks.events) &&
       !call_driver(library_, "nvmlDeviceGetCurrentClocksThrottleReasons", gpu_, &clocks.events)))
    return {};
  call_driver(library_, "nvmlDeviceGetClockInfo", gpu_, kSm, &clocks.sm_mhz);
  call_driver(library_, "nvmlDeviceGetClockInfo", gpu_, kMemory, &clocks.memory_mhz);
  call_driver(library_, "nvmlDeviceGetMaxClockInfo", gpu_, kSm, &clocks.max_sm_mhz);
  call_driver(library_, "nvmlDeviceGetEnforcedPowerLimit", gpu_, &clocks.power_limit_mw);
  clocks.readings = 1;
  return clocks;
}

}  // namespace mergewise
