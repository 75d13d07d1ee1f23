// SPDX-License-Identifier: Apache-2.0
// Implements Event with CUDA events, both inside and outside of graph captures.
#pragma once

#include "bench/device/cuda/cuda_clock.hpp"
#include "bench/device/cuda/handles.hpp"
#include "bench/device/device.hpp"

#include <cstdint>

namespace mergewise {

/// Identifies the graph capture that a stream is in. 0 means that it is not being captured.
using CaptureNumber = int;

class CudaEvent final : public Event {
 public:
  /// Creates the event on the current GPU. `clock` must outlive it.
  CudaEvent(EventUse use, const CudaClock& clock, GpuRank where);

  void synchronize() override;
  [[nodiscard]] Stamp stamp() const override;

  /// CudaStream calls these methods, with its GPU as the current one.
  void record(cudaStream_t stream, CaptureNumber capture);
  void enqueue_wait(cudaStream_t stream, CaptureNumber capture);
  /// Delays the stream until `delay` ns after the event. Does nothing if the event was never
  /// recorded.
  void enqueue_delay(cudaStream_t stream, std::uint64_t delay);

 private:
  [[nodiscard]] std::uint64_t* gpu_stamp() const {
    return static_cast<std::uint64_t*>(gpu_stamp_.get());
  }
  void record_outside(const EventHandle& event, cudaStream_t stream, CaptureNumber capture) const;

  const CudaClock& clock_;
  const GpuRank where_;
  const EventUse use_;
  EventHandle reached_;
  // Only kHold events use these two. gpu_stamp_ is device memory that receives the GPU's time of
  // the event. before_stamp_ is recorded just before that write and gives the host's time, so that
  // a held stream never appears to resume too early.
  GpuMemory gpu_stamp_;
  EventHandle before_stamp_;
  bool recorded_ = false;
  // An event that was recorded in a capture means nothing outside, so captures have their own.
  EventHandle captured_;
  CaptureNumber capture_ = 0;  // of the latest record
};

/// Throws std::logic_error unless the event was made by a CUDA device.
[[nodiscard]] CudaEvent& cuda_event(Event& event);

}  // namespace mergewise
