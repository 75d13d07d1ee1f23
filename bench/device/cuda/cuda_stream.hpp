// SPDX-License-Identifier: Apache-2.0
// Implements Stream with a CUDA stream, and remembers the stream's first failure.
#pragma once

#include "bench/device/cuda/cuda_event.hpp"
#include "bench/device/cuda/handles.hpp"
#include "bench/device/device.hpp"

#include <memory>

namespace mergewise {

class CudaStream final : public Stream {
 public:
  /// Creates the stream on the current GPU.
  CudaStream(int priority, GpuRank where);
  /// Waits for its work.
  ~CudaStream() override;
  CudaStream(const CudaStream&) = delete;
  CudaStream& operator=(const CudaStream&) = delete;

  void record(Event& event) override;
  void wait(Event& event) override;
  void synchronize() override;

  void hold(CudaEvent& since, Nanoseconds delay);
  void copy(const std::byte* from, std::byte* to, Bytes size);

  [[nodiscard]] cudaStream_t handle() const { return stream_.get(); }
  [[nodiscard]] const std::shared_ptr<StreamFailure>& failure() const { return failure_; }
  /// Until it is set to 0 again, the work goes into a graph.
  void set_capture(CaptureNumber capture) { capture_ = capture; }
  [[nodiscard]] bool is_captured() const { return capture_ != 0; }

 private:
  template <typename Enqueue>
  void enqueue(Enqueue enqueue);

  const GpuRank where_;
  StreamHandle stream_;
  CaptureNumber capture_ = 0;
  const std::shared_ptr<StreamFailure> failure_ = std::make_shared<StreamFailure>();
};

/// Throws std::logic_error unless the stream was made by a CUDA device.
[[nodiscard]] CudaStream& cuda_stream(Stream& stream);

}  // namespace mergewise
