// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/launch.cuh"
#include "bench/device/cuda/timer.cuh"
#include "bench/runtime/collective/cuda_link/occupy.hpp"

namespace mergewise {
namespace {

// A block of NCCL's kernel has up to 640 threads of 96 registers. That is nearly all registers of
// an SM, so no block of a GEMM fits next to it.
constexpr unsigned kThreads = 640;
// The words that a thread reads before it writes them. A tile's words and addresses fill those
// registers.
constexpr unsigned kTileWords = 16;
constexpr unsigned kInFlight = 8;

#if defined(__CUDACC__)
#define MERGEWISE_WHOLE_SM __launch_bounds__(kThreads, 1)
#else
#define MERGEWISE_WHOLE_SM
#endif

// The barrier keeps the compiler from writing early to save registers.
__device__ void rewrite_tile(std::uint64_t* words, std::uint64_t step, std::uint64_t zero) {
  std::uint64_t read[kTileWords];
  MERGEWISE_UNROLL_ALL
  for (std::size_t i = 0; i < kTileWords; ++i) read[i] = words[i * step];
  __syncthreads();
  MERGEWISE_UNROLL_ALL
  for (std::size_t i = 0; i < kTileWords; ++i) words[i * step] = read[i] ^ zero;
}

// `zero` is 0, which the compiler must not know: it would leave the writes out.
__device__ void rewrite(std::uint64_t* words, std::uint64_t count, std::uint64_t zero) {
  const std::uint64_t step = grid_threads();
  std::uint64_t done = 0;
  for (; done + kTileWords * step <= count; done += kTileWords * step) {
    rewrite_tile(words + done + grid_thread(), step, zero);
  }
  for (std::uint64_t begin = done + grid_thread(); begin < count; begin += kInFlight * step) {
    std::uint64_t read[kInFlight];
    MERGEWISE_UNROLL
    for (unsigned i = 0; i < kInFlight; ++i) {
      if (begin + i * step < count) read[i] = words[begin + i * step];
    }
    MERGEWISE_UNROLL
    for (unsigned i = 0; i < kInFlight; ++i) {
      if (begin + i * step < count) words[begin + i * step] = read[i] ^ zero;
    }
  }
}

// Nsight Systems counts a kernel as communication only if its name starts with "nccl". NCCL's own
// have "Kernel" with a capital in their names, by which `mergewise diagnose` knows them.
__global__ void MERGEWISE_WHOLE_SM nccl_mergewise_occupy_kernel(
    std::uint64_t* words, std::uint64_t count, std::uint64_t moved, std::uint64_t duration,
    OccupationCounts* counts, std::uint64_t zero, const std::uint64_t* since) {
  const std::uint64_t end = (since != nullptr ? *since : global_timer()) + duration;
  for (; count > 0 && moved > count; moved -= count) rewrite(words, count, zero);
  rewrite(words, moved < count ? moved : count, zero);
  __syncthreads();
  if (grid_thread() == 0) {
    ++counts->ended;
    if (const std::uint64_t done = global_timer(); done > end) {
      ++counts->overran;
      counts->overrun_ns += done - end;
    }
  }
  if (threadIdx.x == 0) wait_until(end);
  // A warp that exits would free its registers.
  __syncthreads();
}

}  // namespace

std::size_t reserve_shared_memory(int capability) {
  // NCCL's kernel has about 89 KB from the A100 on, and about 48 KB on older GPUs.
  const int bytes = capability >= 80 ? 89'000 : 48 << 10;
  const cudaError_t error =
      cudaFuncSetAttribute(reinterpret_cast<const void*>(&nccl_mergewise_occupy_kernel),
                           cudaFuncAttributeMaxDynamicSharedMemorySize, bytes);
  if (error == cudaSuccess) return static_cast<std::size_t>(bytes);
  static_cast<void>(cudaGetLastError());
  throw BackendError(
      std::string("cudaFuncSetAttribute failed for the kernel of the emulated link: ") +
      cudaGetErrorString(error) + loading_advice(error));
}

void occupy(const Occupation& occupation, unsigned blocks, cudaStream_t stream) {
  // The whole words in between.
  constexpr std::uintptr_t kWord = sizeof(std::uint64_t);
  const auto begin = reinterpret_cast<std::uintptr_t>(occupation.data);
  const std::uintptr_t first = (begin + kWord - 1) / kWord;
  const std::uintptr_t last = (begin + occupation.size) / kWord;
  auto* const words = reinterpret_cast<std::uint64_t*>(first * kWord);
  launch(Kernel{"occupy", &nccl_mergewise_occupy_kernel},
         {blocks, kThreads, occupation.shared_bytes}, stream, words,
         last > first ? last - first : 0, occupation.moved / kWord, occupation.duration,
         occupation.counts, 0, occupation.since);
}

}  // namespace mergewise
