// SPDX-License-Identifier: Apache-2.0
// Traces have hundreds of megabytes, so the reader uses a SAX parser and keeps only a few fields of
// each event.
#include "bench/tools/traces/reader/stream.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/tools/traces/reader/file.hpp"
#include "bench/tools/traces/reader/json_repair.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <iterator>
#include <map>
#include <optional>
#include <type_traits>
#include <utility>

namespace mergewise::detail {
namespace {

constexpr const char* kExpectedTrace =
    "expected a Chrome trace written by torch.profiler's export_chrome_trace()";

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
  kDevice,
  kRank,
  kBytes,
  kGrid,
  kElements,
  kElementType,
  kCollective,
  kGroup,
  kGroupSize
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
  if (key == "rank") return Field::kRank;
  if (key == "bytes") return Field::kBytes;
  if (key == "grid") return Field::kGrid;
  if (key == "In msg nelems") return Field::kElements;
  if (key == "dtype") return Field::kElementType;
  if (key == "Collective name") return Field::kCollective;
  if (key == "Process Group Ranks") return Field::kGroup;
  if (key == "Group size") return Field::kGroupSize;
  return key == "device" ? Field::kDevice : Field::kNone;
}

struct ParsedTrace {
  bool valid = false;
  bool found_events = false;
  bool horovod = false;  // has events of Horovod's timeline
  bool gradients = false;
  TraceHeader header;
};

/// nlohmann's SAX interface: the events are the objects in the list "traceEvents", or in the list
/// that is the whole file.
class TraceReader {
 public:
  TraceReader(const TraceFile& file, TraceSink& sink, ParsedTrace& parsed)
      : file_(file), sink_(sink), parsed_(parsed) {}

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
        events_depth_ == 0 && list && (depth_ == 0 || (depth_ == 1 && top_key_ == "traceEvents"));
    if (events_depth_ > 0 && depth_ == events_depth_) {
      event_.clear();
      has_start_ = false;
    }
    if (in_event() && event_key_ == Field::kArguments) argument_key_ = Field::kNone;
    if (++depth_ > kMaxTraceDepth) {
      file_.reject_beyond_limit(fmt::format("nesting deeper than {} levels", kMaxTraceDepth));
    }
    if (events_list) {
      events_depth_ = depth_;
      parsed_.found_events = true;
    }
    if (lists_in(Field::kShapes) == 2) open_shape(list);
    return true;
  }

  void open_shape(bool list) {
    rank_at_.reset();
    if (!list) return;
    ++event_.shape_count;
    rank_at_ = event_.shapes.size();
    add_to_shapes(0);
  }

  void add_to_shapes(std::int64_t number) {
    if (event_.shapes.size() == kMaxTraceShapeNumbers) {
      file_.reject_beyond_limit("an event with more than a million numbers in its shapes");
    }
    event_.shapes.push_back(number);
  }

  [[nodiscard]] std::int64_t rank_count(std::int64_t number) const {
    if (number > kMaxTraceRanks) file_.reject_beyond_limit("a group of more than a million ranks");
    return number;
  }

  bool number(double value, std::int64_t integer);
  void header_number(double value, std::int64_t integer);
  [[nodiscard]] std::string* text_field();

  const TraceFile& file_;
  TraceSink& sink_;
  ParsedTrace& parsed_;
  TraceEvent event_;
  bool has_start_ = false;
  std::size_t depth_ = 0;         // open lists and objects
  std::size_t events_depth_ = 0;  // what depth_ is between two events; 0 outside of their list
  std::string top_key_;
  std::string second_key_;
  Field event_key_ = Field::kNone;
  Field argument_key_ = Field::kNone;
  std::optional<std::size_t>
      rank_at_;  // in event_.shapes; empty inside an object, which is no shape
};

bool TraceReader::key(std::string& text) {
  if (in_event()) {
    event_key_ = event_field(text);
  } else if (in_arguments()) {
    argument_key_ = argument_field(text);
  } else if (depth_ == 1) {
    top_key_ = text;
  } else if (depth_ == 2 || (depth_ == 3 && top_key_ == "deviceProperties")) {
    second_key_ = text;
  }
  return true;
}

bool TraceReader::end_object() {
  --depth_;
  if (events_depth_ > 0 && depth_ == events_depth_) {
    if (event_.name.starts_with("NEGOTIATE_") || event_.name == "ALLREDUCE") parsed_.horovod = true;
    if (event_.name == kGradient) parsed_.gradients = true;
    if (has_start_ || event_.phase != "X") {
      sink_.add(event_);
    } else {
      ++parsed_.header.untimed_events;
    }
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
    if (event_key_ == Field::kStart) {
      event_.start_us = value;
      has_start_ = true;
    }
    if (event_key_ == Field::kDuration) event_.duration_us = std::max(value, 0.0);
    if (event_key_ == Field::kProcess) event_.process = std::to_string(integer);
    if (event_key_ == Field::kThread) event_.thread = integer;
  } else if (in_arguments()) {
    if (argument_key_ == Field::kSequence) event_.sequence = integer;
    if (argument_key_ == Field::kForwardThread) event_.forward_thread = integer;
    if (argument_key_ == Field::kCorrelation) event_.correlation = integer;
    if (argument_key_ == Field::kStream) event_.stream = integer;
    if (argument_key_ == Field::kDevice) event_.device = integer;
    if (argument_key_ == Field::kRank) event_.rank = integer;
    if (argument_key_ == Field::kBytes) event_.bytes = value;
    if (argument_key_ == Field::kElements) event_.elements = value;
    if (argument_key_ == Field::kGroupSize) event_.group_size = rank_count(integer);
  } else if (lists_in(Field::kShapes) == 2 && rank_at_) {
    ++event_.shapes[*rank_at_];
    add_to_shapes(integer);
  } else if (lists_in(Field::kShapes) == 3) {
    if (event_.elements == 0) event_.elements = value;
  } else if (lists_in(Field::kGrid) == 1) {
    event_.grid = event_.grid * 1000003 + static_cast<std::uint64_t>(integer);
  } else if (events_depth_ == 0) {
    header_number(value, integer);
  }
  return true;
}

void TraceReader::header_number(double value, std::int64_t integer) {
  if (depth_ == 1 && top_key_ == "baseTimeNanoseconds") parsed_.header.base_time = value;
  if (depth_ == 3 && second_key_ == "totalGlobalMem") parsed_.header.device_memory = value;
  if (depth_ != 2 || top_key_ != "distributedInfo") return;
  if (second_key_ == "rank") parsed_.header.rank = integer;
  if (second_key_ == "world_size") parsed_.header.world_size = rank_count(integer);
}

/// Where the text that comes next is kept as it is, or null.
std::string* TraceReader::text_field() {
  if (in_event()) {
    if (event_key_ == Field::kPhase) return &event_.phase;
    if (event_key_ == Field::kCategory) return &event_.category;
    if (event_key_ == Field::kName) return &event_.name;
    if (event_key_ == Field::kProcess) return &event_.process;
  } else if (in_arguments()) {
    if (argument_key_ == Field::kElementType) return &event_.type;
    if (argument_key_ == Field::kCollective) return &event_.collective;
    if (argument_key_ == Field::kGroup) return &event_.group;
  } else if (depth_ == 1 && top_key_ == "host_name") {
    return &parsed_.header.host;
  } else if (depth_ == 1 && top_key_ == "nsight_export") {
    return &parsed_.header.nsight_export;
  } else if (depth_ == 2 && top_key_ == "nsight_notes") {
    return &parsed_.header.nsight_notes.emplace_back();
  } else if (depth_ == 2 && top_key_ == "distributedInfo" && second_key_ == "backend") {
    return &parsed_.header.backend;
  }
  return nullptr;
}

bool TraceReader::string(std::string& text) {
  if (std::string* field = text_field()) {
    *field = text;
  } else if ((in_event() && event_key_ != Field::kNone) || lists_in(Field::kShapes) == 2 ||
             (in_arguments() && argument_key_ != Field::kNone) || events_depth_ == 0) {
    // Some versions write numbers as texts.
    double value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error == std::errc() && end == text.data() + text.size()) {
      return number_float(value, text);
    }
  } else if (lists_in(Field::kTypes) == 1 && event_.type.empty()) {
    event_.type = text;
  }
  return true;
}

/// The parser keeps every byte that it has read since the last string or number began. This passes
/// it the bytes of a TraceFile or a RepairedTrace without runs of blanks, and limits what it keeps.
template <typename Source>
class LimitedJson {
 public:
  LimitedJson(Source& source, TraceFile& file) : source_(source), file_(file) {}

  [[nodiscard]] int peek() { return source_.peek(); }
  void advance() {
    const int byte = source_.peek();
    source_.advance();
    if (++kept_ > kMaxTraceValueBytes) file_.reject_beyond_limit(kValueTooLong);
    if (in_string_) {
      in_string_ = escaped_ || byte != '"';
      escaped_ = !escaped_ && byte == '\\';
      return;
    }
    const bool digit = byte >= '0' && byte <= '9';
    in_string_ = byte == '"';
    if (in_string_ || (digit && !after_digit_)) kept_ = 0;
    after_digit_ = digit;
    if constexpr (std::is_same_v<Source, TraceFile>) {
      if (byte <= ' ' && source_.peek() <= ' ') file_.skip_blanks();
    }
  }

 private:
  Source& source_;
  TraceFile& file_;
  std::size_t kept_ = 0;
  bool in_string_ = false;
  bool escaped_ = false;
  bool after_digit_ = false;
};

/// The parser's input, which it only ever compares with the end.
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

template <typename Source>
ParsedTrace parse_trace(Source& source, TraceFile& file, TraceSink& sink) {
  ParsedTrace parsed;
  TraceReader reader(file, sink, parsed);
  LimitedJson<Source> limited(source, file);
  const ByteIterator<LimitedJson<Source>> bytes{{}, &limited};
  parsed.valid = nlohmann::json::sax_parse(bytes, bytes, &reader);
  return parsed;
}

void require_trace_text(TraceFile& file, const std::string& where) {
  file.skip_blanks();
  if (file.peek() == TraceFile::kEnd) {
    throw InputError(fmt::format("{}: is empty{}, expected a trace", where,
                                 file.position() > 0 ? " but for blanks" : ""));
  }
  if ((file.peek() == 0xff && file.peek(1) == 0xfe) ||
      (file.peek() == 0xfe && file.peek(1) == 0xff)) {
    throw InputError(where + ": is UTF-16, expected UTF-8: take the file as PyTorch wrote it");
  }
}

std::optional<TraceHeader> whole_trace(ParsedTrace parsed, TraceFile& file,
                                       const std::string& where) {
  // Horovod never closes its list, which must not be taken for a file that was cut off.
  if (parsed.horovod && !parsed.gradients) {
    throw InputError(where + ": Horovod's timeline has no layer times, " + kExpectedTrace);
  }
  if (!parsed.valid && file.peek() == TraceFile::kEnd) {
    throw InputError(
        fmt::format("{}: ends in the middle, at byte {}: the recording or its copy was cut off",
                    where, file.position()));
  }
  if (!parsed.valid) {
    throw InputError(fmt::format(
        "{}: is no valid JSON (line {}, byte {}), {}", where, file.line(), file.position(),
        parsed.found_events ? "expected whole events: fix that line, or record it again without "
                              "with_stack, since PyTorch is known to write some names wrongly"
                            : kExpectedTrace));
  }
  if (!parsed.found_events) return std::nullopt;
  return std::move(parsed.header);
}

}  // namespace

ElementType element_type(std::string_view name) {
  static const std::map<std::string, ElementType> kTypes{
      {"float", {4}},      {"double", {8}},
      {"half", {2}},       {"bfloat16", {2}},
      {"long", {8, true}}, {"long_int", {8, true}},
      {"int", {4, true}},  {"byte", {1, true}},
      {"char", {1, true}}, {"signed_char", {1, true}},
      {"bool", {1, true}}, {"unsigned_char", {1, true}}};
  if (name.starts_with("c10::")) name.remove_prefix(5);
  std::string id = as_id(name);
  std::ranges::replace(id, ' ', '_');
  const auto found = kTypes.find(id);
  return found == kTypes.end() ? ElementType{} : found->second;
}

void reject_as_non_trace(const std::filesystem::path& path) {
  throw InputError(path.string() + ": has no list \"traceEvents\", " + kExpectedTrace);
}

std::optional<TraceHeader> stream_trace(const std::filesystem::path& path, TraceSink& sink) {
  const std::string where = path.string();
  TraceFile file(path);
  require_trace_text(file, where);
  // The repair has to guess, so valid files never go through it.
  if (ParsedTrace parsed = parse_trace(file, file, sink);
      parsed.valid || file.peek() == TraceFile::kEnd) {
    return whole_trace(std::move(parsed), file, where);
  }
  sink.restart();
  TraceFile again(path);
  RepairedTrace repaired(again);
  std::optional<TraceHeader> header = whole_trace(parse_trace(repaired, again, sink), again, where);
  if (header) header->first_repaired_line = file.line();
  return header;
}

}  // namespace mergewise::detail
