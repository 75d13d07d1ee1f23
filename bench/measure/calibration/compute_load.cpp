// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/calibration/compute_load.hpp"

#include <utility>

namespace mergewise {

ComputeLoad::ComputeLoad(Device& device, Compute& work)
    : work_(work),
      begin_(device.create_event(EventUse::kOrder)),
      ends_{device.create_event(EventUse::kSleep), device.create_event(EventUse::kSleep)},
      stream_(device.create_stream(StreamRole::kCompute)) {}

ComputeLoad::~ComputeLoad() {
  running_ = false;
  if (feeder_.joinable()) feeder_.join();
}

void ComputeLoad::start() {
  if (feeder_.joinable()) return;
  running_ = true;
  stream_->record(*begin_);
  enqueue_pass(0);
  feeder_ = std::thread([this] { feed(); });
  begin_->synchronize();
}

void ComputeLoad::enqueue_pass(std::size_t turn) {
  work_.resume(*stream_);
  work_.forward(*stream_, 0, work_.forward_steps());
  for (const std::size_t tensor : {0U, 1U}) work_.backward(*stream_, tensor);
  stream_->record(*ends_[turn]);
}

// Runs on its own thread, so that the caller can wait for another stream. At most two passes are
// queued, which bounds the wait in stop(). It sleeps while it waits, because the caller spins and
// the second CPU of a rank belongs to the proxy thread of NCCL.
void ComputeLoad::feed() {
  try {
    for (std::size_t turn = 1; running_; turn = 1 - turn) {
      ends_[turn]->synchronize();
      enqueue_pass(turn);
    }
  } catch (...) {
    failure_ = std::current_exception();
  }
}

void ComputeLoad::stop() {
  if (!feeder_.joinable()) return;
  running_ = false;
  feeder_.join();
  const std::exception_ptr failure = std::exchange(failure_, nullptr);
  stream_->synchronize();
  if (failure) std::rethrow_exception(failure);
}

}  // namespace mergewise
