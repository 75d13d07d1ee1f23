// SPDX-License-Identifier: Apache-2.0
// A stream reader: keeps a few numbers of the events that matter and forgets the rest, since traces
// have hundreds of megabytes.
#include "bench/traces/torch_trace_events.hpp"

#include "bench/core/error.hpp"
#include "bench/traces/torch_trace_collector.hpp"
#include "bench/traces/torch_trace_file.hpp"
#include "bench/traces/torch_trace_mending.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <iterator>
#include <utility>

namespace mergewise::detail {
namespace {

/// The parts of an event that are kept.
enum class Field {
  kNone,
  kPhase,
  kCategory,
  kName,
  kProcess,
  kThread,
  kStart,
  kDuration,
  kArguments,
  kSequence,
  kForwardThread,
  kShapes,
  kTypes,
  kCorrelation,
  kStream,
  kDevice
};

Field event_field(std::string_view key) {
  if (key == "ph") return Field::kPhase;
  if (key == "cat") return Field::kCategory;
  if (key == "name") return Field::kName;
  if (key == "pid") return Field::kProcess;
  if (key == "tid") return Field::kThread;
  if (key == "ts") return Field::kStart;
  if (key == "dur") return Field::kDuration;
  return key == "args" ? Field::kArguments : Field::kNone;
}

Field argument_field(std::string_view key) {
  if (key == "Sequence number") return Field::kSequence;
  if (key == "Fwd thread id") return Field::kForwardThread;
  if (key == "Input Dims" || key == "Input dims") return Field::kShapes;
  if (key == "Input type") return Field::kTypes;
  if (key == "correlation") return Field::kCorrelation;
  if (key == "stream") return Field::kStream;
  return key == "device" ? Field::kDevice : Field::kNone;
}

/// nlohmann's SAX interface: the events are the objects in the list "traceEvents", or in the list
/// that is the whole file.
class TraceReader {
 public:
  bool null() { return true; }
  bool boolean(bool /*value*/) { return true; }
  bool number_integer(std::int64_t value) { return number(static_cast<double>(value), value); }
  bool number_unsigned(std::uint64_t value) {
    return number(static_cast<double>(value), static_cast<std::int64_t>(value));
  }
  bool number_float(double value, const std::string& /*text*/) {
    return number(value, std::abs(value) < 9e18 ? static_cast<std::int64_t>(value) : 0);
  }
  bool string(std::string& text);
  static bool binary(nlohmann::json::binary_t& /*value*/) { return true; }
  bool start_object(std::size_t /*size*/) { return open(false); }
  bool key(std::string& text);
  bool end_object();
  bool start_array(std::size_t /*size*/) { return open(true); }
  bool end_array();
  static bool parse_error(std::size_t /*position*/, const std::string& /*token*/,
                          const nlohmann::json::exception& /*error*/) {
    return false;
  }

  [[nodiscard]] bool found_events() const { return found_events_; }
  TraceEvents finish() { return collector_.finish(); }

 private:
  [[nodiscard]] bool in_event() const { return events_depth_ > 0 && depth_ == events_depth_ + 1; }
  [[nodiscard]] bool in_arguments() const {
    return events_depth_ > 0 && depth_ == events_depth_ + 2 && event_key_ == Field::kArguments;
  }
  // How many lists lie around what comes next, if it is part of this argument.
  [[nodiscard]] std::size_t lists_in(Field argument) const {
    const bool inside = events_depth_ > 0 && depth_ > events_depth_ + 2 &&
                        event_key_ == Field::kArguments && argument_key_ == argument;
    return inside ? depth_ - events_depth_ - 2 : 0;
  }

  bool open(bool list) {
    const bool events_list =
        events_depth_ == 0 && list && (depth_ == 0 || (depth_ == 1 && at_events_));
    if (events_depth_ > 0 && depth_ == events_depth_) event_.clear();
    if (in_event() && event_key_ == Field::kArguments) argument_key_ = Field::kNone;
    ++depth_;
    if (events_list) {
      events_depth_ = depth_;
      found_events_ = true;
    }
    if (list && lists_in(Field::kShapes) == 2) {
      ++event_.shape_count;
      rank_at_ = event_.shapes.size();
      event_.shapes.push_back(0);
    }
    return true;
  }

  bool number(double value, std::int64_t integer);

  TraceCollector collector_;
  TraceEvent event_;
  std::size_t depth_ = 0;         // open lists and objects
  std::size_t events_depth_ = 0;  // what depth_ is between two events; 0 outside of their list
  bool at_events_ = false;
  bool found_events_ = false;
  Field event_key_ = Field::kNone;
  Field argument_key_ = Field::kNone;
  std::size_t rank_at_ = 0;
};

bool TraceReader::key(std::string& text) {
  if (in_event()) {
    event_key_ = event_field(text);
  } else if (in_arguments()) {
    argument_key_ = argument_field(text);
  } else if (depth_ == 1) {
    at_events_ = text == "traceEvents";
  }
  return true;
}

bool TraceReader::end_object() {
  --depth_;
  if (events_depth_ > 0 && depth_ == events_depth_) {
    collector_.add(event_);
    event_key_ = Field::kNone;
  }
  return true;
}

bool TraceReader::end_array() {
  if (depth_ == events_depth_) events_depth_ = 0;
  --depth_;
  return true;
}

bool TraceReader::number(double value, std::int64_t integer) {
  if (in_event()) {
    if (event_key_ == Field::kStart) event_.start_us = value;
    if (event_key_ == Field::kDuration) event_.duration_us = std::max(value, 0.0);
    if (event_key_ == Field::kProcess) event_.process = std::to_string(integer);
    if (event_key_ == Field::kThread) event_.thread = integer;
  } else if (in_arguments()) {
    if (argument_key_ == Field::kSequence) event_.sequence = integer;
    if (argument_key_ == Field::kForwardThread) event_.forward_thread = integer;
    if (argument_key_ == Field::kCorrelation) event_.correlation = integer;
    if (argument_key_ == Field::kStream) event_.stream = integer;
    if (argument_key_ == Field::kDevice) event_.device = integer;
  } else if (lists_in(Field::kShapes) == 2) {
    ++event_.shapes[rank_at_];
    event_.shapes.push_back(integer);
  }
  return true;
}

bool TraceReader::string(std::string& text) {
  const bool is_text =
      event_key_ == Field::kPhase || event_key_ == Field::kCategory || event_key_ == Field::kName;
  if (in_event() && is_text) {
    (event_key_ == Field::kPhase      ? event_.phase
     : event_key_ == Field::kCategory ? event_.category
                                      : event_.name) = std::move(text);
  } else if (in_event() && event_key_ == Field::kProcess) {
    event_.process = std::move(text);
  } else if ((in_event() && event_key_ != Field::kNone) || lists_in(Field::kShapes) == 2 ||
             (in_arguments() && argument_key_ != Field::kNone)) {
    // Some versions write numbers as texts.
    double value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error == std::errc() && end == text.data() + text.size()) {
      return number_float(value, text);
    }
  } else if (lists_in(Field::kTypes) == 1 && event_.type.empty()) {
    event_.type = std::move(text);
  }
  return true;
}

/// A TraceFile or a MendedTrace as the parser's input, which only ever compares with the end.
template <typename Source>
struct ByteIterator : std::iterator_traits<std::istreambuf_iterator<char>> {
  Source* source = nullptr;

  char operator*() const { return static_cast<char>(source->peek()); }
  ByteIterator& operator++() {
    source->advance();
    return *this;
  }
  bool operator==(const ByteIterator& /*end*/) const { return source->peek() == TraceFile::kEnd; }
};

struct ParsedTrace {
  bool valid = false;
  bool found_events = false;
  TraceEvents events;
};

template <typename Source>
ParsedTrace parse_trace(Source& source) {
  TraceReader reader;
  const ByteIterator<Source> bytes{{}, &source};
  const bool valid = nlohmann::json::sax_parse(bytes, bytes, &reader);
  return {valid, reader.found_events(), reader.finish()};
}

void require_trace_text(TraceFile& file, const std::string& where) {
  if (file.peek() == TraceFile::kEnd) throw InputError(where + ": is empty, expected a trace");
  if ((file.peek() == 0xff && file.peek(1) == 0xfe) ||
      (file.peek() == 0xfe && file.peek(1) == 0xff)) {
    throw InputError(where + ": is UTF-16, expected UTF-8: take the file as PyTorch wrote it");
  }
}

TraceEvents whole_trace(ParsedTrace parsed, TraceFile& file, const std::string& where) {
  constexpr const char* kExpected =
      "expected a Chrome trace written by torch.profiler's export_chrome_trace()";
  // Horovod never closes its list, which must not be taken for a file that was cut off.
  if (parsed.events.horovod && parsed.events.gradients.empty()) {
    throw InputError(where + ": Horovod's timeline has no layer times, " + kExpected);
  }
  if (!parsed.valid && file.peek() == TraceFile::kEnd) {
    throw InputError(
        fmt::format("{}: ends in the middle, at byte {}: the recording or its copy was cut off",
                    where, file.position()));
  }
  if (!parsed.valid) {
    throw InputError(fmt::format(
        "{}: is no valid JSON (line {}, byte {}), {}", where, file.line(), file.position(),
        parsed.found_events ? "expected whole events: mend that line, or record it again without "
                              "with_stack, since PyTorch is known to write some names wrongly"
                            : kExpected));
  }
  if (!parsed.found_events) throw InputError(where + ": has no list \"traceEvents\", " + kExpected);
  return std::move(parsed.events);
}

}  // namespace

std::vector<std::vector<std::int64_t>> TraceEvents::inputs_of(const TraceOp& op) const {
  std::vector<std::vector<std::int64_t>> inputs(static_cast<std::size_t>(shapes[op.inputs]));
  std::size_t at = op.inputs + 1;
  for (auto& input : inputs) {
    for (std::int64_t rank = shapes[at++]; rank > 0; --rank) input.push_back(shapes[at++]);
  }
  return inputs;
}

std::size_t begun_by(const std::vector<TraceOp>& spans, Nanoseconds at) {
  const auto later = std::partition_point(spans.begin(), spans.end(),
                                          [at](const TraceOp& span) { return span.start <= at; });
  return static_cast<std::size_t>(later - spans.begin());
}

std::optional<Nanoseconds> launch_of(const TraceEvents& events, const TraceWork& work) {
  const auto launch = std::lower_bound(
      events.launches.begin(), events.launches.end(), work.correlation,
      [](const TraceLaunch& a, std::int64_t correlation) { return a.correlation < correlation; });
  const bool found = work.correlation >= 0 && launch != events.launches.end() &&
                     launch->correlation == work.correlation;
  return found ? std::optional(launch->at) : std::nullopt;
}

TraceEvents read_trace_events(const std::filesystem::path& path) {
  const std::string where = path.string();
  TraceFile file(path);
  require_trace_text(file, where);
  // Mending has to guess, so that valid files never go through it.
  if (ParsedTrace parsed = parse_trace(file); parsed.valid || file.peek() == TraceFile::kEnd) {
    return whole_trace(std::move(parsed), file, where);
  }
  TraceFile again(path);
  MendedTrace mended(again);
  TraceEvents events = whole_trace(parse_trace(mended), again, where);
  events.first_mended_line = file.line();
  return events;
}

}  // namespace mergewise::detail
