// SPDX-License-Identifier: Apache-2.0
// Prints progress to stderr. On a terminal it rewrites one line in place, and elsewhere it prints
// one line for each phase.
#pragma once

#include "bench/core/units.hpp"

#include <string>

namespace mergewise {

class Progress {
 public:
  /// Prints nothing unless `enabled`, which callers set on rank 0.
  explicit Progress(bool enabled);
  /// `where` names the job and the phase. `detail` may change after every block of iterations, as
  /// running medians do, so only a terminal shows it.
  void show(const std::string& where, const std::string& detail, Nanoseconds time_left);
  /// Ends the progress line, so that other output starts on a new one.
  void end_line();
  /// Removes it instead, for output that alternates with the progress.
  void erase_line();

 private:
  bool enabled_;
  bool terminal_;
  std::string last_where_;
  bool open_line_ = false;
};

}  // namespace mergewise
