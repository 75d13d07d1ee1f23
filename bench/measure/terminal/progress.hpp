// SPDX-License-Identifier: Apache-2.0
// Prints progress to stderr. On a terminal it rewrites one line in place, and elsewhere it prints
// one line for each phase.
#pragma once

#include "bench/core/units.hpp"

#include <chrono>
#include <string>

namespace mergewise {

class Progress {
 public:
  /// Prints nothing unless `enabled`, which callers set on rank 0.
  explicit Progress(bool enabled);
  /// `where` names the job and the phase. `detail` may change after every block of iterations, as
  /// running medians do, so only a terminal shows it.
  void show(const std::string& where, const std::string& detail, Nanoseconds time_left);
  /// Shows how far a long phase has come. A log gets `state` too, but only every few seconds unless
  /// it is the `last` one.
  void show_state(const std::string& where, const std::string& state, bool last = false);
  /// Prints a line that stays, also on a terminal.
  void say(const std::string& line);
  /// Ends the progress line, so that other output starts on a new one.
  void end_line();
  /// Removes it instead, for output that alternates with the progress.
  void erase_line();

 private:
  bool enabled_;
  bool terminal_;
  std::string last_where_;
  bool open_line_ = false;
  std::chrono::steady_clock::time_point next_state_{};
};

}  // namespace mergewise
