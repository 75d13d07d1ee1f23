// SPDX-License-Identifier: Apache-2.0
// Turns signals into a request for an orderly stop. These are SIGINT, SIGTERM, SIGUSR1 (Slurm's
// warning) and, unless it is ignored, SIGHUP. SIGPIPE is ignored, so a write to a closed pipe fails
// instead of ending the process.
#pragma once

#include "bench/core/units.hpp"

#include <atomic>
#include <functional>
#include <thread>

namespace mergewise {

/// Installs the signal handlers, which are process-wide.
void install_stop_signals();
/// Returns whether a stop signal has arrived. It is async-signal-safe and thread-safe.
[[nodiscard]] bool stop_requested();

/// All ranks throw this together, once they have agreed that one of them received a stop signal.
struct StoppedBySignal {};

/// Forces a shutdown when an orderly stop takes too long. It calls `end` from its own thread after
/// a second signal, or `timeout_ns` after the first one if that is not 0. It first waits one more
/// second for the orderly stop, because `timeout` and impatient users send two signals. Only one
/// instance may exist at a time.
class SecondSignal {
 public:
  SecondSignal(std::function<void()> end, Nanoseconds timeout_ns);
  ~SecondSignal();
  SecondSignal(const SecondSignal&) = delete;
  SecondSignal& operator=(const SecondSignal&) = delete;

  /// Returns whether that last second has begun.
  [[nodiscard]] bool ending() const { return ending_; }

 private:
  std::atomic<bool> ending_{false};
  std::atomic<bool> closing_{false};
  std::thread watcher_;
};

}  // namespace mergewise
