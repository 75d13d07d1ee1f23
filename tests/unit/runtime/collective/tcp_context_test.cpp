// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/gloo/tcp_context.hpp"

#include <gloo/common/error.h>
#include <gloo/transport/context.h>
#include <gloo/transport/tcp/loop.h>
#include <gloo/transport/tcp/pair.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <thread>
#include <vector>

namespace mergewise {
namespace {

struct PairLock : gloo::transport::tcp::Pair {
  static std::mutex& of(Pair& pair) { return pair.*&PairLock::m_; }
};

// Later versions of Gloo also pass the event loop to a handler.
void handle_input(auto& pair) {
  if constexpr (requires { pair.handleEvents(EPOLLIN); }) {
    pair.handleEvents(EPOLLIN);
  } else {
    static gloo::transport::tcp::Loop loop;
    pair.handleEvents(loop, EPOLLIN);
  }
}

// Returns how often the handler gave up its core in 50 calls on a locked connection.
long sleeps_of_handler(gloo::transport::Context& context) {
  auto& pair = dynamic_cast<gloo::transport::tcp::Pair&>(*context.createPair(1));
  const std::scoped_lock lock(PairLock::of(pair));
  rusage usage{};
  std::thread([&] {
    for (int i = 0; i < 50; ++i) handle_input(pair);
    getrusage(RUSAGE_THREAD, &usage);
  }).join();
  return usage.ru_nvcsw;
}

TEST(TcpContext, SleepsOnALockedConnectionWhereGlooSpinsAndNeverWaitsForEver) {
  const auto device = gloo::transport::tcp::CreateDevice("127.0.0.1");
  EXPECT_LT(sleeps_of_handler(*device->createContext(0, 2)), 25);
  EXPECT_GT(sleeps_of_handler(*detail::make_tcp_context(device, 0, 2)), 25);
}

// One side of a pair waits for the other to connect, which here never does.
TEST(TcpContext, APairWaitsForItsPeerForOneTimeout) {
  constexpr std::chrono::milliseconds kTimeout(1000);
  std::vector<std::shared_ptr<gloo::transport::Context>> sides;
  for (const int rank : {0, 1}) {
    sides.push_back(
        detail::make_tcp_context(gloo::transport::tcp::CreateDevice("127.0.0.1"), rank, 2));
    sides.back()->setTimeout(kTimeout);
  }
  std::array pairs{sides[0]->createPair(1).get(), sides[1]->createPair(0).get()};
  const auto port = [](const gloo::transport::Pair* pair) {
    const auto& address = dynamic_cast<const gloo::transport::tcp::Address&>(pair->address());
    return reinterpret_cast<const sockaddr_in&>(address.getSockaddr()).sin_port;
  };
  std::ranges::sort(pairs, {}, port);
  const auto begin = std::chrono::steady_clock::now();
  EXPECT_THROW(pairs[0]->connect(pairs[1]->address().bytes()), gloo::IoException);
  const auto waited = std::chrono::steady_clock::now() - begin;
  EXPECT_GE(waited, kTimeout);
  EXPECT_LT(waited, 5 * kTimeout);
}

}  // namespace
}  // namespace mergewise
