// SPDX-License-Identifier: Apache-2.0
// Keeps a compute stream busy with real GEMMs, so that a collective can be timed while it overlaps
// with compute.
#pragma once

#include "bench/device/device.hpp"
#include "kernels/compute/compute.hpp"

#include <array>
#include <atomic>
#include <cstddef>
#include <exception>
#include <memory>
#include <thread>

namespace mergewise {

/// Repeats forward and backward passes in the background. The class is not thread-safe.
class ComputeLoad {
 public:
  /// `work` must be built from background_load() for this device, and must outlive this object.
  ComputeLoad(Device& device, Compute& work);
  ~ComputeLoad();  ///< Stops the load.
  ComputeLoad(const ComputeLoad&) = delete;
  ComputeLoad& operator=(const ComputeLoad&) = delete;

  /// Keeps a compute stream busy until stop(). Returns when the first pass has started. A second
  /// call does nothing.
  void start();
  /// Waits until the stream is idle. Rethrows any error from the stream or from enqueueing a pass.
  void stop();

 private:
  void enqueue_pass(std::size_t turn);
  void feed();

  Compute& work_;
  // The events must outlive the stream, whose destructor runs the queued work that records them.
  std::unique_ptr<Event> begin_;
  std::array<std::unique_ptr<Event>, 2> ends_;
  std::unique_ptr<Stream> stream_;
  std::atomic<bool> running_{false};
  std::exception_ptr failure_;  // the feeder's error; read only after joining it
  std::thread feeder_;
};

}  // namespace mergewise
