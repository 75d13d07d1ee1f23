// SPDX-License-Identifier: Apache-2.0
#include "tests/unit/device/allocation_counter.hpp"

#include <atomic>
#include <cstddef>
#include <cstdlib>
#include <new>

namespace {

// Of the whole program: replaced operators have nothing else to keep a count in.
std::atomic<std::int64_t> allocations = 0;

}  // namespace

// The operator new of clang's thread sanitizer cannot be replaced.
#if defined(__SANITIZE_THREAD__) && defined(__clang__)
// NOLINTNEXTLINE(readability-identifier-naming): the sanitizer calls it by this name.
extern "C" void __sanitizer_malloc_hook(const volatile void* /*memory*/, std::size_t /*size*/) {
  allocations.fetch_add(1, std::memory_order_relaxed);
}
#else
namespace {

void* counted(std::size_t size) noexcept {
  allocations.fetch_add(1, std::memory_order_relaxed);
  return std::malloc(size);
}

void* counted_or_throw(std::size_t size) {
  if (void* memory = counted(size)) return memory;
  throw std::bad_alloc();
}

}  // namespace

void* operator new(std::size_t size) { return counted_or_throw(size); }
void* operator new[](std::size_t size) { return counted_or_throw(size); }
// std::stable_sort takes its memory from these: the sanitizer's own would not match the delete
// below.
void* operator new(std::size_t size, const std::nothrow_t&) noexcept { return counted(size); }
void* operator new[](std::size_t size, const std::nothrow_t&) noexcept { return counted(size); }
void operator delete(void* memory) noexcept { std::free(memory); }
void operator delete[](void* memory) noexcept { std::free(memory); }
void operator delete(void* memory, std::size_t) noexcept { std::free(memory); }
void operator delete[](void* memory, std::size_t) noexcept { std::free(memory); }
#endif

namespace mergewise {

std::int64_t allocation_count() { return allocations; }

}  // namespace mergewise
