// SPDX-License-Identifier: Apache-2.0
// Defines an event and a stream of an unknown device, which every real device must reject.
#pragma once

#include "bench/device/device.hpp"

namespace mergewise {

class OtherEvent : public Event {
  void synchronize() override {}
  [[nodiscard]] Stamp stamp() const override { return 0; }
};

class OtherStream : public Stream {
  void record(Event& /*event*/) override {}
  void wait(Event& /*event*/) override {}
  void synchronize() override {}
};

}  // namespace mergewise
