// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/terminal/progress.hpp"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdio>

namespace mergewise {
namespace {

std::size_t terminal_width() {
  winsize size{};
  const bool known = ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 20;
  return known ? size.ws_col : 80;
}

// Unlike fmt::print() it does not throw when nobody reads any more.
void print_to_stderr(const std::string& text) { std::fputs(text.c_str(), stderr); }

}  // namespace

Progress::Progress(bool enabled) : enabled_(enabled), terminal_(isatty(STDERR_FILENO) != 0) {}

void Progress::show(const std::string& where, const std::string& detail, Nanoseconds time_left) {
  if (!enabled_) return;
  const std::string left = time_left >= 1e9
                               ? fmt::format(", at most {:.0f} s left in this job", time_left / 1e9)
                               : std::string();
  if (terminal_) {
    std::string line = fmt::format("{}{}{}{}", where, left, detail.empty() ? "" : "  ", detail);
    line = line.substr(0, terminal_width() - 1);
    print_to_stderr(fmt::format("\r\x1b[K{}", line));
    open_line_ = true;
  } else if (where != last_where_) {
    print_to_stderr(where + left + "\n");
  }
  std::fflush(stderr);
  last_where_ = where;
}

void Progress::show_state(const std::string& where, const std::string& state, bool last) {
  constexpr std::chrono::seconds kLogInterval(10);
  const auto time = std::chrono::steady_clock::now();
  if (!terminal_ && !last && time < next_state_) return;
  next_state_ = last ? time : time + kLogInterval;
  show(where + ": " + state, "", 0);
}

void Progress::say(const std::string& line) {
  if (!enabled_) return;
  erase_line();
  print_to_stderr(line + "\n");
  std::fflush(stderr);
}

void Progress::end_line() {
  if (open_line_) print_to_stderr("\n");
  open_line_ = false;
}

void Progress::erase_line() {
  if (open_line_) print_to_stderr("\r\x1b[K");
  open_line_ = false;
}

}  // namespace mergewise
