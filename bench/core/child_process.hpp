// SPDX-License-Identifier: Apache-2.0
// Runs a short-lived child process with a deadline, and collects its output.
#pragma once

#include "bench/core/units.hpp"

#include <filesystem>
#include <functional>
#include <string>
#include <vector>

namespace mergewise {

struct ChildOptions {
  Stamp deadline = 0;  ///< on the clock of now()
  /// It is called every few milliseconds. The child is killed if it returns true or throws.
  std::function<bool()> stop_requested{};
  std::string input{};          ///< the child's standard input
  std::filesystem::path log{};  ///< If it is set, this file also has the standard error.
  /// A program then gets a process group of its own, and none of our sockets. The group is killed
  /// when the program ends or is stopped, and when this process ends in any way.
  bool isolated = false;
};

inline constexpr Bytes kMaxChildOutput = Bytes{256} << 20;

struct ChildResult {
  enum class Kind { kExited, kCrashed, kTimedOut, kInterrupted, kTooMuchOutput, kNotStarted };
  Kind kind = Kind::kExited;
  int code = 0;  ///< the exit code, the signal, or the errno of kNotStarted
  std::string output{};
  std::string errors{};

  [[nodiscard]] bool succeeded() const { return kind == Kind::kExited && code == 0; }
};

/// Runs a program, which is looked for on PATH. Unless it is isolated, it stays in our process
/// group, so Ctrl-C reaches it. If it is killed, so are its descendants. Any thread may call this.
[[nodiscard]] ChildResult run_program_as_child(std::vector<std::string> words,
                                               const ChildOptions& options);

/// Runs `work` in a fork with its own session, and then kills what is left of that session. `work`
/// returns the exit code. The process must have no other thread.
[[nodiscard]] ChildResult run_in_fork(const std::function<int()>& work,
                                      const ChildOptions& options);

/// Returns an argv, which points into `words`.
[[nodiscard]] std::vector<char*> argv_of(std::vector<std::string>& words);

/// Returns the last `most` lines of an output that are not blank, without their line ends.
[[nodiscard]] std::vector<std::string> last_lines(std::string_view text,
                                                  std::size_t most = SIZE_MAX);

}  // namespace mergewise
