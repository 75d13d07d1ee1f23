// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/span_recorder.hpp"

#include <algorithm>

namespace mergewise {

SpanRecorder::SpanRecorder(Device& device, std::size_t events, bool watches_host)
    : device_(&device), watches_host_(watches_host), events_(events) {
  for (auto& event : events_) event = device.create_event();
  marked_.reserve(events);
}

void SpanRecorder::clear() {
  used_ = used_wait_marks_ = 0;
  resumed_ = 0;
  marked_.clear();
}

Event* SpanRecorder::mark(Stream& stream) {
  Event* const event = events_.at(used_++).get();
  stream.record(*event);
  return event;
}

void SpanRecorder::open(Lane lane, Stream& stream) {
  last_[static_cast<std::size_t>(lane)] = mark(stream);
}

void SpanRecorder::close(Lane lane, Stream& stream, Activity activity, std::size_t index) {
  Event*& last = last_[static_cast<std::size_t>(lane)];
  const Event* begin = last;
  last = mark(stream);
  marked_.push_back(
      {lane, activity, index, begin, last, Stage::kWhole, resumed_, now(), used_wait_marks_});
}

void SpanRecorder::mark_wait(Stream& communication) {
  if (used_wait_marks_ == wait_marks_.size()) wait_marks_.push_back(device_->create_event());
  communication.record(*wait_marks_[used_wait_marks_++]);
}

void SpanRecorder::close_stage(Stream& communication, Stage stage, std::size_t index) {
  const bool follows = !marked_.empty() && marked_.back().stage != Stage::kWhole;
  const Event* begin =
      follows ? marked_.back().end : last_[static_cast<std::size_t>(Lane::kCommunication)];
  marked_.push_back(
      {Lane::kCommunication, Activity::kTransfer, index, begin, mark(communication), stage});
}

std::vector<StampedSpan> SpanRecorder::spans() const {
  // An idle GPU reaches an event within this many nanoseconds, the error of its clock included.
  constexpr Stamp kLaunchLatency = 20'000;
  std::vector<StampedSpan> spans;
  spans.reserve(marked_.size());
  std::size_t next_mark = 0;
  for (const Lane lane : {Lane::kCompute, Lane::kCommunication}) {
    for (const Marked& span : marked_) {
      if (span.lane != lane) continue;
      spans.push_back({span.lane, span.activity, span.index, span.begin->stamp(), span.end->stamp(),
                       span.stage});
      for (; lane == Lane::kCommunication && next_mark < span.wait_marks; next_mark += 2)
        spans.back().slowed_by +=
            wait_marks_[next_mark + 1]->stamp() - wait_marks_[next_mark]->stamp();
      if (!watches_host_ || lane != Lane::kCompute) continue;
      StampedSpan& compute = spans.back();
      compute.begin = std::max(compute.begin, std::min(span.first_enqueued, compute.end));
      compute.paced_by_host = compute.end < span.last_enqueued + kLaunchLatency;
    }
  }
  return spans;
}

}  // namespace mergewise
