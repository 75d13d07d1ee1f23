// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/star_control_plane.hpp"

#include "bench/core/error.hpp"
#include "bench/distributed/net/tcp_info.hpp"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace mergewise::detail {
namespace {

constexpr int kClockRounds = 10;
constexpr Stamp kCloseTimeout = 1'000'000'000;

}  // namespace

StarControlPlane::StarControlPlane(const RankIdentity& identity, Channel channel, Welcome welcome,
                                   Nanoseconds timeout_ns, FailureHandler on_failure,
                                   std::unique_ptr<Coordinator> coordinator)
    : rank_(identity.rank),
      size_(identity.size),
      welcome_(std::move(welcome)),
      timeouts_(timeout_ns),
      on_failure_(std::move(on_failure)),
      heard_(now()),
      last_wakeup_(heard_),
      channel_(std::move(channel)),
      coordinator_(std::move(coordinator)) {
  thread_ = start_thread_without_signals(
      "mw-control", [](void* self) { static_cast<StarControlPlane*>(self)->run(); }, this);
}

StarControlPlane::~StarControlPlane() {
  stopping_ = true;
  waker_.wake();
  thread_.join();
  channel_.close();  // The coordinator is destroyed next, and waits for its channels to close.
}

// --- The background thread.

void StarControlPlane::run() {
  while (!stopping_) {
    wait_for_messages();
    const Stamp at = now();
    // This process was itself suspended, so rank 0's silence means nothing.
    if (at - last_wakeup_ > timeouts_.stall / 2) heard_ = at;
    last_wakeup_ = at;
    if (!receive_messages()) return;
    if (at - last_heartbeat_ >= timeouts_.heartbeat) {
      last_heartbeat_ = at;
      send_status();
    }
    if (at - heard_ > timeouts_.stall) return give_up_on_rank0(at - heard_);
  }
  send(MessageKind::kGoodbye, {});
  close_gracefully({&channel_}, now() + kCloseTimeout);
}

void StarControlPlane::wait_for_messages() {
  std::vector<pollfd> fds{{waker_.fd(), POLLIN, 0}, {channel_.fd(), POLLIN, 0}};
  {
    const std::lock_guard lock(mutex_);
    if (channel_.sending()) fds[1].events = POLLIN | POLLOUT;
  }
  poll_until(fds, last_heartbeat_ + timeouts_.heartbeat);
  waker_.clear();
  const std::lock_guard lock(mutex_);
  channel_.flush();
}

bool StarControlPlane::receive_messages() {
  const bool open = channel_.receive();
  const Stamp at = now();
  try {
    while (const auto message = channel_.next()) {
      heard_ = at;
      if (!handle(*message, at)) return false;
    }
  } catch (const BackendError& error) {
    fail({.message = error.what()});
    return false;
  }
  if (!open) fail(rank_died_failure(hosts(), {0}, status()));
  return open;
}

bool StarControlPlane::handle(const Message& message, Stamp at) {
  switch (message.kind) {
    case MessageKind::kStatus:
      if (!single_host()) send(MessageKind::kEcho, message.body);
      return true;
    case MessageKind::kStatusRequest:
      send_status();
      // Report once more before rank 0 decides. A rank between two blocks is stuck in a bucket by
      // then.
      last_heartbeat_ = std::min(last_heartbeat_, at + timeouts_.window / 2 - timeouts_.heartbeat);
      return true;
    case MessageKind::kReply: {
      Reply reply = Reply::decode(message.body);
      const std::lock_guard lock(mutex_);
      const std::int64_t id = reply.id;
      answers_[id] = {std::move(reply), at};
      changed_.notify_all();
      return true;
    }
    case MessageKind::kFailure:
      send(MessageKind::kFailureSeen, {});
      fail(decode_failure(message.body));
      return false;
    case MessageKind::kGoodbye: {
      const std::lock_guard lock(mutex_);
      rank0_left_ = true;
      channel_.close();
      changed_.notify_all();
      return false;
    }
    default:
      throw BackendError(
          fmt::format("rank 0 sent a message of unknown kind {}", static_cast<int>(message.kind)));
  }
}

void StarControlPlane::send_status() { send(MessageKind::kStatus, status().encode()); }

void StarControlPlane::give_up_on_rank0(Stamp silence) {
  const RankFailure failure = host_is_silent(channel_.fd(), silence / 2)
                                  ? lost_contact_failure(hosts(), {rank_}, {0}, silence, status())
                                  : rank_stalled_failure(hosts(), {0}, silence, status());
  // If rank 0 resumes later, it reads this before it finds the connection closed.
  send(MessageKind::kFailure, encode_failure(failure));
  fail(failure);
}

void StarControlPlane::fail(const RankFailure& failure) {
  {
    const std::lock_guard lock(mutex_);
    failure_ = failure;
    changed_.notify_all();
  }
  if (on_failure_) on_failure_(failure);
}

// --- The caller's thread.

void StarControlPlane::send(MessageKind kind, std::string_view body) {
  bool left = false;
  {
    const std::lock_guard lock(mutex_);
    channel_.send(kind, body);
    left = channel_.sending();
  }
  if (left) waker_.wake();  // The thread sends the rest as the socket takes it.
}

StarControlPlane::Answer StarControlPlane::await(std::int64_t id) {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return answers_.contains(id) || failure_ || rank0_left_; });
  const auto found = answers_.find(id);
  if (found != answers_.end()) {
    Answer answer = std::move(found->second);
    answers_.erase(found);
    if (answer.reply.failed) throw BackendError(answer.reply.body);
    return answer;
  }
  if (failure_) throw BackendError(failure_->message);
  throw BackendError(fmt::format(
      "rank 0 left before rank {} was done: look at rank 0's own output for the reason", rank_));
}

std::int64_t StarControlPlane::new_id(int count) {
  const std::lock_guard lock(mutex_);
  return std::exchange(next_id_, next_id_ + count);
}

std::int64_t StarControlPlane::enter(CallKind kind, std::string_view body, int replies) {
  // Rank 0 sends the body of any other call to every rank.
  const int copies = kind == CallKind::kGather ? 1 : size_;
  const std::size_t limit = Channel::kLimit / static_cast<std::size_t>(copies) - 64;
  if (body.size() > limit) {
    throw BackendError(fmt::format("{} bytes are too many for {} between {} ranks (limit {})",
                                   body.size(), to_string(kind), size_, limit));
  }
  const Call call{new_id(replies), next_sequence_++, kind, std::string(body)};
  send(MessageKind::kCall, call.encode());
  return call.id;
}

std::string StarControlPlane::exchange(CallKind kind, std::string_view body) {
  return await(enter(kind, body)).reply.body;
}

void StarControlPlane::barrier() { exchange(CallKind::kBarrier, {}); }

std::string StarControlPlane::broadcast(std::string_view mine) {
  return exchange(CallKind::kBroadcast, rank_ == 0 ? mine : std::string_view{});
}

std::vector<std::string> StarControlPlane::gather(std::string_view mine) {
  if (rank_ != 0) {
    exchange(CallKind::kGather, mine);
    return {};
  }
  const std::int64_t first = enter(CallKind::kGather, mine, size_);
  std::vector<std::string> parts;
  for (int rank = 0; rank < size_; ++rank) parts.push_back(await(first + rank).reply.body);
  return parts;
}

std::vector<std::string> StarControlPlane::all_gather(std::string_view mine) {
  const std::string all = exchange(CallKind::kAllGather, mine);
  Reader reader(all);
  std::vector<std::string> parts;
  for (int rank = 0; rank < size_; ++rank) parts.push_back(reader.text());
  return parts;
}

void StarControlPlane::set(const std::string& key, std::string_view value) {
  send(MessageKind::kSet, Writer().text(key).text(value).take());
}

std::string StarControlPlane::get(const std::string& key) {
  const std::int64_t id = new_id();
  send(MessageKind::kGet, Writer().number(id).text(key).take());
  return await(id).reply.body;
}

RankFailure StarControlPlane::report_failure(const std::string& message) {
  send_status();
  if (const TimedOut library = *timeout_flag(); library != TimedOut::kNothing)
    send(MessageKind::kTimedOut, Writer().number(static_cast<std::int64_t>(library)).take());
  send(MessageKind::kReport, message);
  const Stamp limit =
      timeouts_.grace + timeouts_.window + timeouts_.notify_timeout + timeouts_.grace;
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, std::chrono::nanoseconds(limit), [&] { return failure_ || rank0_left_; });
  return failure_ ? *failure_ : rank_error_failure(hosts(), rank_, message, status(), {});
}

ClockSample StarControlPlane::sample_clock() {
  if (rank_ == 0) return {now(), 0, 0};
  ClockSample best;
  Stamp min_trip = 0;
  for (int round = 0; round < kClockRounds; ++round) {
    const std::int64_t id = new_id();
    const Stamp sent = now();
    send(MessageKind::kPing, Writer().number(id).take());
    const Answer answer = await(id);
    const Stamp trip = answer.arrived - sent;
    if (round > 0 && trip >= min_trip) continue;
    min_trip = trip;
    const Stamp theirs = Reader(answer.reply.body).number();
    const Stamp middle = sent + trip / 2;
    best = {middle, static_cast<Nanoseconds>(middle - theirs), static_cast<Nanoseconds>(trip) / 2};
  }
  return best;
}

}  // namespace mergewise::detail
