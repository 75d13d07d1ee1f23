// SPDX-License-Identifier: Apache-2.0
// Provides GPU buffers that are registered with NCCL, so that peers and the network can access them
// without copies.
#pragma once

#include "bench/runtime/collective/nccl/nccl_compat.hpp"
#include "bench/runtime/collective/nccl/nccl_watchdog.hpp"

#include <memory>
#include <optional>
#include <string>

namespace mergewise {

enum class Registration {
  kNone,
  kWindow,  ///< ncclCommWindowRegister(), for GPUs that can map each other's memory
  kLocal    ///< ncclCommRegister(), which also serves between hosts
};

/// Memory that NCCL on other ranks can access directly. The communicator must outlive it.
class RegisteredBuffer : public Buffer {
 public:
  /// All ranks make one of the same size. A window is tried first, if it has flags. Throws
  /// BackendError.
  RegisteredBuffer(NcclWatchdog& watched, Bytes size, std::optional<int> window_flags);
  ~RegisteredBuffer() override;
  RegisteredBuffer(const RegisteredBuffer&) = delete;
  RegisteredBuffer& operator=(const RegisteredBuffer&) = delete;

  [[nodiscard]] std::byte* data() override { return memory_.get(); }
  [[nodiscard]] Bytes size() const override { return size_; }
  /// Returns which registration took effect. NCCL reports no error when it cannot use one.
  [[nodiscard]] Registration registration() const { return registration_; }
  [[nodiscard]] std::string why_no_window() const;

 private:
  struct Free {
    void operator()(std::byte* memory) const { (void)ncclMemFree(memory); }
  };
  [[nodiscard]] bool has_window() const;

  NcclWatchdog& comm_;
  const Bytes size_;
  std::unique_ptr<std::byte, Free> memory_;
  ncclWindow_t window_ = nullptr;
  void* handle_ = nullptr;
  Registration registration_ = Registration::kNone;
  std::string rejection_;
};

}  // namespace mergewise
