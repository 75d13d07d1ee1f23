// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/shutdown.hpp"

#include "bench/distributed/control/failure_messages.hpp"
#include "bench/runtime/backend/end_process.hpp"

#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <future>
#include <thread>

namespace mergewise {

bool ShutdownHandler::should_report(const RankFailure& failure) const {
  if (!local_launch_) return true;
  if (rank_ == 0) return !failure.rank_0_is_gone();
  return rank_ == 1 && failure.rank_0_is_gone();
}

void ShutdownHandler::remove_rendezvous_dir(const Rendezvous& rendezvous) const {
  std::error_code ignored;
  if (local_launch_ && rank_ == 0) std::filesystem::remove_all(rendezvous.directory, ignored);
}

void ShutdownHandler::remove_rendezvous_dir_at_exit(const Rendezvous& rendezvous) {
  const std::scoped_lock lock(directory_mutex_);
  if (local_launch_) directory_ = rendezvous.directory;
}

void ShutdownHandler::remove_directory() const {
  const std::scoped_lock lock(directory_mutex_);
  std::error_code ignored;
  if (!directory_.empty()) std::filesystem::remove_all(directory_, ignored);
}

void ShutdownHandler::keep_table(std::string table, int descriptor) {
  const std::scoped_lock lock(mutex_);
  table_ = std::move(table);
  table_descriptor_ = descriptor;
}

void ShutdownHandler::keep_remedy(std::string remedy) {
  const std::scoped_lock lock(mutex_);
  remedy_ = std::move(remedy);
}

// Prints from another thread and bypasses stdio's locks, because a write to a pipe that nobody
// reads blocks forever.
void ShutdownHandler::print_table() {
  std::packaged_task<int()> print([this] {
    const std::scoped_lock lock(mutex_);
    return table_.empty() ? 0 : dprintf(table_descriptor_, "%s", table_.c_str());
  });
  const std::future<int> printed = print.get_future();
  std::thread(std::move(print)).detach();
  printed.wait_for(std::chrono::seconds(3));
}

void ShutdownHandler::exit_process() const {
  remove_directory();
  // Launchers such as `srun -K` kill all ranks when the first has failed, and rank 0 has to save.
  if (rank_ != 0 && !local_launch_) std::this_thread::sleep_for(std::chrono::seconds(1));
  end_process(ExitCode::kRunFailed);
}

void ShutdownHandler::stop(const std::string& message) {
  if (rank_ != 0) exit_process();
  std::unique_lock lock(mutex_);
  const std::string remedy = remedy_;
  lock.unlock();
  shut_down({.message = message}, remedy);
}

void ShutdownHandler::stop_together(ControlPlane& control) {
  stopping_ = true;
  stop(stopped_by_signal_message(control.hosts(),
                                 control.all_gather(stop_requested() ? "signal" : "")));
}

void ShutdownHandler::fail(const RankFailure& failure) {
  // If a signal stops all ranks, the first one to exit must not be reported as dead.
  if (stopping_ || second_signal_.ending()) stop();
  shut_down(failure);
}

void ShutdownHandler::shut_down(const RankFailure& failure, const std::string& remedy) {
  if (ended_.exchange(true)) {
    for (;;) pause();
  }
  ResultWriter* writer = writer_;
  std::string kept = writer != nullptr ? "; " + writer->abandon(failure.message) : "";
  std::error_code ignored;
  if (writer == nullptr && std::filesystem::last_write_time(result_, ignored) > started_) {
    kept = "; what was measured is in " + result_.string();
  }
  if (!remedy.empty() && writer != nullptr && writer->saved()) kept += "; " + remedy;
  if (should_report(failure)) {
    // The progress line, and the terminal's ^C behind it, would begin the table's first line.
    if (isatty(STDERR_FILENO) != 0) std::fputs("\r\x1b[K", stderr);
    if (rank_ == 0 || (rank_ == 1 && failure.rank_0_is_gone())) print_table();
    std::fprintf(stderr, "\nmergewise: %s%s\n", failure.message.c_str(), kept.c_str());
  }
  exit_process();
}

}  // namespace mergewise
