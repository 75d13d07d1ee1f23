// SPDX-License-Identifier: Apache-2.0
// Implements Device for a GPU with the CUDA runtime. A program that links it still starts on a
// machine without a driver. list_gpus() then returns no GPU and gives the reason.
#pragma once

#include "bench/device/device.hpp"

#include <memory>
#include <mutex>
#include <string>
#include <vector>

struct CUstream_st;  // a cudaStream_t points to it

namespace mergewise {

struct Gpu {
  int number = 0;  ///< CUDA's index among the GPUs that this process sees
  std::string name;
  std::string uuid;  ///< "GPU-..." as nvidia-smi prints it; the same in every process
  Bytes memory = 0;
  int multiprocessors = 0;
  std::string too_old{};  ///< why the kernels cannot run on it; empty where they can
  int capability = 0;     ///< the compute capability: 75 stands for 7.5
  Bytes l2_cache = 0;

  /// Returns whether this is one of the emulated GPUs that the tests use.
  [[nodiscard]] bool emulated() const { return name == "Fake GPU"; }
  /// Returns whether this is an emulated GPU on a virtual clock.
  [[nodiscard]] bool has_virtual_clock() const { return name.starts_with("Virtual-clock "); }
};

struct GpuList {
  std::vector<Gpu> gpus;
  std::string reason;  ///< why there is none; empty where there is one
};
/// Lists the visible GPUs. If CUDA cannot be queried, it returns an empty list with the reason and
/// does not throw BackendError.
[[nodiscard]] GpuList list_gpus();

/// A GPU and the rank that uses it, for error messages.
struct GpuRank {
  int gpu = 0;
  int rank = 0;
};

struct CudaDeviceOptions {
  int rank = 0;
  /// The rank among those of this machine. It uses GPU `local_rank` modulo the number of GPUs.
  int local_rank = 0;
  /// Whether these streams have the highest priority instead of the default one.
  bool high_priority_compute = false;
  bool high_priority_communication = true;
};

/// A Device with the additions that NCCL and cuBLAS need. A failed call throws BackendError with
/// the call, the GPU and the rank. A stream on which a call failed throws that error from every
/// later synchronize().
class CudaDevice : public Device {
 public:
  [[nodiscard]] virtual const Gpu& gpu() const = 0;
  [[nodiscard]] virtual GpuRank gpu_rank() const = 0;
  /// Makes this GPU the calling thread's current device. Call it before using CUDA directly for
  /// memory, library handles or kernels. The thread that created the device need not call it.
  virtual void make_current() const = 0;
  /// Returns how much of the GPU's memory all processes hold together.
  [[nodiscard]] virtual Bytes used_memory() const = 0;
  /// Allocates zeroed pinned host memory for asynchronous copies. The host may access it while no
  /// stream works on it. Free it only after the streams that use it are idle.
  [[nodiscard]] virtual std::unique_ptr<Buffer> allocate_pinned(Bytes size) = 0;
};

/// Makes the GPU the calling thread's current one. Throws UnsupportedError with the reason where
/// there is none.
[[nodiscard]] std::unique_ptr<CudaDevice> make_cuda_device(const CudaDeviceOptions& options = {});

/// These casts throw std::logic_error unless the argument is a CUDA device or one of its streams.
[[nodiscard]] CudaDevice& as_cuda(Device& device);
[[nodiscard]] CUstream_st* as_cuda(Stream& stream);

/// Holds a stream's first failure, which the stream throws when it is synchronized. Libraries
/// report asynchronous errors here. Any thread may do so, even after the stream is destroyed.
class StreamFailure {
 public:
  void set(const std::string& message);  ///< keeps an earlier failure
  void check() const;                    ///< throws BackendError after a failure

 private:
  mutable std::mutex mutex_;
  std::string message_;
};
[[nodiscard]] std::shared_ptr<StreamFailure> failure_of(Stream& stream);

/// Returns the driver version, such as "580.65.06 for CUDA 13.0", without the parts that are
/// unknown.
[[nodiscard]] std::string gpu_driver();

}  // namespace mergewise
