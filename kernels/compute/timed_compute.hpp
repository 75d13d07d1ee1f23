// SPDX-License-Identifier: Apache-2.0
// Implements the device-independent part of simulated compute (the mode `timed`). It turns the
// layers' times into absolute deadlines. A subclass only blocks its stream until a deadline.
#pragma once

#include "kernels/compute/compute.hpp"

#include <cstddef>
#include <string>
#include <vector>

namespace mergewise {

/// The constructor throws std::logic_error for a time that is negative or not finite.
class TimedCompute : public Compute {
 public:
  TimedCompute(std::vector<Nanoseconds> forward_ns, std::vector<Nanoseconds> backward_ns);
  [[nodiscard]] std::string id() const final { return "timed"; }
  void resume(Stream& stream) final;
  [[nodiscard]] std::size_t forward_steps() const final { return forward_ns_.size(); }
  using Compute::forward;
  void forward(Stream& stream, std::size_t begin, std::size_t end) final;
  void backward(Stream& stream, std::size_t tensor) final;
  void hold(Stream& stream, Nanoseconds duration) final;

 private:
  /// Starts the clock when the stream reaches this point.
  virtual void start(Stream& stream) = 0;
  /// Blocks the stream until `elapsed` nanoseconds after the latest start() on it.
  virtual void hold_until(Stream& stream, Stamp elapsed) = 0;

  const std::vector<Nanoseconds> forward_ns_;
  const std::vector<Nanoseconds> backward_ns_;
  bool resumed_ = false;
  Nanoseconds elapsed_ = 0;  // fractions add up before they are rounded
};

}  // namespace mergewise
