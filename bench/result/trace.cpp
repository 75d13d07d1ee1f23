// SPDX-License-Identifier: Apache-2.0
// Chrome's trace event format: "X" events with microseconds; "M" events name processes and threads.
#include "bench/result/trace.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <fstream>
#include <map>
#include <set>

namespace mergewise {
namespace {

using nlohmann::json;

constexpr double kNanosecondsPerMicrosecond = 1000;

int thread_of(Lane lane) { return lane == Lane::kCompute ? 1 : 2; }

class TraceWriter {
 public:
  explicit TraceWriter(const json& earlier) {
    for (const json& event : earlier) {
      process_ = std::max(process_, event.at("pid").get<int>());
      events_.push_back(event);
    }
  }

  /// Starts a process; events that follow belong to it.
  void process(const std::string& name, Nanoseconds origin) {
    place_slices();
    origin_ = origin;
    ++process_;
    meta("process_name", 0, {{"name", name}});
    meta("process_sort_index", 0, {{"sort_index", process_}});
    meta("thread_name", thread_of(Lane::kCompute), {{"name", "compute"}});
    meta("thread_name", thread_of(Lane::kCommunication), {{"name", "communication"}});
  }

  void span(Lane lane, const std::string& activity, std::size_t group, Nanoseconds begin,
            Nanoseconds end) {
    const bool whole_pass = activity == "forward";
    // Perfetto rounds a start and a length separately, which could make neighbors overlap.
    begin = std::round(begin - origin_);
    end = std::max(std::round(end - origin_), begin);
    slices_.push_back({begin, end, events_.size()});
    json event{{"ph", "X"},
               {"pid", process_},
               {"tid", thread_of(lane)},
               {"name", whole_pass ? activity : fmt::format("{} {}", activity, group)},
               {"cat", activity},
               {"ts", begin / kNanosecondsPerMicrosecond},
               {"dur", (end - begin) / kNanosecondsPerMicrosecond}};
    if (!whole_pass) event["args"] = {{"group", group}};
    events_.push_back(std::move(event));
  }

  json take() {
    place_slices();
    return {{"displayTimeUnit", "ms"}, {"traceEvents", std::move(events_)}};
  }

 private:
  struct Slice {
    Nanoseconds begin;
    Nanoseconds end;
    std::size_t event;
  };

  // Perfetto drops a slice that partly overlaps another of its thread, so such a slice gets a
  // further thread.
  void place_slices() {
    constexpr int kLanes = 2;
    std::ranges::stable_sort(slices_, {},
                             [](const Slice& one) { return std::pair(one.begin, -one.end); });
    std::map<int, std::vector<Nanoseconds>> open_ends;
    for (const Slice& slice : slices_) {
      const int lane = events_[slice.event]["tid"];
      for (int thread = lane;; thread += kLanes) {
        if (thread != lane && !open_ends.contains(thread))
          meta("thread_name", thread,
               {{"name", lane == thread_of(Lane::kCompute) ? "compute" : "communication"}});
        std::vector<Nanoseconds>& ends = open_ends[thread];
        while (!ends.empty() && ends.back() <= slice.begin) ends.pop_back();
        if (!ends.empty() && ends.back() < slice.end) continue;
        ends.push_back(slice.end);
        events_[slice.event]["tid"] = thread;
        break;
      }
    }
    slices_.clear();
  }

  void meta(const char* what, int thread, json arguments) {
    events_.push_back({{"ph", "M"},
                       {"pid", process_},
                       {"tid", thread},
                       {"name", what},
                       {"args", std::move(arguments)}});
  }

  json events_ = json::array();
  int process_ = 0;
  Nanoseconds origin_ = 0;
  std::vector<Slice> slices_;  // of the current process
};

}  // namespace

json read_chrome_events(const std::filesystem::path& file) {
  const json trace = json::parse(std::ifstream(file), nullptr, false);
  if (!trace.contains("traceEvents")) return nullptr;
  const json& events = trace["traceEvents"];
  const bool ours = std::ranges::all_of(events, [](const json& event) {
    return event.contains("pid") && event["pid"].is_number_integer();
  });
  return ours ? events : json();
}

json to_chrome_trace(const std::vector<TraceCase>& cases, const json& earlier) {
  TraceWriter trace(earlier);
  for (const TraceCase& one : cases) {
    std::set<int> ranks;
    for (const MeasuredSpan& span : one.spans) ranks.insert(span.rank);
    // A rank can begin before rank 0 does, and Perfetto drops negative times.
    Nanoseconds origin = 0;
    for (const MeasuredSpan& span : one.spans) origin = std::min(origin, span.begin);
    for (const Span& span : one.predicted.spans) origin = std::min(origin, span.begin);
    for (const int rank : ranks) {
      trace.process(fmt::format("{}, rank {}", one.title, rank), origin);
      for (const MeasuredSpan& span : one.spans) {
        if (span.rank != rank) continue;
        trace.span(span.lane, span.activity, span.group, span.begin, span.end);
        for (const MeasuredStage& stage : span.stages) {
          trace.span(span.lane, stage.name, span.group, stage.begin, stage.end);
        }
      }
    }
    if (one.predicted.spans.empty()) continue;
    trace.process(fmt::format("{}, predicted", one.title), origin);
    for (const Span& span : one.predicted.spans) {
      trace.span(span.lane, name_of(span.activity), span.index, span.begin, span.end);
    }
  }
  return trace.take();
}

}  // namespace mergewise
