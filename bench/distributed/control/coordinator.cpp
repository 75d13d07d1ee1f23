// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/coordinator.hpp"

#include "bench/core/error.hpp"
#include "bench/distributed/net/tcp_info.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>

#include <algorithm>
#include <utility>

namespace mergewise::detail {
namespace {

constexpr Stamp kCoordinatorCloseTimeout = 1'000'000'000;

}  // namespace

std::thread start_thread_without_signals(const char* name, void (*body)(void*), void* argument) {
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);  // Inherited by the new thread.
  std::thread thread(body, argument);
  pthread_setname_np(thread.native_handle(), name);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return thread;
}

Coordinator::Coordinator(std::vector<Channel> channels, Hosts hosts, Nanoseconds timeout_ns)
    : hosts_(std::move(hosts)), timeouts_(timeout_ns) {
  last_wakeup_ = now();
  for (Channel& channel : channels) {
    Member member;
    member.channel = std::move(channel);
    member.is_remote = leaves_host(member.channel.fd());
    if (member.is_remote && interface_.empty()) interface_ = interface_under(member.channel.fd());
    member.heard = last_wakeup_;
    members_.push_back(std::move(member));
  }
  thread_ = start_thread_without_signals(
      "mw-hub", [](void* coordinator) { static_cast<Coordinator*>(coordinator)->run(); }, this);
}

Coordinator::~Coordinator() {
  stopping_ = true;
  waker_.wake();
  thread_.join();
}

void Coordinator::run() {
  while (!stopping_) {
    wait_for_messages();
    const Stamp at = now();
    // This process was itself suspended, so the silence of the other ranks means nothing.
    if (at - last_wakeup_ > timeouts_.stall / 2) {
      for (Member& member : members_) member.heard = at;
    }
    last_wakeup_ = at;
    for (int rank = 0; rank < static_cast<int>(members_.size()); ++rank) read(rank);
    if (at - last_heartbeat_ >= timeouts_.heartbeat) {
      last_heartbeat_ = at;
      send_all(MessageKind::kStatus, Writer().number(at).take());
      watch_links(at);
    }
    answer_gets(at);
    watch(at);
    notify_rank0(at);
  }
  leave();
}

void Coordinator::wait_for_messages() {
  std::vector<pollfd> fds{{waker_.fd(), POLLIN, 0}};
  for (const Member& member : members_) {
    if (!member.channel.open()) continue;
    const short wanted = member.channel.sending() ? POLLIN | POLLOUT : POLLIN;
    fds.push_back({member.channel.fd(), wanted, 0});
  }
  Stamp until = last_heartbeat_ + timeouts_.heartbeat;
  if (decide_at_) until = std::min(until, *decide_at_);
  if (notify_rank0_at_ != 0) until = std::min(until, notify_rank0_at_);
  poll_until(fds, until);
  waker_.clear();
}

void Coordinator::read(int rank) {
  Member& member = members_[static_cast<std::size_t>(rank)];
  if (!member.channel.open()) return;
  member.channel.flush();
  bool open = member.channel.receive();
  try {
    while (member.channel.open()) {
      const auto message = member.channel.next();
      if (!message) break;
      member.heard = now();
      handle(rank, *message, member.heard);
    }
  } catch (const BackendError&) {
    open = false;  // A rank that sends malformed messages counts as lost.
  }
  if (open || !member.channel.open()) return;
  member.channel.close();
  member.lost = true;
  suspect(now() + timeouts_.window);
}

void Coordinator::handle(int rank, const Message& message, Stamp at) {
  Member& member = members_[static_cast<std::size_t>(rank)];
  Reader reader(message.body);
  switch (message.kind) {
    case MessageKind::kStatus: {
      const Status before = std::exchange(member.status, Status::decode(message.body));
      const bool is_awaited = calls_since_ && !member.call;
      if (is_awaited && member.status.progress > before.progress) calls_since_ = at;
      return;
    }
    case MessageKind::kEcho:
      if (member.is_remote) slowdown_.echoed(at, rank, at - reader.number(0, at));
      return;
    case MessageKind::kCall:
      return take_call(rank, Call::decode(message.body));
    case MessageKind::kPing:
      return reply(rank, reader.number(), false, Writer().number(at).take());
    case MessageKind::kSet: {
      const std::string key = reader.text();
      store_[key] = reader.text();
      return;
    }
    case MessageKind::kGet: {
      const std::int64_t id = reader.number();
      gets_.push_back({rank, id, reader.text(), at + timeouts_.timeout});
      return;
    }
    case MessageKind::kTimedOut:
      member.timed_out = static_cast<TimedOut>(reader.number());
      return;
    case MessageKind::kReport:
      if (reports_.empty()) first_report_at_ = at;
      reports_.emplace_back(rank, message.body);
      return suspect(at + timeouts_.grace);
    case MessageKind::kFailure:
      // This process was suspended and has resumed. The ranks that gave up on it did not die.
      member.told = true;
      return announce_failure(decode_failure(message.body));
    case MessageKind::kFailureSeen:
      member.told = true;
      return;
    case MessageKind::kGoodbye:
      member.left = true;
      member.channel.close();
      return;
    default:
      throw BackendError(fmt::format("rank {} sent a message of unknown kind {}", rank,
                                     static_cast<int>(message.kind)));
  }
}

void Coordinator::take_call(int rank, Call call) {
  // Some ranks already know of the failure, so no collective call may succeed any more.
  if (failure_) return;
  const int first = [&] {
    for (int other = 0; other < static_cast<int>(members_.size()); ++other) {
      if (members_[static_cast<std::size_t>(other)].call) return other;
    }
    return -1;
  }();
  if (first < 0) {
    calls_since_ = now();
  } else {
    const Call& before = *members_[static_cast<std::size_t>(first)].call;
    if (before.kind != call.kind || before.sequence != call.sequence) {
      return announce_failure(call_mismatch_failure(first, before, rank, call));
    }
  }
  members_[static_cast<std::size_t>(rank)].call = std::move(call);
  answer_calls();
}

void Coordinator::answer_calls() {
  for (const Member& member : members_) {
    if (!member.call) return;
  }
  const CallKind kind = members_[0].call->kind;
  const std::int64_t id_of_rank0 = members_[0].call->id;
  std::string body;
  if (kind == CallKind::kBroadcast) body = members_[0].call->body;
  if (kind == CallKind::kAllGather) {
    Writer all;
    for (const Member& member : members_) all.text(member.call->body);
    body = all.take();
  }
  for (int rank = 0; rank < static_cast<int>(members_.size()); ++rank) {
    Member& member = members_[static_cast<std::size_t>(rank)];
    const bool gathers = kind == CallKind::kGather;
    if (gathers) reply(0, id_of_rank0 + rank, false, std::move(member.call->body));
    if (!gathers || rank != 0) reply(rank, member.call->id, false, body);
    member.call.reset();
  }
  calls_since_.reset();
  slowdown_.agreed(now());
}

void Coordinator::answer_gets(Stamp at) {
  std::erase_if(gets_, [&](const Get& get) {
    const auto found = store_.find(get.key);
    if (found != store_.end()) {
      reply(get.rank, get.id, false, found->second);
    } else if (at >= get.until) {
      reply(get.rank, get.id, true,
            fmt::format("no rank published '{}' within {}", get.key,
                        human_time(static_cast<Nanoseconds>(timeouts_.timeout))));
    } else {
      return false;
    }
    return true;
  });
}

void Coordinator::reply(int rank, std::int64_t id, bool failed, std::string body) {
  members_[static_cast<std::size_t>(rank)].channel.send(
      MessageKind::kReply, Reply{id, failed, std::move(body)}.encode());
}

void Coordinator::send_all(MessageKind kind, const std::string& body, int first_rank) {
  for (std::size_t rank = static_cast<std::size_t>(first_rank); rank < members_.size(); ++rank) {
    members_[rank].channel.send(kind, body);
  }
}

void Coordinator::leave() {
  std::vector<Channel*> channels;
  for (Member& member : members_) {
    if (!member.here()) continue;
    member.channel.send(MessageKind::kGoodbye);
    channels.push_back(&member.channel);
  }
  close_gracefully(channels,
                   now() + (failure_ ? timeouts_.notify_timeout : kCoordinatorCloseTimeout));
}

}  // namespace mergewise::detail
