// SPDX-License-Identifier: Apache-2.0
#include "bench/session/stop_signals.hpp"

#include <semaphore.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>

namespace mergewise {
namespace {

// A handler has no argument of ours, so these must be global.
// NOLINTBEGIN(cppcoreguidelines-avoid-non-const-global-variables)
std::atomic<int> signals_seen{0};
struct Wakeup {
  Wakeup() { sem_init(&semaphore, 0, 0); }
  sem_t semaphore{};
} wakeup;
// NOLINTEND(cppcoreguidelines-avoid-non-const-global-variables)
static_assert(std::atomic<int>::is_always_lock_free);

void handle(int) {
  if (++signals_seen != 2) return;
  sem_post(&wakeup.semaphore);
  alarm(20);  // ends a process that hangs even while it saves
}

}  // namespace

void install_stop_signals() {
  struct sigaction action {};
  action.sa_handler = handle;
  sigemptyset(&action.sa_mask);
  action.sa_flags = SA_RESTART;
  for (const int signal : {SIGINT, SIGTERM, SIGUSR1}) sigaction(signal, &action, nullptr);
  struct sigaction inherited {};
  sigaction(SIGHUP, nullptr, &inherited);
  if (inherited.sa_handler != SIG_IGN) sigaction(SIGHUP, &action, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
}

bool stop_requested() { return signals_seen > 0; }

SecondSignal::SecondSignal(std::function<void()> end)
    : watcher_([this, end = std::move(end)] {
        while (!closing_ && signals_seen < 2) sem_wait(&wakeup.semaphore);
        if (!closing_) std::this_thread::sleep_for(std::chrono::seconds(1));
        if (!closing_) end();
      }) {}

SecondSignal::~SecondSignal() {
  closing_ = true;
  sem_post(&wakeup.semaphore);
  watcher_.join();
}

}  // namespace mergewise
