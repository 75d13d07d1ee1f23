// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/eager_host.hpp"

#include <algorithm>
#include <functional>
#include <utility>

namespace mergewise {

EagerHost::EagerHost(std::unique_ptr<Compute> timer, Costs costs)
    : timer_(std::move(timer)), costs_(std::move(costs)) {}

void EagerHost::launch_forward(Stream& stream, std::size_t step) {
  if (step == 0) restart(stream, 0);
  launch(stream, costs_.forward_ns.at(step));
}

void EagerHost::launch_backward(Stream& stream, std::size_t tensor) {
  launch(stream, costs_.backward_ns.at(tensor));
}

void EagerHost::set_forward_time(Nanoseconds time_ns) {
  lead_ns_ = std::max(time_ns - std::ranges::fold_left(costs_.forward_ns, 0.0, std::plus()), 0.0);
}

void EagerHost::restart(Stream& stream, Nanoseconds lead_ns) {
  due_ns_ = -lead_ns;
  timer_->resume(stream);
}

void EagerHost::launch(Stream& stream, Nanoseconds cost_ns) {
  due_ns_ += cost_ns;
  if (due_ns_ > 0) timer_->hold(stream, std::exchange(due_ns_, 0));
}

}  // namespace mergewise
