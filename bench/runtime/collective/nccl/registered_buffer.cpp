// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/nccl/registered_buffer.hpp"

#include "bench/core/error.hpp"

#include <fmt/format.h>

#include <cstdlib>
#include <cstring>

namespace mergewise {

RegisteredBuffer::RegisteredBuffer(NcclWatchdog& watched, Bytes size,
                                   std::optional<int> window_flags)
    : comm_(watched), size_(size) {
  const NcclTask task{"registration", static_cast<std::size_t>(size), "bytes"};
  comm_.call(task, [this, window_flags](ncclComm_t comm) {
    void* memory = nullptr;
    const auto bytes = static_cast<std::size_t>(size_);
    if (const ncclResult_t result = ncclMemAlloc(&memory, bytes); result != ncclSuccess) {
      return result;
    }
    memory_.reset(static_cast<std::byte*>(memory));
    const bool zeroed =
        cudaMemset(memory, 0, bytes) == cudaSuccess && cudaDeviceSynchronize() == cudaSuccess;
    if (!zeroed) return ncclUnhandledCudaError;
    if (!window_flags) {
      rejection_ = "windows need NCCL 2.28";
      return ncclSuccess;
    }
    const ncclResult_t result =
        ncclCommWindowRegister(comm, memory, bytes, &window_, *window_flags);
    if (result != ncclInvalidArgument) return result;
    // The one error that leaves a communicator usable. Its text is the last warning of NCCL's log.
    window_ = nullptr;
    rejection_ = fmt::format("NCCL rejected the buffer: {}", ncclGetLastError(comm));
    return ncclSuccess;
  });
  if (has_window()) {
    registration_ = Registration::kWindow;
    return;
  }
  // NCCL 2.28 has done this in place of the window. It counts references, so twice does no harm.
  comm_.call(task, [this](ncclComm_t comm) {
    return ncclCommRegister(comm, memory_.get(), static_cast<std::size_t>(size_), &handle_);
  });
  if (handle_ != nullptr) registration_ = Registration::kLocal;
}

RegisteredBuffer::~RegisteredBuffer() {
  const NcclTask task{"deregistration", static_cast<std::size_t>(size_), "bytes"};
  try {
    if (handle_ != nullptr)
      comm_.call(task, [this](ncclComm_t comm) { return ncclCommDeregister(comm, handle_); });
    if (window_ != nullptr)
      comm_.call(task, [this](ncclComm_t comm) { return ncclCommWindowDeregister(comm, window_); });
  } catch (const BackendError&) {
    // The streams report the failure. Only the memory remains to be freed here.
  }
}

// A window lies on the GPU. Where there can be none, NCCL 2.28 returns a handle in the host's heap
// instead, and later versions null.
bool RegisteredBuffer::has_window() const {
  if (window_ == nullptr) return false;
  cudaPointerAttributes place{};
  check_call(cudaPointerGetAttributes(&place, window_), "cudaPointerGetAttributes",
             comm_.gpu_rank());
  return place.type != cudaMemoryTypeUnregistered;
}

std::string RegisteredBuffer::why_no_window() const {
  if (!rejection_.empty()) return rejection_;
  for (const char* variable : {"NCCL_WIN_ENABLE", "NCCL_CUMEM_ENABLE"}) {
    const char* const value = std::getenv(variable);
    if (value != nullptr && std::strcmp(value, "0") == 0) return fmt::format("{} is 0", variable);
  }
  return "NCCL gave no window, as when GPUs cannot map each other's memory (see NCCL_DEBUG=INFO)";
}

}  // namespace mergewise
