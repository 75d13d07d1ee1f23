// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/stop_signals.hpp"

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
  const int seen = ++signals_seen;
  sem_post(&wakeup.semaphore);
  if (seen == 2) alarm(20);  // ends a process that hangs even while it saves
}

}  // namespace

void install_stop_signals() {
  struct sigaction action{};
  action.sa_handler = handle;
  sigemptyset(&action.sa_mask);
  action.sa_flags = SA_RESTART;
  for (const int signal : {SIGINT, SIGTERM, SIGUSR1}) sigaction(signal, &action, nullptr);
  struct sigaction inherited{};
  sigaction(SIGHUP, nullptr, &inherited);
  if (inherited.sa_handler != SIG_IGN) sigaction(SIGHUP, &action, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
}

bool stop_requested() { return signals_seen > 0; }

SecondSignal::SecondSignal(std::function<void()> end, Nanoseconds timeout_ns)
    : watcher_([this, timeout_ns, end = std::move(end)] {
        while (!closing_ && signals_seen < 1) sem_wait(&wakeup.semaphore);
        const Stamp until = now() + static_cast<Stamp>(timeout_ns);
        while (!closing_ && signals_seen < 2 && (timeout_ns == 0 || now() < until)) {
          std::this_thread::sleep_for(std::chrono::milliseconds(10));
        }
        ending_ = !closing_;
        if (!closing_) std::this_thread::sleep_for(std::chrono::seconds(1));
        if (!closing_) end();
      }) {}

SecondSignal::~SecondSignal() {
  closing_ = true;
  sem_post(&wakeup.semaphore);
  watcher_.join();
}

}  // namespace mergewise
