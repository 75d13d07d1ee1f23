// SPDX-License-Identifier: Apache-2.0
// Adds timeouts to an NCCL communicator. NCCL itself waits forever for a peer that has died.
#pragma once

#include "bench/core/units.hpp"
#include "bench/device/cuda/handles.hpp"
#include "bench/runtime/collective/nccl/nccl_communicator.hpp"

#include <nccl.h>

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace mergewise {

/// Describes an NCCL call for error messages, as in "all-reduce of 100 fp32".
struct NcclTask {
  const char* name;
  std::size_t count;
  const char* unit;
};

/// Owns the communicator and a watchdog thread. The thread polls NCCL for errors, and applies the
/// timeout to each call and to the work that it enqueued. After a failure it aborts the
/// communicator, and no further NCCL call is made. Only one thread may call the public methods.
///
/// The communicator is blocking, because a non-blocking one starts a thread for each launch, which
/// would distort the measurement (NCCL 2.28).
class NcclWatchdog {
 public:
  using Call = std::function<ncclResult_t(ncclComm_t comm, cudaStream_t stream)>;

  NcclWatchdog(const CudaDevice& device, int rank, int ranks, NcclOptions options);
  ~NcclWatchdog();
  NcclWatchdog(const NcclWatchdog&) = delete;
  NcclWatchdog& operator=(const NcclWatchdog&) = delete;

  /// Connects to the other ranks. Call it before any other method. Throws BackendError.
  void connect(const ncclUniqueId& id);
  /// Makes an NCCL call under the timeout. Throws BackendError if it or an earlier call failed.
  void call(const NcclTask& task, const std::function<ncclResult_t(ncclComm_t comm)>& call);
  /// Makes an NCCL call that enqueues work. An error does not throw, but fails the stream as soon
  /// as it is detected. Work that is captured into a graph has no timeout.
  void enqueue(const NcclTask& task, Stream& stream, const Call& call);

  /// Creates the events for this many calls of enqueue(). Throws BackendError.
  void reserve(std::size_t calls);
  [[nodiscard]] GpuRank gpu_rank() const { return device_.gpu_rank(); }

 private:
  /// A call whose work has not yet been seen to end. pending_ holds them in call order.
  struct Pending {
    NcclTask task;
    EventHandle end;  ///< null during the call, as is `stream`
    std::shared_ptr<StreamFailure> stream;
  };

  [[nodiscard]] bool begin(const NcclTask& task);
  void end(ncclResult_t result, Stream* stream);
  void mark_end(Pending& pending, Stream& stream);
  void fail(const NcclTask& task, const std::string& reason);
  void watch();
  void drop_ended();
  void poll();
  [[nodiscard]] bool closes_in_time(ncclResult_t (*last)(ncclComm_t), ncclComm_t comm) const;
  [[nodiscard]] NcclTask connection() const {
    return {"connection", static_cast<std::size_t>(ranks_), "GPUs"};
  }

  const CudaDevice& device_;
  const int rank_;
  const int ranks_;
  const NcclOptions options_;

  std::mutex mutex_;  // guards what follows
  std::condition_variable changed_;
  ncclComm_t comm_ = nullptr;
  bool calling_ = false;  // An NCCL call is running, so the communicator must not be freed.
  bool closing_ = false;
  bool has_polled_ = false;
  std::string failure_;  // the first
  std::deque<Pending> pending_;
  Stamp since_ = 0;  // when the oldest pending call reached the front
  std::vector<EventHandle> idle_events_;

  std::thread watcher_;
};

}  // namespace mergewise
