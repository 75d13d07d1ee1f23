// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/slowed_link.hpp"

#include "bench/device/host/host_device.hpp"

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

class SlowedCommunicator final : public WaitingCommunicator {
 public:
  SlowedCommunicator(Communicator& inner, const LinkWaits& waits, EnqueueWait enqueue_wait)
      : WaitingCommunicator(inner), waits_(waits), enqueue_wait_(std::move(enqueue_wait)) {}

  void mark_waits(const std::function<void(Stream&)>& mark) override { mark_ = mark; }

 private:
  void after(Stream& stream, const SentCollective& sent) override {
    if (size() == 1) return;
    if (mark_) mark_(stream);
    enqueue_wait_(stream, {.waits = waits_, .ranks = size(), .sent = sent});
    if (mark_) mark_(stream);
  }

  const LinkWaits waits_;
  const EnqueueWait enqueue_wait_;
  std::function<void(Stream&)> mark_;
};

}  // namespace

std::unique_ptr<Communicator> make_slowed_link(Communicator& inner, const LinkWaits& waits,
                                               EnqueueWait enqueue_wait) {
  return std::make_unique<SlowedCommunicator>(inner, waits, std::move(enqueue_wait));
}

// Only the stream's thread uses `overslept`.
EnqueueWait host_wait() {
  return [owned = std::make_shared<Stamp>(0)](Stream& stream, const CollectiveWait& wait) {
    as_host(stream).enqueue([overslept = owned.get(), own = wait]() mutable {
      own.sent = own.sent.as_received();
      const Stamp end = now() + std::max<Stamp>(own.time() - *overslept, 0);
      sleep_until(end);
      *overslept = now() - end;
    });
  };
}

}  // namespace mergewise
