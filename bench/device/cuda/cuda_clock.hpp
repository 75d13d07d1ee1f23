// SPDX-License-Identifier: Apache-2.0
// Converts the times of CUDA events to the host clock of now(). CUDA reports only the time between
// two events, as a float of milliseconds. The clock therefore keeps an anchor event whose host time
// is known. The anchor must be recent, or precision is lost.
#pragma once

#include "bench/core/units.hpp"
#include "bench/device/cuda/cuda_device.hpp"
#include "bench/device/cuda/handles.hpp"

#include <mutex>

namespace mergewise {

/// All methods are thread-safe.
class CudaClock {
 public:
  /// Records the first anchor on `stream`, which must outlive the clock.
  CudaClock(cudaStream_t stream, GpuRank where);
  /// Records a new anchor. The GPU should be idle.
  void anchor();
  /// Returns the host time of a completed event that has timing enabled.
  [[nodiscard]] Stamp stamp(cudaEvent_t event) const;

 private:
  cudaStream_t stream_;
  GpuRank where_;
  mutable std::mutex mutex_;
  EventHandle anchor_;
  EventHandle trial_;
  Stamp anchored_ = 0;
};

}  // namespace mergewise
