// SPDX-License-Identifier: Apache-2.0
// Gloo's handler returns at once if its connection is locked, and epoll then calls it again. On a
// shared core, the event loop has usually just displaced the thread that holds the lock. It would
// spin for a whole time slice, which adds milliseconds to a collective of microseconds.
#include "bench/runtime/collective/gloo/tcp_context.hpp"

#include <gloo/transport/tcp/context.h>
#include <gloo/transport/tcp/device.h>
#include <gloo/transport/tcp/pair.h>
#include <pthread.h>

#include <ctime>
#include <mutex>

namespace mergewise::detail {
namespace {

namespace tcp = gloo::transport::tcp;

// The wait has a timeout, because a thread that closes the connection holds its lock until the
// event loop has made another turn. The timeout uses the wall clock, since glibc 2.28 has no other.
bool wait_until_unlocked(std::mutex& mutex) {
  constexpr long kTimeoutNs = 1'000'000;
  constexpr long kSecondNs = 1'000'000'000;
  timespec until{};
  clock_gettime(CLOCK_REALTIME, &until);
  until.tv_sec += (until.tv_nsec + kTimeoutNs) / kSecondNs;
  until.tv_nsec = (until.tv_nsec + kTimeoutNs) % kSecondNs;
  if (pthread_mutex_timedlock(mutex.native_handle(), &until) != 0) return false;
  mutex.unlock();
  return true;
}

// The handler's parameters differ between versions of Gloo, so they are deduced from its type.
template <typename Handler>
class WaitingPair;

template <typename... Events>
class WaitingPair<void (tcp::Pair::*)(Events...)> final : public tcp::Pair {
 public:
  using tcp::Pair::Pair;

  // The event loop must forget this object before its type reverts to the base class.
  ~WaitingPair() override {
    const std::scoped_lock lock(m_);
    if (state_ != CLOSED) tcp::Pair::changeState(CLOSED);
  }

  void handleEvents(Events... events) override {
    if (wait_until_unlocked(m_)) tcp::Pair::handleEvents(events...);
  }

 private:
  // Gloo's own wait lasts five timeouts. Its newer versions also give up after one elsewhere, so a
  // pair cannot be made with a shorter timeout instead.
  void waitUntilConnected(std::unique_lock<std::mutex>& lock, bool uses_timeout) override {
    const auto has_ended = [this] { return ex_ != nullptr || state_ >= CONNECTED; };
    if (uses_timeout && !cv_.wait_for(lock, timeout_, has_ended))
      signalAndThrowException("Connect timeout " + peer_.str());
    tcp::Pair::waitUntilConnected(lock, uses_timeout);
  }
};

class WaitingContext final : public tcp::Context {
 public:
  using tcp::Context::Context;
  using tcp::Context::createPair;

  std::unique_ptr<gloo::transport::Pair>& createPair(int peer) override {
    auto& pair = pairs_.at(static_cast<std::size_t>(peer));
    pair = std::make_unique<WaitingPair<decltype(&tcp::Pair::handleEvents)>>(this, device_.get(),
                                                                             peer, getTimeout());
    return pair;
  }
};

}  // namespace

std::shared_ptr<gloo::transport::Context> make_tcp_context(
    const std::shared_ptr<gloo::transport::Device>& device, int rank, int ranks) {
  return std::make_shared<WaitingContext>(std::static_pointer_cast<tcp::Device>(device), rank,
                                          ranks);
}

}  // namespace mergewise::detail
