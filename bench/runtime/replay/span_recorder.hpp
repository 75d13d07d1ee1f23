// SPDX-License-Identifier: Apache-2.0
// Records events around the work on an iteration's two streams, to build its timeline.
#pragma once

#include "bench/device/device.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/runtime/replay/stage.hpp"

#include <array>
#include <cstddef>
#include <memory>
#include <vector>

namespace mergewise {

/// An interval of work on this rank's clock. It begins where the stream's previous span ended,
/// unless the stream waited in between.
struct StampedSpan {
  Lane lane = Lane::kCompute;
  Activity activity = Activity::kForward;
  std::size_t index = 0;  ///< the bucket that it belongs to or waited for; 0 if none
  Stamp begin = 0;
  Stamp end = 0;
  /// The stages of a transfer are spans too. They precede the span of the whole, which covers them.
  Stage stage = Stage::kWhole;
  /// The compute stream reached the span's end as soon as that was enqueued. It has therefore
  /// waited for its host, for an unknown part of the span.
  bool paced_by_host = false;
  Stamp slowed_by = 0;  ///< how long a slowed link waited within it
};

struct IterationStamps {
  Stamp begin = 0;
  Stamp end = 0;
  std::vector<StampedSpan>
      spans;  ///< per lane in time order; equal on all ranks but for the stamps
};

/// Records the events of one iteration. Each Lane value must always be passed with the same stream.
class SpanRecorder {
 public:
  /// Creates `events` events, so that the iteration creates none. Each call below takes one.
  SpanRecorder(Device& device, std::size_t events, bool watches_host);

  /// Forgets the spans, so that the events can record another iteration.
  void clear();
  [[nodiscard]] bool watches_host() const { return watches_host_; }

  /// Starts the stream's next span here.
  void open(Lane lane, Stream& stream);
  /// Ends a span that began at the stream's last open() or close(), and starts the next one.
  void close(Lane lane, Stream& stream, Activity activity, std::size_t index);
  /// Ends a stage of the transfer that is open on the communication stream, and starts the next.
  void close_stage(Stream& communication, Stage stage, std::size_t index);
  /// Begins or ends a wait of a slowed link, within the open span of the communication stream. The
  /// first iteration creates these events, which takes far less time than such a wait.
  void mark_wait(Stream& communication);
  /// Notes that the host has enqueued a collective. The open span of compute has no earlier work.
  void resume_compute() { resumed_ = now(); }
  /// Returns the recorded spans. The streams must be idle.
  [[nodiscard]] std::vector<StampedSpan> spans() const;

 private:
  struct Marked {
    Lane lane;
    Activity activity;
    std::size_t index;
    const Event* begin;
    const Event* end;
    Stage stage = Stage::kWhole;
    Stamp first_enqueued = 0;  // These two are times of the host.
    Stamp last_enqueued = 0;
    std::size_t wait_marks = 0;  // how many there were when it was closed
  };

  [[nodiscard]] Event* mark(Stream& stream);

  Device* device_;
  bool watches_host_;
  Stamp resumed_ = 0;
  std::size_t used_ = 0;  // of the events
  std::size_t used_wait_marks_ = 0;
  std::vector<std::unique_ptr<Event>> events_;
  std::vector<std::unique_ptr<Event>> wait_marks_;  // the beginning and the end of each wait
  std::array<Event*, 2> last_{};                    // by Lane
  std::vector<Marked> marked_;
};

}  // namespace mergewise
