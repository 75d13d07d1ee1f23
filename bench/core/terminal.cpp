// SPDX-License-Identifier: Apache-2.0
#include "bench/core/terminal.hpp"

#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdlib>
#include <map>

namespace mergewise {
namespace {

constexpr std::size_t kNarrowestTerminal = 80;
constexpr std::size_t kLongestLabel = 20;
constexpr std::size_t kLongestWholeList = 24;  // such as a tensor's shape
constexpr std::size_t kMinRepeats = 3;
constexpr std::size_t kNowhere = std::string_view::npos;
constexpr std::string_view kProgramName = "mergewise ";

std::optional<std::size_t>& configured_columns() {
  static std::optional<std::size_t> columns;
  return columns;
}

// A command without backticks reaches from the line's start, or from a colon, to the line's end.
std::size_t start_of_command(std::string_view line) {
  const std::size_t name = line.find(kProgramName);
  if (name == kNowhere || (name > 0 && line[name - 1] != ' ')) return kNowhere;
  const std::size_t colon = line.rfind(": ", name);
  return line.find_first_not_of(' ', colon == kNowhere ? 0 : colon + 1);
}

// Returns the end of the code, function call or short list that opens at `at`, or else `at`.
std::size_t end_of_span(std::string_view line, std::size_t at, std::size_t width) {
  const auto closed_by = [&](char mark, std::size_t longest) {
    const std::size_t length = line.substr(at + 1, longest).find(mark);
    return length == kNowhere ? at : at + 1 + length;
  };
  if (line[at] == '[') return closed_by(']', kLongestWholeList);
  if (line[at] == '(' && at > 0 && std::isalpha(static_cast<unsigned char>(line[at - 1])) != 0) {
    return closed_by(')', kNowhere);
  }
  if (line[at] != '`' || (at > 0 && line[at - 1] != ' ' && line[at - 1] != '(')) return at;
  // Code that no line could hold is YAML, which may continue on the next line.
  const bool is_command = line.substr(at + 1).starts_with(kProgramName);
  return closed_by('`', is_command ? kNowhere : std::max<std::size_t>(width, 2) - 2);
}

std::size_t end_of_word(std::string_view line, std::size_t at, std::size_t width) {
  while (at < line.size() && (line[at] != ' ' || line.substr(at).starts_with(" %"))) {
    at = end_of_span(line, at, width) + 1;
  }
  return at;
}

// Continuation lines start below the text that follows a dash or a padded label.
std::size_t hanging_indent(std::string_view line) {
  const std::size_t indent = std::min(line.find_first_not_of(' '), kLongestLabel);
  if (line.substr(indent).starts_with("- ")) return indent + 2;
  const std::size_t text = line.find_first_not_of(' ', line.find("  ", indent));
  return text <= kLongestLabel ? text : indent + 4;
}

}  // namespace

std::optional<std::size_t> detect_terminal_columns() {
  const char* variable = std::getenv("COLUMNS");
  const std::string_view setting = variable == nullptr ? "" : variable;
  std::size_t columns = 0;
  if (std::from_chars(setting.begin(), setting.end(), columns).ptr != setting.end()) columns = 0;
  winsize size{};
  if (columns == 0 && ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0) columns = size.ws_col;
  if (columns == 0) return std::nullopt;
  return std::max(columns, kNarrowestTerminal);
}

void set_terminal_columns(std::optional<std::size_t> columns) { configured_columns() = columns; }

std::optional<std::size_t> terminal_columns() { return configured_columns(); }

std::size_t output_columns() { return terminal_columns().value_or(kPipeColumns); }

std::vector<std::string> wrap_words(std::string_view line, std::size_t first_width,
                                    std::size_t width) {
  if (line.size() <= first_width) return {std::string(line)};
  const std::size_t command = start_of_command(line);
  std::vector<std::string> parts;
  std::size_t begin = 0;
  std::size_t end = 0;
  for (std::size_t at = line.find_first_not_of(' '); at != kNowhere;
       at = line.find_first_not_of(' ', end)) {
    const std::size_t next = at >= command ? line.size() : end_of_word(line, at, width);
    if (end > 0 && next - begin > (parts.empty() ? first_width : width)) {
      parts.emplace_back(line.substr(begin, end - begin));
      begin = at;
    }
    end = next;
  }
  parts.emplace_back(line.substr(begin, end - begin));
  return parts;
}

std::string wrap_lines(std::string_view text, std::size_t width) {
  std::string wrapped;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    const std::size_t indent = line.size() > width ? hanging_indent(line) : 0;
    wrapped += join(wrap_words(line, width, width - indent), "\n" + std::string(indent, ' '));
    if (line.size() < text.size()) wrapped += '\n';
    text.remove_prefix(std::min(line.size() + 1, text.size()));
  }
  return wrapped;
}

std::string fit_to_terminal(std::string_view text) {
  return terminal_columns() ? wrap_lines(text, output_columns()) : std::string(text);
}

std::string fit_to_standard_error(std::string_view text) {
  winsize size{};
  if (::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) return std::string(text);
  return wrap_lines(text, std::max<std::size_t>(size.ws_col, kNarrowestTerminal));
}

std::string extract_footnotes(std::vector<std::string>& texts) {
  std::map<std::string, std::size_t> counts;
  for (const std::string& text : texts) ++counts[text];
  std::map<std::string, std::string> marks;
  std::string footnotes;
  for (std::string& text : texts) {
    if (text.empty() || counts[text] < kMinRepeats) continue;
    const auto [mark, is_new] = marks.try_emplace(text, fmt::format("[{}]", marks.size() + 1));
    if (is_new) footnotes += fmt::format("{} {}\n", mark->second, text);
    text = mark->second;
  }
  return wrap_lines(footnotes, output_columns());
}

}  // namespace mergewise
