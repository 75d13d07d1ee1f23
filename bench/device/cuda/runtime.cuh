// SPDX-License-Identifier: Apache-2.0
// Provides the macros and the device functions that all kernels share. Kernels include the CUDA
// runtime only through this file. If the build defines MERGEWISE_SIMT_HEADER, that header replaces
// the runtime, and the kernels are compiled for the CPU and executed there.
#pragma once

#if defined(__CUDACC__)
#include <cuda_runtime.h>
#elif defined(MERGEWISE_SIMT_HEADER)
#include MERGEWISE_SIMT_HEADER
#else
#error "a .cuh file needs nvcc, or MERGEWISE_SIMT_HEADER: link the target that defines it"
#endif

#include <cstdint>
#include <cstring>

/// MERGEWISE_UNROLL precedes a loop whose iterations may be in flight together. It unrolls by 8, or
/// entirely if the loop is shorter.
/// MERGEWISE_UNROLL_ALL precedes a loop over an array that must stay in registers. The loop needs
/// an index, because nvcc may ignore the pragma before a range-based loop.
/// MERGEWISE_LAUNCH_BOUNDS precedes the name of a kernel whose blocks may have kMaxBlockThreads
/// threads. Such a kernel cannot be launched unless the compiler limits its registers. The
/// second bound asks for one block per multiprocessor, or the compiler may spill to fit two.
/// MERGEWISE_BLOCKS_AT_ONCE stands there instead to limit the registers so that this many blocks of
/// this size fit into a multiprocessor. They may have 1024 threads together.
#if defined(__CUDACC__)
#define MERGEWISE_UNROLL _Pragma("unroll 8")
#define MERGEWISE_UNROLL_ALL _Pragma("unroll")
#define MERGEWISE_NO_UNROLL _Pragma("unroll 1")
#define MERGEWISE_LAUNCH_BOUNDS __launch_bounds__(kMaxBlockThreads, 1)
#define MERGEWISE_BLOCKS_AT_ONCE(threads, blocks) __launch_bounds__(threads, blocks)
#else
#define MERGEWISE_UNROLL
#define MERGEWISE_UNROLL_ALL
#define MERGEWISE_NO_UNROLL
#define MERGEWISE_LAUNCH_BOUNDS
#define MERGEWISE_BLOCKS_AT_ONCE(threads, blocks)
#endif

namespace mergewise {

constexpr unsigned kWarp = 32;  // lanes per warp
constexpr unsigned kFullWarp = 0xFFFFFFFFU;
constexpr unsigned kMaxBlockThreads = 1024;  // CUDA's limit

/// The block's dynamic shared memory (LaunchShape::shared_bytes), aligned to at least 16 bytes.
template <typename T>
__device__ __forceinline__ T* dynamic_shared() {
#if defined(__CUDACC__)
  extern __shared__ __align__(16) unsigned char mergewise_dynamic_shared[];
  return reinterpret_cast<T*>(mergewise_dynamic_shared);
#else
  return reinterpret_cast<T*>(simt::Executor::instance().shared_memory());
#endif
}

/// These return a thread's index in the grid and the grid's size. Grid and blocks are
/// one-dimensional.
__device__ __forceinline__ std::uint64_t grid_thread() {
  return std::uint64_t{blockIdx.x} * blockDim.x + threadIdx.x;
}
__device__ __forceinline__ std::uint64_t grid_threads() {
  return std::uint64_t{gridDim.x} * blockDim.x;
}
__device__ __forceinline__ unsigned lane_of_warp() { return threadIdx.x % kWarp; }

/// Waits until the stream's previous kernel has ended, and then lets the next one start. After
/// launch_overlapping(), every thread must call this before it writes global memory, or reads what
/// the previous kernel writes. With this order, at most two kernels are unfinished at a time.
__device__ __forceinline__ void follow_previous_kernel() {
#if !defined(__CUDACC__) || __CUDA_ARCH__ >= 900
  cudaGridDependencySynchronize();
  cudaTriggerProgrammaticLaunchCompletion();
#endif
}

/// Loads a T in one access, whatever type the memory has. The address must be aligned for T.
template <typename T>
__device__ __forceinline__ T aligned_load(const void* from) {
#if defined(__CUDACC__)
  return *static_cast<const T*>(from);
#else
  T value;
  std::memcpy(&value, __builtin_assume_aligned(from, alignof(T)), sizeof value);
  return value;
#endif
}
template <typename T>
__device__ __forceinline__ void aligned_store(void* to, const T& value) {
#if defined(__CUDACC__)
  *static_cast<T*>(to) = value;
#else
  std::memcpy(__builtin_assume_aligned(to, alignof(T)), &value, sizeof value);
#endif
}

/// Stores four floats to global memory that is aligned to 16 bytes. It uses an intrinsic, because
/// nvcc would merge a plain store with the scalar stores of another branch.
__device__ __forceinline__ void store_four(float* to, float a, float b, float c, float d) {
#if defined(__CUDACC__)
  __stwb(reinterpret_cast<float4*>(to), make_float4(a, b, c, d));
#else
  const float four[] = {a, b, c, d};
  std::memcpy(__builtin_assume_aligned(to, sizeof four), four, sizeof four);
#endif
}

/// Wraps atomicAdd(), which CUDA has only for unsigned long long. Returns the old value.
__device__ __forceinline__ std::uint64_t add_atomically(std::uint64_t* target,
                                                        std::uint64_t value) {
#if defined(__CUDACC__)
  return atomicAdd(reinterpret_cast<unsigned long long*>(target), value);
#else
  return simt::atomic_update(target, [value](std::uint64_t old) { return old + value; });
#endif
}

}  // namespace mergewise
