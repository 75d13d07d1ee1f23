// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/vendor_libraries.hpp"

#include "bench/core/error.hpp"

#include <dlfcn.h>

#include <algorithm>

namespace mergewise {

bool NvidiaDriver::has_blackwell() const {
  return std::ranges::any_of(capabilities, [](int gpu) { return gpu >= 100; });
}

NvidiaDriver query_nvidia_driver() {
  // These are the values of CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR and _MINOR.
  constexpr int kMajor = 75;
  constexpr int kMinor = 76;
  NvidiaDriver found;
  void* const driver = dlopen("libcuda.so.1", RTLD_NOW | RTLD_LOCAL);
  int count = 0;
  if (driver == nullptr || !call_driver(driver, "cuDriverGetVersion", &found.cuda) ||
      !call_driver(driver, "cuInit", 0U) || !call_driver(driver, "cuDeviceGetCount", &count))
    return found;
  for (int number = 0; number < count; ++number) {
    int gpu = 0;
    int major = 0;
    int minor = 0;
    if (call_driver(driver, "cuDeviceGet", &gpu, number) &&
        call_driver(driver, "cuDeviceGetAttribute", &major, kMajor, gpu) &&
        call_driver(driver, "cuDeviceGetAttribute", &minor, kMinor, gpu))
      found.capabilities.push_back(10 * major + minor);
  }
  return found;
}

std::vector<int> usable_cuda_versions(const NvidiaDriver& driver) {
  // CUDA 13 dropped Volta. Still older GPUs do not count, because our kernels do not run on them.
  const bool volta =
      std::ranges::any_of(driver.capabilities, [](int gpu) { return gpu >= 70 && gpu < 75; });
  if (volta || (driver.cuda > 0 && driver.cuda < 13000)) return {12};
  // Every release of 13 supports Blackwell, but only the last two of 12 do.
  if (driver.has_blackwell()) return {13, 12};
  return {12, 13};
}

void reject_rocm(const std::filesystem::path& root) {
  const auto has = [&](const char* file) {
    std::error_code ignored;
    return std::filesystem::exists(root / file, ignored);
  };
  if (!has("dev/kfd") || has("dev/nvidiactl") || has("proc/driver/nvidia")) return;
  throw UnsupportedError(
      "no GPU can be used: this host has AMD's GPU driver (ROCm) and not NVIDIA's, but Mergewise "
      "runs only on NVIDIA's GPUs: measure on CPUs with --device cpu");
}

}  // namespace mergewise
