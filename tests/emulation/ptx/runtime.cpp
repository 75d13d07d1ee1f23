// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/ptx/runtime.hpp"

#include "tests/emulation/mocks/cuda/state.hpp"
#include "tests/emulation/ptx/fat_binary.hpp"
#include "tests/emulation/ptx/kernel_times.hpp"
#include "tests/emulation/ptx/module.hpp"

#include <fmt/format.h>

#include <cstdlib>
#include <cstring>
#include <deque>
#include <mutex>
#include <optional>
#include <span>
#include <utility>

namespace mergewise::ptx {
namespace {

std::string setting(const char* variable) {
  const char* const value = std::getenv(variable);
  return value == nullptr ? "" : value;
}

struct Binary {
  const void* wrapper;
  std::optional<Module> code{};
};
struct Function {
  Binary* binary;
  std::string name;
  std::optional<Kernel> kernel{};
};
struct Registry {
  std::mutex decoding;  // all else happens before main()
  std::deque<Binary> binaries;
  std::map<const void*, Function> functions;  // by the host's stub
};
Registry& registry() {
  static Registry all;
  return all;
}

// Returns the target and its text.
std::pair<int, std::string> chosen_ptx(const Binary& binary) {
  const std::string wanted = setting("PTX_TARGET");
  for (const auto& [target, text] : ptx_of(binary.wrapper)) {
    if (wanted.empty() || wanted == std::to_string(target)) return {target, text};
  }
  throw Fault(
      fmt::format("the program lacks this PTX: add {}-virtual to MERGEWISE_CUDA_ARCHITECTURES",
                  wanted.empty() ? "80" : wanted));
}

const Kernel& kernel_of(Function& function) {
  const std::lock_guard lock(registry().decoding);
  if (!function.binary->code) function.binary->code.emplace(chosen_ptx(*function.binary).second);
  if (!function.kernel) function.kernel = function.binary->code->decode(function.name);
  return *function.kernel;
}

std::vector<Region> memory_of(int gpu) {
  const std::lock_guard lock(fake_cuda::state().mutex);
  std::vector<Region> regions;
  for (auto& [begin, piece] : fake_cuda::state().memory) {
    if (piece.gpu != gpu && piece.kind != fake_cuda::Memory::Kind::kPinned) continue;
    regions.push_back({static_cast<std::byte*>(begin), piece.bytes,
                       piece.written.empty() ? nullptr : piece.written.data()});
  }
  return regions;
}

struct Configuration {
  dim3 grid;
  dim3 block;
  std::size_t shared_bytes;
  cudaStream_t stream;
  bool overlaps = false;  // the stream's previous kernel
};
thread_local std::vector<Configuration> configurations;
thread_local Counts thread_counts;

// Replaces what the stream's latest kernel wrote, and returns what was there.
Extents exchange_written(cudaStream_t stream, Extents written) {
  static auto& latest = *new std::map<cudaStream_t, Extents>;  // Streams may outlive main().
  const std::lock_guard lock(fake_cuda::state().mutex);
  return std::exchange(latest[stream], std::move(written));
}

void enqueue_launch(const Kernel& kernel, const Configuration& shape, void** arguments) {
  Launch launch;
  launch.grid = {shape.grid.x, shape.grid.y, shape.grid.z};
  launch.block = {shape.block.x, shape.block.y, shape.block.z};
  launch.dynamic_shared_bytes = shape.shared_bytes;
  launch.reverse = setting("PTX_ORDER") == "reverse";
  // The blocks of a pass over memory overwrite each other's results, which nothing depends on.
  const bool races_on_purpose = kernel.name.contains("sweep_tiles");
  launch.find_races = setting("PTX_RACES") != "0" && !races_on_purpose;
  launch.parameters.resize(kernel.parameter_bytes);
  for (const Kernel::Parameter& parameter : kernel.parameters) {
    std::memcpy(launch.parameters.data() + parameter.offset, *arguments++, parameter.bytes);
  }
  const auto work = [&kernel, launch, shape,
                     gpu = fake_cuda::current_gpu()]() mutable -> std::string {
    launch.regions = memory_of(gpu);  // A graph runs later, when some of it may have been freed.
    if (shape.overlaps) launch.overlapped = exchange_written(shape.stream, {});
    try {
      exchange_written(shape.stream, run(kernel, launch, thread_counts));
      return "";
    } catch (const Fault& fault) {
      return fault.what();
    }
  };
  fake_cuda::enqueue_kernel(kernel.name, shape.grid, shape.block,
                            kernel.shared_bytes + shape.shared_bytes, shape.stream, work);
}

cudaError_t launch_function(Function& function, const Configuration& shape, void** arguments) {
  if (fake_cuda::state().has_virtual_clock) {
    fake_cuda::enqueue_kernel(function.name, shape.grid, shape.block, shape.shared_bytes,
                              shape.stream, {},
                              timed_job(function.name, shape.grid, shape.block, arguments));
    return cudaPeekAtLastError();
  }
  try {
    enqueue_launch(kernel_of(function), shape, arguments);
    return cudaPeekAtLastError();
  } catch (const Fault& fault) {
    fake_cuda::launch_fault() = fault.what();
    return fake_cuda::result(cudaErrorLaunchFailure);
  }
}

}  // namespace

Counts take_counts() { return std::exchange(thread_counts, {}); }

std::size_t decode_all_kernels() {
  for (auto& [stub, function] : registry().functions) kernel_of(function);
  return registry().functions.size();
}

// NOLINTBEGIN(readability-identifier-naming): NVIDIA's names
extern "C" {

void** __cudaRegisterFatBinary(void* wrapper) {
  fake_cuda::state().tracks_writes = true;
  return reinterpret_cast<void**>(&registry().binaries.emplace_back(Binary{wrapper}));
}
void __cudaRegisterFatBinaryEnd(void** /*binary*/) {}
void __cudaUnregisterFatBinary(void** /*binary*/) {}
char __cudaInitModule(void** /*binary*/) { return 1; }

void __cudaRegisterFunction(void** binary, const char* stub, char*, const char* name, int, void*,
                            void*, void*, void*, int*) {
  registry().functions.emplace(stub, Function{reinterpret_cast<Binary*>(binary), name});
}

unsigned __cudaPushCallConfiguration(dim3 grid, dim3 block, std::size_t shared_bytes,
                                     cudaStream_t stream) {
  configurations.push_back({grid, block, shared_bytes, stream});
  return 0;
}
cudaError_t __cudaPopCallConfiguration(dim3* grid, dim3* block, std::size_t* shared_bytes,
                                       cudaStream_t* stream) {
  *grid = configurations.back().grid;
  *block = configurations.back().block;
  *shared_bytes = configurations.back().shared_bytes;
  *stream = configurations.back().stream;
  configurations.pop_back();
  return cudaSuccess;
}

cudaError_t __cudaGetKernel(void** function, const void* stub) {
  *function = &registry().functions.at(stub);
  return cudaSuccess;
}
cudaError_t __cudaLaunchKernel(void* function, dim3 grid, dim3 block, void** arguments,
                               std::size_t shared_bytes, cudaStream_t stream) {
  return launch_function(*static_cast<Function*>(function), {grid, block, shared_bytes, stream},
                         arguments);
}

// What nvcc 12 compiles launches a kernel by its stub.
cudaError_t cudaLaunchKernel(const void* func, dim3 grid, dim3 block, void** args,
                             std::size_t shared, cudaStream_t stream) {
  return __cudaLaunchKernel(&registry().functions.at(func), grid, block, args, shared, stream);
}

cudaError_t cudaLaunchKernelExC(const cudaLaunchConfig_t* config, const void* func, void** args) {
  Configuration shape{config->gridDim, config->blockDim, config->dynamicSmemBytes, config->stream};
  for (const cudaLaunchAttribute& attribute : std::span(config->attrs, config->numAttrs)) {
    if (attribute.id != cudaLaunchAttributeProgrammaticStreamSerialization) {
      return fake_cuda::result(cudaErrorNotSupported);
    }
    shape.overlaps = attribute.val.programmaticStreamSerializationAllowed != 0;
  }
  return launch_function(registry().functions.at(func), shape, args);
}

// Only the target of the PTX is known.
cudaError_t cudaFuncGetAttributes(cudaFuncAttributes* attr, const void* func) {
  try {
    *attr = {};
    attr->ptxVersion = chosen_ptx(*registry().functions.at(func).binary).first;
    return cudaSuccess;
  } catch (const Fault&) {
    return fake_cuda::result(cudaErrorNoKernelImageForDevice);
  }
}

}  // extern "C"
// NOLINTEND(readability-identifier-naming)

}  // namespace mergewise::ptx
