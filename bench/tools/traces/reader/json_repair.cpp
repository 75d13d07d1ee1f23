// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/json_repair.hpp"

#include "bench/core/text.hpp"

#include <algorithm>
#include <array>

namespace mergewise::detail {

void RepairedTrace::read_token() {
  token_.clear();
  at_ = 0;
  file_.skip_blanks();
  const int byte = file_.peek();
  if (byte == TraceFile::kEnd) return;
  if (byte == '"') {
    read_text();
  } else if (is_one_of(0, "{}[]:,") && !(after_colon_ && is_one_of(0, ",}"))) {
    if (is_one_of(0, "{[")) brackets_ += static_cast<char>(byte);
    if (is_one_of(0, "}]") && !brackets_.empty()) brackets_.pop_back();
    copy(1);
  } else {
    read_bare_value();
  }
  after_colon_ = byte == ':';
}

void RepairedTrace::read_bare_value() {
  constexpr std::size_t kLongest = 1024;
  constexpr std::array kNoValues{"",         "inf",       "-inf", "nan", "-nan",
                                 "Infinity", "-Infinity", "NaN",  "N/A"};
  while (token_.size() < kLongest && file_.peek() != TraceFile::kEnd &&
         !is_one_of(0, "{}[]:,\" \t\r\n")) {
    copy(1);
  }
  // An event without its own start or duration is damaged, and would give wrong times.
  const bool of_event = brackets_ == "{[{" || brackets_ == "[{";
  if (!of_event && std::ranges::contains(kNoValues, token_)) {
    token_ = "null";
  }
  token_ += ' ';
}

void RepairedTrace::read_text() {
  const bool key = brackets_.ends_with('{') && !after_colon_;
  bool inside_quotes = false;
  copy(1);
  while (file_.peek() != TraceFile::kEnd) {
    if (token_.size() > kMaxTraceValueBytes) file_.reject_beyond_limit(kValueTooLong);
    if (file_.peek() == '"') {
      // An unterminated string must not swallow events, so it ends here and the parser rejects it.
      if (key || quote_ends_text(inside_quotes) || is_event_key(0)) {
        copy(1);
        return;
      }
      inside_quotes = !inside_quotes;
    } else if (const std::size_t bytes = valid_character(); bytes > 0) {
      copy(bytes);
      continue;
    }
    token_ += '?';
    file_.advance();
  }
}

void RepairedTrace::copy(std::size_t bytes) {
  for (; bytes > 0; --bytes) {
    token_ += static_cast<char>(file_.peek());
    file_.advance();
  }
}

/// Returns the length of the next character in bytes, or 0 if it is invalid. A backslash before a
/// letter may belong to a Windows path, and does not count as an escape.
std::size_t RepairedTrace::valid_character() {
  const int byte = file_.peek();
  if (byte == '\\')
    return is_one_of(1, "\\/") || (file_.peek(1) == '"' && !event_continues(2)) ? 2 : 0;
  if (byte < 0x80) return byte < 0x20 ? 0 : 1;
  std::string bytes;
  for (std::size_t i = 0; i < 4; ++i) bytes += static_cast<char>(file_.peek(i));
  return utf8_length(bytes);
}

/// Stray quotes mostly come in pairs, so ending a string after an odd one needs more evidence.
bool RepairedTrace::quote_ends_text(bool inside_quotes) {
  const std::size_t mark = after_blanks(1);
  const std::size_t next = after_blanks(mark + 1);
  const bool in_list = brackets_.ends_with('[');
  const bool continues = file_.peek(mark) == ',' && (in_list || file_.peek(next) == '"');
  const bool closes = file_.peek(mark) == (in_list ? ']' : '}') &&
                      (is_one_of(next, ",]}") || file_.peek(next) == TraceFile::kEnd);
  if (!continues && !closes) return false;
  return !inside_quotes || event_continues(1) || is_one_of(1, "\r\n") || is_one_of(2, "\r\n");
}

bool RepairedTrace::event_continues(std::size_t at) {
  return file_.peek(at) == ',' && is_event_key(after_blanks(at + 1));
}

bool RepairedTrace::is_event_key(std::size_t at) {
  constexpr std::array kKeys{R"("ph":)",  R"("cat":)", R"("pid":)",
                             R"("tid":)", R"("ts":)",  R"("dur":)"};
  return std::ranges::any_of(kKeys, [&](const char* key) { return is_word(at, key); });
}

bool RepairedTrace::is_word(std::size_t at, std::string_view word) {
  return std::ranges::all_of(word, [&](char byte) { return file_.peek(at++) == byte; });
}

bool RepairedTrace::is_one_of(std::size_t at, std::string_view bytes) {
  return bytes.contains(static_cast<char>(file_.peek(at)));
}

std::size_t RepairedTrace::after_blanks(std::size_t at) {
  constexpr std::size_t kFurthest = 4096;
  while (at < kFurthest && is_one_of(at, " \t\r\n")) ++at;
  return at;
}

}  // namespace mergewise::detail
