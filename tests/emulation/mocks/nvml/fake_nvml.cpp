// SPDX-License-Identifier: Apache-2.0
// Mocks the NVML of an older driver. Its GPUs have locked clocks, which is no throttling.
#include "tests/emulation/mocks/cuda/state.hpp"

#include <string_view>

namespace {

bool is_hot() { return mergewise::fake_cuda::state().trouble == "hot_gpu"; }

template <typename Value>
int answer(Value* to, std::type_identity_t<Value> value) {
  *to = value;
  return 0;
}

}  // namespace

// NOLINTBEGIN(readability-identifier-naming): NVIDIA's names
extern "C" {

int nvmlInit_v2() { return mergewise::fake_cuda::state().trouble == "no_nvml" ? 9 : 0; }
int nvmlShutdown() { return 0; }
int nvmlDeviceGetHandleByUUID(const char* uuid, void** gpu) {
  return std::string_view(uuid).starts_with("GPU-5a") ? answer(gpu, &mergewise::fake_cuda::state())
                                                      : 6;
}
int nvmlDeviceGetCurrentClocksThrottleReasons(void*, std::uint64_t* reasons) {
  return answer(reasons, is_hot() ? 0x22 : 0x3);
}
int nvmlDeviceGetClockInfo(void*, int clock, unsigned* mhz) {
  if (clock == 2) return answer(mhz, 5001);
  return answer(mhz, is_hot() ? 585 : 1410);
}
int nvmlDeviceGetMaxClockInfo(void*, int, unsigned* mhz) { return answer(mhz, 1590); }
int nvmlDeviceGetEnforcedPowerLimit(void*, unsigned* milliwatts) {
  return answer(milliwatts, 70'000);
}

}  // extern "C"
// NOLINTEND(readability-identifier-naming)
