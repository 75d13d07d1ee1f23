// SPDX-License-Identifier: Apache-2.0
// Holds real layers to the pace at which the host of an eager training would launch them.
#pragma once

#include "kernels/compute/compute.hpp"

#include <cstddef>
#include <memory>
#include <vector>

namespace mergewise {

/// The host's clock starts with each forward pass, where the compute stream stands. Each launch
/// adds its time, and the stream waits until the clock has reached it. A host that is ahead of the
/// stream thus stays ahead. Only one thread may use it, and it must outlive its streams' work.
class EagerHost {
 public:
  /// What each launch costs the host.
  struct Costs {
    std::vector<Nanoseconds> forward_ns;   ///< by forward step
    std::vector<Nanoseconds> backward_ns;  ///< by tensor
    Nanoseconds collective_ns = 0;
  };

  /// `timer` is simulated compute, whose hold() does the waiting.
  EagerHost(std::unique_ptr<Compute> timer, Costs costs);

  /// Call these before enqueueing the work. Step 0 restarts the clock.
  void launch_forward(Stream& stream, std::size_t step);
  void launch_backward(Stream& stream, std::size_t tensor);
  void launch_collective() { due_ns_ += costs_.collective_ns; }

  /// Says how long the stream takes for a forward pass, from which the host's lead follows.
  void set_forward_time(Nanoseconds time_ns);
  /// Restarts the clock with that lead, for a backward pass that runs without its forward pass.
  void skip_forward(Stream& stream) { restart(stream, lead_ns_); }

 private:
  void restart(Stream& stream, Nanoseconds lead_ns);
  void launch(Stream& stream, Nanoseconds cost_ns);

  std::unique_ptr<Compute> timer_;
  Costs costs_;
  Nanoseconds lead_ns_ = 0;
  Nanoseconds due_ns_ = 0;  // the host's time that the timer does not have yet
};

}  // namespace mergewise
