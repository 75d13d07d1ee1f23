// SPDX-License-Identifier: Apache-2.0
#include "bench/papers/csv.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {

void CsvRows::fail(std::size_t column, const std::string& message) const {
  throw InputError(fmt::format("{}:{}:{}: {}", name_, row_line_, column, message));
}

bool CsvRows::take(char wanted) {
  if (at_ == text_.size() || text_[at_] != wanted) return false;
  ++at_;
  return true;
}

bool CsvRows::take_line_end() {
  const bool carriage_return = take('\r');
  if (!take('\n') && !carriage_return) return false;
  ++line_;
  line_begin_ = at_;
  return true;
}

std::string_view CsvRows::take_character() {
  const std::size_t length = utf8_length(text_.substr(at_));
  if (length == 0)
    fail(at_ - line_begin_ + 1, "this is no UTF-8, expected a file in that encoding");
  at_ += length;
  return text_.substr(at_ - length, length);
}

CsvField CsvRows::read_field() {
  at_ = std::min(text_.find_first_not_of(' ', at_), text_.size());
  CsvField field{"", at_ - line_begin_ + 1};
  for (bool quoted = take('"'); quoted;) {
    if (at_ == text_.size())
      fail(field.column, "this quote is never closed, expected a second one");
    if (take('"')) {
      quoted = take('"');
      if (quoted) field.text += '"';
    } else {
      field.text += take_line_end() ? " " : take_character();
    }
  }
  while (at_ < text_.size() && text_[at_] != separator_ && text_[at_] != '\r' &&
         text_[at_] != '\n') {
    const std::string_view character = take_character();
    field.text += character == "\u00a0" ? " " : character;
  }
  field.text.erase(field.text.find_last_not_of(" \t") + 1);
  field.text.erase(0, field.text.find_first_not_of(" \t"));
  return field;
}

std::vector<CsvField> CsvRows::next() {
  while (at_ < text_.size()) {
    row_line_ = line_;
    std::vector<CsvField> fields{read_field()};
    while (take(separator_)) fields.push_back(read_field());
    take_line_end();
    if (std::ranges::any_of(fields, [](const CsvField& field) { return !field.text.empty(); }))
      return fields;
  }
  return {};
}

}  // namespace mergewise
