// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/hollow/devices.hpp"

#include "tests/emulation/hollow/entries.hpp"

#include <cuda.h>
#include <cuda_runtime_api.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>

namespace mergewise::hollow {
namespace {

constexpr int kFirstBus = 0x10;
constexpr int kCudaVersion = 13000;

bool has_nvswitch() { return gpu_model().has_nvswitch; }
int capability() { return gpu_model().capability; }

GpuModel chosen_model() {
  const char* const clock = std::getenv("HOLLOW_CLOCK");
  const auto speed = fake_cuda::speed_of(clock != nullptr ? clock : "h100");
  if (!speed) reject("HOLLOW_CLOCK", "h100, h200 or t4");
  if (speed->name == "T4") return {*speed, 75, 40, false, 32};
  GpuModel model{*speed, 90, 132, true, 3700};
  if (clock != nullptr) return model;
  // Without an NVSwitch, NCCL takes them for L40.
  model.has_nvswitch = setting("HOLLOW_NVSWITCH", 0) != 0;
  model.capability = model.has_nvswitch ? 90 : 89;
  model.speed.name = "sm_" + std::to_string(model.capability);
  return model;
}

int& thread_gpu() {
  static thread_local int gpu = 0;
  return gpu;
}

int attribute(int* value, int kind) {
  switch (kind) {
    case CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR:
      *value = capability() / 10;
      break;
    case CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MINOR:
      *value = capability() % 10;
      break;
    case CU_DEVICE_ATTRIBUTE_MAX_SHARED_MEMORY_PER_BLOCK_OPTIN:
      *value = 227 << 10;
      break;
    case CU_DEVICE_ATTRIBUTE_MULTIPROCESSOR_COUNT:
      *value = gpu_model().sms;
      break;
    default:
      *value = kind == CU_DEVICE_ATTRIBUTE_VIRTUAL_MEMORY_MANAGEMENT_SUPPORTED ||
               (kind == CU_DEVICE_ATTRIBUTE_MULTICAST_SUPPORTED && has_nvswitch());
  }
  return 0;
}

int properties(cudaDeviceProp* out, int gpu) {
  // The caller may be an NCCL for CUDA 13, whose struct is smaller than that of CUDA 12.
  constexpr std::size_t kSizeInCuda13 = 1008;
  std::memset(out, 0, std::min(sizeof *out, kSizeInCuda13));
  // This name tells the binary that kernels have no effect, so that it verifies nothing.
  std::snprintf(out->name, sizeof out->name, "Virtual-clock %s", gpu_model().speed.name.c_str());
  out->uuid.bytes[0] = static_cast<char>(1 + gpu);
  // A build for one target has only code for capability 8.0. NCCL asks NVML for the true one.
  const int usable = std::max(capability(), 80);
  out->major = usable / 10;
  out->minor = usable % 10;
  out->multiProcessorCount = gpu_model().sms;
  out->l2CacheSize = (capability() < 80 ? 4 : 50) << 20;
  out->totalGlobalMem = gpu_model().speed.memory_bytes;
  return 0;
}

// NCCL asks for many functions that it never calls.
int driver_entry(const char* name, void** function, int* status) {
  *function = entry_named(name);
  if (*function == nullptr)
    *function = reinterpret_cast<void*>(+[] { return int{CUDA_ERROR_NOT_SUPPORTED}; });
  if (status != nullptr) *status = 0;
  return 0;
}

const char* error_text(int error) {
  static thread_local std::string text;
  text = "error " + std::to_string(error) + " of a hollow GPU";
  return text.c_str();
}

template <typename Value>
int give(Value* out, Value value) {
  *out = value;
  return 0;
}

}  // namespace

const GpuModel& gpu_model() {
  static const GpuModel& kModel = *new GpuModel(chosen_model());  // It must outlive main().
  return kModel;
}

bool has_contended_clock() {
  static const bool kIsSet = std::getenv("HOLLOW_CLOCK") != nullptr;
  return kIsSet;
}

int gpu_count() { return setting("HOLLOW_GPUS", 2); }

int setting(const char* name, int otherwise) {
  const char* const value = std::getenv(name);
  return value != nullptr ? std::atoi(value) : otherwise;
}

void reject(const char* variable, const char* expected) {
  const char* const value = std::getenv(variable);
  std::fprintf(stderr, "mergewise: %s is '%s', expected %s\n", variable,
               value != nullptr ? value : "", expected);
  std::_Exit(2);
}

int current_gpu() { return thread_gpu(); }

void record(const std::string& line) {
  if (const char* const directory = std::getenv("HOLLOW_CALLS"))
    std::ofstream(directory + ("/calls." + std::to_string(current_gpu())), std::ios::app)
        << line + "\n";
}

Entries device_entries() {
  const auto get_attribute = [](int* value, int kind) { return attribute(value, kind); };
  const auto get_gpu = [](int* gpu) { return give(gpu, current_gpu()); };
  const auto get_version = [](int* version) { return give(version, kCudaVersion); };
  const auto get_properties = [](cudaDeviceProp* out, int gpu) { return properties(out, gpu); };
  const auto get_text = [](int error) { return error_text(error); };
  return {
      {"cudaGetDeviceCount", [](int* count) { return give(count, gpu_count()); }},
      {"cudaSetDevice", [](int gpu) { return give(&thread_gpu(), gpu); }},
      {"cudaGetDevice", get_gpu},
      {"cuCtxGetDevice", get_gpu},
      {"cuCtxGetCurrent", [](long* context) { return give(context, 1L + current_gpu()); }},
      {"cuDeviceGet", [](int* device, int gpu) { return give(device, gpu); }},
      {"cudaDriverGetVersion", get_version},
      {"cudaRuntimeGetVersion", get_version},
      {"cudaGetDeviceProperties", get_properties},
      {"cudaGetDeviceProperties_v2", get_properties},
      {"cudaDeviceGetAttribute", get_attribute},
      {"cuDeviceGetAttribute", get_attribute},
      {"cuDeviceGetUuid",
       [](CUuuid* id, int gpu) { return give(id, CUuuid{{static_cast<char>(1 + gpu)}}); }},
      {"cudaDeviceGetPCIBusId",
       [](char* id, int size, int gpu) {
         std::snprintf(id, static_cast<std::size_t>(size), "0000:%02x:00.0", kFirstBus + gpu);
         return 0;
       }},
      {"cudaDeviceCanAccessPeer", [](int* can) { return give(can, int{has_nvswitch()}); }},
      {"cudaDeviceGetStreamPriorityRange",
       [](int* least, int* greatest) { return give(least, 0) + give(greatest, -5); }},
      {"cudaGetErrorString", get_text},
      {"cudaGetErrorName", get_text},
      {"cuGetErrorString",
       [](int error, const char** text) { return give(text, error_text(error)); }},
      {"cudaGetDriverEntryPoint", [](const char* name, void** function, long,
                                     int* status) { return driver_entry(name, function, status); }},
      {"cudaGetDriverEntryPointByVersion",
       [](const char* name, void** function, int, long, int* status) {
         return driver_entry(name, function, status);
       }},
      {"cudaGetLastError", kSucceeds},
      {"cudaDeviceEnablePeerAccess", kSucceeds},
      {"cudaDeviceSetLimit", kSucceeds},
      {"cuCtxSetCurrent", kSucceeds}};
}

}  // namespace mergewise::hollow

// This library has NVML's file name, so NCCL finds these functions. A handle is a GPU's number plus
// one. NOLINTBEGIN(readability-identifier-naming): NVIDIA's names
extern "C" {
using namespace mergewise::hollow;
constexpr int kNvmlNotSupported = 3;

int nvmlInit() { return 0; }
int nvmlInit_v2() { return 0; }
int nvmlShutdown() { return 0; }
const char* nvmlErrorString() { return "not supported"; }
int nvmlDeviceGetCount_v2(int* count) { return give(count, gpu_count()); }
int nvmlDeviceGetHandleByIndex(int gpu, long* handle) { return give(handle, 1L + gpu); }
int nvmlDeviceGetHandleByPciBusId(const char* id, long* handle) {
  return give(handle, std::strtol(std::strchr(id, ':') + 1, nullptr, 16) - kFirstBus + 1);
}
int nvmlDeviceGetPciInfo() { return kNvmlNotSupported; }
int nvmlDeviceGetPciInfo_v3() { return kNvmlNotSupported; }
int nvmlDeviceGetIndex(long handle, int* gpu) { return give(gpu, static_cast<int>(handle - 1)); }
int nvmlDeviceGetCudaComputeCapability(long /*handle*/, int* major, int* minor) {
  return give(major, capability() / 10) + give(minor, capability() % 10);
}
int nvmlDeviceGetP2PStatus(long /*from*/, long /*to*/, int /*kind*/, int* status) {
  return give(status, int{!has_nvswitch()});
}
}
// NOLINTEND(readability-identifier-naming)
