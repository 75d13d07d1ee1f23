// SPDX-License-Identifier: Apache-2.0
// Shuts a rank down after a failure or a stop signal. Exactly one thread saves the partial result,
// prints one message and exits the process.
#pragma once

#include "bench/core/error.hpp"
#include "bench/distributed/control/control_plane.hpp"
#include "bench/distributed/control/rank.hpp"
#include "bench/measure/run/result_writer.hpp"
#include "bench/measure/run/stop_signals.hpp"

#include <atomic>
#include <mutex>
#include <string>

namespace mergewise {

/// The class is thread-safe. Only rank 0 has a result writer, which may be set after construction.
class ShutdownHandler {
 public:
  /// With `local_launch` the ranks share one stderr, so only one of them prints. Otherwise each
  /// rank prints to its own log. `result` is the file that rank 0 writes, which the other ranks
  /// name if rank 0 dies. If `timeout_ns` is not 0, the shutdown is forced that long after the
  /// first stop signal.
  ShutdownHandler(int rank, bool local_launch, std::filesystem::path result = {},
                  Nanoseconds timeout_ns = 0)
      : rank_(rank),
        local_launch_(local_launch),
        result_(std::move(result)),
        second_signal_([this] { stop(); }, timeout_ns) {}

  ~ShutdownHandler() { remove_directory(); }
  ShutdownHandler(const ShutdownHandler&) = delete;
  ShutdownHandler& operator=(const ShutdownHandler&) = delete;

  void set_writer(ResultWriter* writer) { writer_ = writer; }

  /// Stores the table of finished cases. A failure prints it to `descriptor` before its message.
  void keep_table(std::string table, int descriptor);
  /// Stores the end of the message after a stop signal, which says what is left to do.
  void keep_remedy(std::string remedy);

  /// Removes the rendezvous directory of local ranks, which a killed launcher would leave behind.
  /// Call it after the rendezvous.
  void remove_rendezvous_dir(const Rendezvous& rendezvous) const;
  /// Has that directory removed whenever this rank exits. Call it before the rendezvous.
  void remove_rendezvous_dir_at_exit(const Rendezvous& rendezvous);

  /// Saves the unfinished cases with the failure's message as their reason, prints it, and exits
  /// with code 3. A second caller blocks until the process has exited.
  [[noreturn]] void fail(const RankFailure& failure);

  /// Shuts down like fail() after a stop signal. Only rank 0 prints a message.
  [[noreturn]] void stop(const std::string& message = "stopped by a signal");
  /// Shuts down like stop(), and names the ranks that received the signal. All ranks must call
  /// this, once they all know of the signal.
  [[noreturn]] void stop_together(ControlPlane& control);

  /// Returns whether this rank prints the message. Under an external launcher every rank does.
  /// Otherwise rank 0 does, or rank 1 if rank 0 died or stalled.
  [[nodiscard]] bool should_report(const RankFailure& failure) const;

 private:
  [[noreturn]] void shut_down(const RankFailure& failure, const std::string& remedy = "");
  void print_table();
  void remove_directory() const;
  [[noreturn]] void exit_process() const;

  int rank_;
  bool local_launch_;
  std::filesystem::path result_;
  std::filesystem::file_time_type started_ = std::filesystem::file_time_type::clock::now();
  std::atomic<ResultWriter*> writer_{nullptr};
  mutable std::mutex directory_mutex_;
  std::filesystem::path directory_;
  std::mutex mutex_;  // guards the next three members
  std::string remedy_;
  std::string table_;
  int table_descriptor_ = -1;
  std::atomic<bool> ended_{false};
  std::atomic<bool> stopping_{false};
  SecondSignal second_signal_;
};

}  // namespace mergewise
