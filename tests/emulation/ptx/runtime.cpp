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

std::string chosen_ptx(const Binary& binary) {
  const std::string wanted = setting("PTX_TARGET");
  for (const auto& [target, text] : ptx_of(binary.wrapper)) {
    if (wanted.empty() || wanted == std::to_string(target)) return text;
  }
  throw Fault(
      fmt::format("the program lacks this PTX: add {}-virtual to MERGEWISE_CUDA_ARCHITECTURES",
                  wanted.empty() ? "80" : wanted));
}

const Kernel& kernel_of(Function& function) {
  const std::lock_guard lock(registry().decoding);
  if (!function.binary->code) function.binary->code.emplace(chosen_ptx(*function.binary));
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
};
thread_local std::vector<Configuration> configurations;
thread_local Counts thread_counts;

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
  const auto work = [&kernel, launch, gpu = fake_cuda::current_gpu()]() mutable -> std::string {
    launch.regions = memory_of(gpu);  // A graph runs later, when some of it may have been freed.
    try {
      run(kernel, launch, thread_counts);
      return "";
    } catch (const Fault& fault) {
      return fault.what();
    }
  };
  fake_cuda::enqueue_kernel(kernel.name, shape.grid, shape.block,
                            kernel.shared_bytes + shape.shared_bytes, shape.stream, work);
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
  if (fake_cuda::state().has_virtual_clock) {
    const std::string& name = static_cast<Function*>(function)->name;
    fake_cuda::enqueue_kernel(name, grid, block, shared_bytes, stream, {},
                              timed_job(name, grid, block, arguments));
    return cudaPeekAtLastError();
  }
  try {
    enqueue_launch(kernel_of(*static_cast<Function*>(function)),
                   {grid, block, shared_bytes, stream}, arguments);
    return cudaPeekAtLastError();
  } catch (const Fault& fault) {
    fake_cuda::launch_fault() = fault.what();
    return fake_cuda::result(cudaErrorLaunchFailure);
  }
}

// What nvcc 12 compiles launches a kernel by its stub.
cudaError_t cudaLaunchKernel(const void* func, dim3 grid, dim3 block, void** args,
                             std::size_t shared, cudaStream_t stream) {
  return __cudaLaunchKernel(&registry().functions.at(func), grid, block, args, shared, stream);
}

}  // extern "C"
// NOLINTEND(readability-identifier-naming)

}  // namespace mergewise::ptx
