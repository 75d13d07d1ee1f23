// SPDX-License-Identifier: Apache-2.0
// Implements Event for the CPU. Recording an event puts a numbered mark on a stream. A wait lasts
// until the stream has passed that mark, even if the event is recorded again meanwhile.
#pragma once

#include "bench/device/device.hpp"

#include <condition_variable>
#include <cstdint>
#include <limits>
#include <mutex>

namespace mergewise {

/// Counts the marks that a stream has passed. The stream's n-th record is mark n, starting at 1.
/// The device owns the counter, so that it outlives the stream. All methods are thread-safe.
class HostProgress {
 public:
  /// Publishes a mark as reached. Only the stream's thread calls it, with increasing marks.
  void reach(std::uint64_t mark);
  /// Blocks the calling thread until the mark has been reached.
  void wait_for(std::uint64_t mark);

 private:
  static constexpr std::uint64_t kNobody = std::numeric_limits<std::uint64_t>::max();

  std::mutex mutex_;
  std::condition_variable wanted_reached_;
  std::uint64_t reached_ = 0;
  // The earliest mark somebody waits for: marks before it wake nobody.
  std::uint64_t wanted_ = kNobody;
};

/// Identifies a stream's n-th record. A mark without a stream counts as already reached.
struct HostMark {
  HostProgress* progress = nullptr;
  std::uint64_t number = 0;

  /// Blocks the calling thread until the stream has passed the mark.
  void wait() const {
    if (progress != nullptr) progress->wait_for(number);
  }
  friend bool operator==(const HostMark&, const HostMark&) = default;
};

/// Remembers its latest record. Thread-safe.
class HostEvent final : public Event {
 public:
  void synchronize() override { latest().wait(); }
  /// Throws std::logic_error when the latest record has not been reached.
  [[nodiscard]] Stamp stamp() const override;

  [[nodiscard]] HostMark latest() const;
  /// Returns when this mark was reached. Throws std::logic_error if it is not the latest record, or
  /// has not been reached.
  [[nodiscard]] Stamp stamp_of(HostMark mark) const;
  /// Makes this mark the event's latest record. The enqueueing thread calls it.
  void record(HostMark mark);
  /// Stores the mark's timestamp if it is still the latest record. The stream's thread calls it
  /// before it publishes the mark as reached.
  void reach(HostMark mark, Stamp stamp);

 private:
  mutable std::mutex mutex_;
  HostMark latest_;
  Stamp stamp_ = 0;
};

/// Throws std::logic_error unless the event was made by a host device.
[[nodiscard]] HostEvent& as_host(Event& event);

}  // namespace mergewise
