// SPDX-License-Identifier: Apache-2.0
// Mocks the CUDA runtime's memory functions.
#include "tests/emulation/mocks/cuda/state.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <span>

using namespace mergewise::fake_cuda;

namespace {

constexpr std::size_t kAlignment = 256;
constexpr int kUnwritten =
    0xFF;  // NaN as float, -1 as integer: reading what was never written shows

// Null if there is none.
void* new_memory(Memory::Kind kind, std::size_t bytes) {
  void* memory = nullptr;
  if (kind == Memory::Kind::kPages) {
    memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE,
                  MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED) return nullptr;
  } else if (posix_memalign(&memory, kAlignment, bytes) != 0) {
    // The size is not rounded up, so that the address sanitizer detects an access just past the
    // end.
    return nullptr;
  }
  if (!state().has_virtual_clock) std::memset(memory, kUnwritten, bytes);
  return memory;
}

cudaError_t allocate(const char* call, void** pointer, std::size_t bytes, Memory::Kind kind) {
  State& all = state();
  const std::lock_guard lock(all.mutex);
  const cudaError_t error = note({.name = call, .bytes = static_cast<std::int64_t>(bytes)});
  if (error != cudaSuccess) return error;
  if (reject_in_capture() != cudaSuccess) return cudaErrorStreamCaptureUnsupported;
  *pointer = nullptr;
  if (bytes == 0) return cudaSuccess;
  const bool fits = bytes <= state().gpu_memory - all.used(current_gpu());
  void* const memory = fits ? new_memory(kind, bytes) : nullptr;
  if (memory == nullptr) return result(cudaErrorMemoryAllocation);
  all.memory.emplace(memory, Memory{kind, bytes, current_gpu()});
  if (all.tracks_writes && !all.has_virtual_clock && kind != Memory::Kind::kPinned)
    all.memory.at(memory).written.resize(bytes);
  const DeviceAccess protects_it_at_its_end;
  *pointer = memory;
  return cudaSuccess;
}

// Frees the memory even if a test makes this call fail, as CUDA does.
cudaError_t release(const char* call, void* pointer) {
  // CUDA waits for the GPU before it frees memory.
  if (pointer != nullptr) (void)finish_gpu();
  State& all = state();
  const std::lock_guard lock(all.mutex);
  const cudaError_t error = note({.name = call});
  if (pointer == nullptr) return error;
  const auto memory = all.memory.find(pointer);
  if (memory == all.memory.end()) return result(cudaErrorInvalidValue);
  if (memory->second.kind == Memory::Kind::kPages) {
    munmap(pointer, memory->second.bytes);
  } else {
    std::free(pointer);
  }
  all.memory.erase(memory);
  return error;
}

// Returns a mark for each of these bytes that tells whether it was written. Bytes in memory that is
// not tracked have none.
std::span<std::uint8_t> marks_of(const void* pointer, std::size_t bytes) {
  const std::lock_guard lock(state().mutex);
  const auto next = state().memory.upper_bound(const_cast<void*>(pointer));
  if (next == state().memory.begin()) return {};
  auto& [begin, piece] = *std::prev(next);
  const auto offset =
      reinterpret_cast<std::uintptr_t>(pointer) - reinterpret_cast<std::uintptr_t>(begin);
  if (offset >= piece.written.size()) return {};
  return {&piece.written[offset], std::min(bytes, piece.written.size() - offset)};
}

// Copying unwritten bytes is allowed, but the copies count as unwritten too.
void copy_marks(const void* to, const void* from, std::size_t bytes) {
  const auto source = marks_of(from, bytes);
  const auto target = marks_of(to, bytes);
  if (source.empty() || target.empty()) return mark_written(to, bytes);
  std::memmove(target.data(), source.data(), std::min(source.size(), target.size()));
}

// On the virtual clock, only small counters move, so that large buffers never get real pages.
cudaError_t enqueue_transfer(const char* call, std::size_t bytes, int passes, cudaStream_t stream,
                             const std::function<cudaError_t()>& work) {
  constexpr std::size_t kSmall = 1024;
  Job job{work, {.bytes = passes * static_cast<double>(bytes)}};
  if (bytes <= kSmall) {
    job.timed_work = [work](std::int64_t start) {
      (void)work();
      return start;
    };
  }
  return enqueue({.name = call, .bytes = static_cast<std::int64_t>(bytes)}, stream, job);
}

cudaError_t copy(const char* call, void* to, const void* from, std::size_t bytes,
                 cudaStream_t stream) {
  return enqueue_transfer(call, bytes, 2, stream, [=] {
    if (bytes == 0) return cudaSuccess;
    if (to == nullptr || from == nullptr) return cudaErrorInvalidValue;
    std::memmove(to, from, bytes);
    copy_marks(to, from, bytes);
    return cudaSuccess;
  });
}

cudaError_t fill(const char* call, void* pointer, int value, std::size_t bytes,
                 cudaStream_t stream) {
  return enqueue_transfer(call, bytes, 1, stream, [=] {
    if (bytes == 0) return cudaSuccess;
    if (pointer == nullptr) return cudaErrorInvalidValue;
    std::memset(pointer, value, bytes);
    mark_written(pointer, bytes);
    return cudaSuccess;
  });
}

}  // namespace

void mergewise::fake_cuda::mark_written(const void* pointer, std::size_t bytes) {
  const auto marks = marks_of(pointer, bytes);
  if (!marks.empty()) std::memset(marks.data(), 1, marks.size());
}

cudaError_t cudaMalloc(void** pointer, std::size_t bytes) {
  const bool pages = state().device_only || state().has_virtual_clock;
  return allocate("cudaMalloc", pointer, bytes, pages ? Memory::Kind::kPages : Memory::Kind::kHeap);
}
cudaError_t cudaFree(void* pointer) { return release("cudaFree", pointer); }

cudaError_t cudaHostAlloc(void** pointer, std::size_t bytes, unsigned /*flags*/) {
  return allocate("cudaHostAlloc", pointer, bytes, Memory::Kind::kPinned);
}
cudaError_t cudaMallocHost(void** pointer, std::size_t bytes) {
  return allocate("cudaMallocHost", pointer, bytes, Memory::Kind::kPinned);
}
cudaError_t cudaFreeHost(void* pointer) { return release("cudaFreeHost", pointer); }

// The mock recognizes only pointers to the start of an allocation.
cudaError_t cudaPointerGetAttributes(cudaPointerAttributes* attributes, const void* pointer) {
  const std::lock_guard lock(state().mutex);
  const bool known = state().memory.contains(const_cast<void*>(pointer));
  attributes->type = known ? cudaMemoryTypeDevice : cudaMemoryTypeUnregistered;
  return note({.name = "cudaPointerGetAttributes"});
}

cudaError_t cudaMemGetInfo(std::size_t* free, std::size_t* total) {
  const std::lock_guard lock(state().mutex);
  const cudaError_t error = note({.name = "cudaMemGetInfo"});
  if (error != cudaSuccess) return error;
  *total = state().gpu_memory;
  const std::size_t of_others = state().trouble == "busy_gpu" ? state().gpu_memory / 2 : 0;
  *free = state().gpu_memory - of_others - state().used(current_gpu());
  return cudaSuccess;
}

cudaError_t cudaMemcpy(void* to, const void* from, std::size_t bytes, cudaMemcpyKind /*kind*/) {
  return copy("cudaMemcpy", to, from, bytes, nullptr);
}
cudaError_t cudaMemcpyAsync(void* to, const void* from, std::size_t bytes, cudaMemcpyKind /*kind*/,
                            cudaStream_t stream) {
  return copy("cudaMemcpyAsync", to, from, bytes, stream);
}
cudaError_t cudaMemset(void* pointer, int value, std::size_t bytes) {
  return fill("cudaMemset", pointer, value, bytes, nullptr);
}
cudaError_t cudaMemsetAsync(void* pointer, int value, std::size_t bytes, cudaStream_t stream) {
  return fill("cudaMemsetAsync", pointer, value, bytes, stream);
}

bool mergewise::fake_cuda::is_allocated(const void* address) {
  const std::lock_guard lock(state().mutex);
  const auto next = state().memory.upper_bound(const_cast<void*>(address));
  if (next == state().memory.begin()) return false;
  const auto& [begin, piece] = *std::prev(next);
  return address < static_cast<const void*>(static_cast<const char*>(begin) + piece.bytes);
}
