// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/cuda_device.hpp"
#include "bench/device/cuda/requirements.hpp"
#include "bench/device/cuda/timer_kernels.hpp"

#include <cuda_runtime_api.h>
#include <fmt/format.h>

#include <cstddef>
#include <fstream>

namespace mergewise {
namespace {

std::string text(const cudaUUID_t& uuid) {
  std::string text = "GPU";
  for (std::size_t i = 0; i < sizeof uuid.bytes; ++i) {
    if (i == 0 || i == 4 || i == 6 || i == 8 || i == 10) text += '-';
    text += fmt::format("{:02x}", static_cast<unsigned char>(uuid.bytes[i]));
  }
  return text;
}

int capability_of(const cudaDeviceProp& properties) {
  return 10 * properties.major + properties.minor;
}

std::string why_too_old(int number, const cudaDeviceProp& properties) {
  const int oldest = oldest_capability();
  if (capability_of(properties) >= oldest) return "";
  return fmt::format(
      "GPU {} ({}) has compute capability {}.{}, but this build needs {}.{} or later: {}", number,
      properties.name, properties.major, properties.minor, oldest / 10, oldest % 10,
      fix_for_gpu(capability_of(properties), "choose another by CUDA_VISIBLE_DEVICES"));
}

GpuList none(const char* call, cudaError_t error) {
  (void)cudaGetLastError();
  int driver = 0;  // It stays 0 without a driver.
  if (cudaDriverGetVersion(&driver) == cudaSuccess && driver > 0 &&
      driver / kCudaMajor < CUDART_VERSION / kCudaMajor) {
    return {{},
            fmt::format("this build needs a driver for CUDA {}, but this one is for CUDA {}: {}",
                        CUDART_VERSION / kCudaMajor, driver / kCudaMajor,
                        fix_for_driver(driver, CUDART_VERSION))};
  }
  return {{},
          fmt::format("{} says: {} ({}); nvidia-smi shows whether the driver sees a GPU", call,
                      cudaGetErrorString(error), cudaGetErrorName(error))};
}

}  // namespace

GpuList list_gpus() {
  int count = 0;  // stays what it is when the call fails
  if (const cudaError_t error = cudaGetDeviceCount(&count); error != cudaSuccess) {
    return none("cudaGetDeviceCount", error);
  }
  if (count == 0) return {{}, "CUDA sees none; CUDA_VISIBLE_DEVICES may hide them"};
  GpuList list;
  for (int number = 0; number < count; ++number) {
    cudaDeviceProp properties{};
    if (const cudaError_t error = cudaGetDeviceProperties(&properties, number);
        error != cudaSuccess) {
      return none("cudaGetDeviceProperties", error);
    }
    list.gpus.push_back({number, properties.name, text(properties.uuid),
                         static_cast<Bytes>(properties.totalGlobalMem),
                         properties.multiProcessorCount, why_too_old(number, properties),
                         capability_of(properties), properties.l2CacheSize});
  }
  return list;
}

std::string gpu_driver() {
  std::string release;
  // CUDA does not tell the driver's release, but its kernel module does.
  std::ifstream("/sys/module/nvidia/version") >> release;
  int version = 0;
  if (cudaDriverGetVersion(&version) != cudaSuccess) return release;
  return fmt::format("{}{}CUDA {}.{}", release, release.empty() ? "" : " for ", version / 1000,
                     version % 1000 / 10);
}

}  // namespace mergewise
