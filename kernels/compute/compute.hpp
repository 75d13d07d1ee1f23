// SPDX-License-Identifier: Apache-2.0
// Declares the interface that replays a model's forward and backward pass on the compute stream. An
// implementation either waits for each layer's profiled time (simulated compute) or runs its real
// GEMMs.
#pragma once

#include "bench/core/units.hpp"
#include "bench/device/device.hpp"

#include <cstddef>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

namespace mergewise {

/// How the convolution layers of a model run on a GPU.
struct ConvolutionCounts {
  int cudnn = 0;
  int gemm = 0;
  std::string reason{};         ///< why the first of the latter does not use cuDNN, as a clause
  bool are_graphs = false;      ///< Each pass of the former is a CUDA graph, and no call of cuDNN.
  std::string capture_error{};  ///< why they are not, although that was asked for
};

/// Enqueues forward and backward work on one compute stream, and must outlive that work. Enqueueing
/// allocates nothing. Only one host thread may enqueue at a time.
class Compute {
 public:
  virtual ~Compute() = default;
  [[nodiscard]] virtual std::string id() const = 0;  ///< "timed", "gemm"
  /// Returns zeros unless a GPU runs real GEMMs.
  [[nodiscard]] virtual ConvolutionCounts convolutions() const { return {}; }
  /// Call this at the start of each iteration and after enqueueing a wait, so that its time
  /// does not count as compute time.
  virtual void resume(Stream& stream) = 0;
  /// Call this instead after other work that never waits, such as packing. Simulated compute can
  /// then make up for a sleep that ended late before that work, as it does between two layers.
  virtual void resume_after_work(Stream& stream) { resume(stream); }
  /// Returns the number of steps in the forward pass. Strategies can wait between steps.
  [[nodiscard]] virtual std::size_t forward_steps() const = 0;
  /// Enqueues the steps [begin, end) at once.
  virtual void forward(Stream& stream, std::size_t begin, std::size_t end) = 0;
  void forward(Stream& stream, std::size_t step) { forward(stream, step, step + 1); }
  /// Enqueues the backward work after which this tensor's gradient is ready. Tensors are numbered
  /// in the order in which they become ready. A tensor without work enqueues nothing.
  virtual void backward(Stream& stream, std::size_t tensor) = 0;
  /// Enqueues other simulated work, which counts like a layer of this duration. Real compute throws
  /// std::logic_error.
  virtual void hold(Stream& /*stream*/, Nanoseconds /*duration*/) {
    throw std::logic_error("real compute was asked to simulate work");
  }
};

/// Creates simulated compute, which blocks a CPU stream for the given times without using the CPU.
/// `forward_ns` is indexed by step and `backward_ns` by tensor. A time of zero enqueues nothing.
/// It sleeps until absolute deadlines, so sleep errors do not add up. Work that starts late behind
/// other work keeps its deadline, until resume() restarts the clock. Using it before the first
/// resume() throws std::logic_error.
[[nodiscard]] std::unique_ptr<Compute> make_timed_compute(std::vector<Nanoseconds> forward_ns,
                                                          std::vector<Nanoseconds> backward_ns);

}  // namespace mergewise
