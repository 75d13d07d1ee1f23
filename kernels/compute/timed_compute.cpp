// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/timed_compute.hpp"

#include "bench/core/error.hpp"
#include "bench/device/host/host_device.hpp"

#include <cmath>
#include <utility>

namespace mergewise {
namespace {

class HostTimedCompute final : public TimedCompute {
 public:
  using TimedCompute::TimedCompute;

  void resume_after_work(Stream& stream) override {
    as_host(stream).enqueue([this] { carried_ = overslept_; });
    resume(stream);
  }

 private:
  void start(Stream& stream) override {
    as_host(stream).enqueue([this] {
      overslept_ = std::exchange(carried_, 0);
      started_ = now() - overslept_;
    });
  }
  void hold_until(Stream& stream, Stamp elapsed) override {
    as_host(stream).enqueue([this, elapsed] {
      sleep_until(started_ + elapsed);
      overslept_ = now() - started_ - elapsed;
    });
  }

  // Only the stream's thread accesses these.
  Stamp started_ = 0;
  Stamp overslept_ = 0;  // how far the stream is behind its latest deadline
  Stamp carried_ = 0;    // the part of that which the next start keeps
};

}  // namespace

TimedCompute::TimedCompute(std::vector<Nanoseconds> forward_ns,
                           std::vector<Nanoseconds> backward_ns)
    : forward_ns_(std::move(forward_ns)), backward_ns_(std::move(backward_ns)) {
  for (const auto* times : {&forward_ns_, &backward_ns_}) {
    for (const Nanoseconds time : *times) {
      MERGEWISE_CHECK(std::isfinite(time) && time >= 0, "a layer's time is negative or not finite");
    }
  }
}

void TimedCompute::resume(Stream& stream) {
  resumed_ = true;
  elapsed_ = 0;
  start(stream);
}

void TimedCompute::forward(Stream& stream, std::size_t begin, std::size_t end) {
  MERGEWISE_CHECK(begin <= end && end <= forward_ns_.size(), "there is no such forward step");
  Nanoseconds sum = 0;
  for (std::size_t step = begin; step < end; ++step) sum += forward_ns_[step];
  hold(stream, sum);
}

void TimedCompute::backward(Stream& stream, std::size_t tensor) {
  hold(stream, backward_ns_.at(tensor));
}

void TimedCompute::hold(Stream& stream, Nanoseconds duration) {
  MERGEWISE_CHECK(resumed_, "timed compute was used before resume()");
  if (duration == 0) return;
  elapsed_ += duration;
  hold_until(stream, static_cast<Stamp>(std::llround(elapsed_)));
}

std::unique_ptr<Compute> make_timed_compute(std::vector<Nanoseconds> forward_ns,
                                            std::vector<Nanoseconds> backward_ns) {
  return std::make_unique<HostTimedCompute>(std::move(forward_ns), std::move(backward_ns));
}

}  // namespace mergewise
