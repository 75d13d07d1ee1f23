// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/selftest/stream_checks.hpp"

#include "bench/core/error.hpp"

#include <fmt/format.h>

namespace mergewise::selftest {
namespace {

constexpr Nanoseconds kHoldNs = 50e6;

// The events come first, because the streams' destructors still run queued work.
struct TwoStreams {
  explicit TwoStreams(Device& device)
      : start(device.create_event(EventUse::kHold)),
        released(device.create_event()),
        done(device.create_event()),
        held(device.create_stream(StreamRole::kCompute)),
        other(device.create_stream(StreamRole::kCommunication)) {
    device.anchor_clock();
  }
  void hold(Device& device, Nanoseconds delay) const {
    held->record(*start);
    device.hold(*held, *start, delay);
  }
  void finish() const {
    other->record(*done);
    other->synchronize();
    held->synchronize();
  }

  std::unique_ptr<Event> start, released, done;
  std::unique_ptr<Stream> held, other;
};

}  // namespace

void check_stream_order(Device& device) {
  const auto buffer = device.allocate(3);
  std::byte* const bytes = buffer->data();
  const std::byte sent{42};
  device.upload(&sent, bytes, 1);
  const TwoStreams streams(device);
  streams.hold(device, kHoldNs);
  device.copy(*streams.held, bytes, bytes + 1, 1);
  streams.held->record(*streams.released);
  streams.other->wait(*streams.released);
  device.copy(*streams.other, bytes + 1, bytes + 2, 1);
  streams.finish();
  std::byte arrived{};
  device.download(bytes + 2, &arrived, 1);
  if (arrived != sent)
    throw VerificationError(
        "a stream did not get the data that another had written before the event that it waited "
        "for");
  for (const Event* event : {streams.released.get(), streams.done.get()}) {
    // The start's stamp and the kernel that holds the stream read different clocks.
    const auto elapsed = static_cast<Nanoseconds>(event->stamp() - streams.start->stamp());
    if (elapsed >= kHoldNs / 2) continue;
    throw VerificationError(fmt::format("events around {} of work are only {} apart",
                                        human_time(kHoldNs), human_time(elapsed)));
  }
}

// A busy host may enqueue the second stream's work too late, so the wait grows.
void check_stream_concurrency(Device& device) {
  for (const double factor : {1, 4, 16}) {
    const TwoStreams streams(device);
    streams.hold(device, factor * kHoldNs);
    streams.held->record(*streams.released);
    streams.finish();
    if (streams.done->stamp() < streams.released->stamp()) return;
  }
  throw VerificationError(
      "one stream waits for another without an event, so nothing can overlap: unset "
      "CUDA_LAUNCH_BLOCKING and CUDA_DEVICE_MAX_CONNECTIONS");
}

}  // namespace mergewise::selftest
