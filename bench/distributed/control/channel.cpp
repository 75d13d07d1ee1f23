// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/channel.hpp"

#include "bench/core/error.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <vector>

namespace mergewise::detail {
namespace {

constexpr std::size_t kHeader = 5;  // 4 bytes of length, 1 of kind

}  // namespace

void append_message(std::string& bytes, MessageKind kind, std::string_view body) {
  const auto length = static_cast<std::uint32_t>(body.size());
  for (int shift = 0; shift < 32; shift += 8) {
    bytes.push_back(static_cast<char>((length >> shift) & 0xff));
  }
  bytes.push_back(static_cast<char>(kind));
  bytes.append(body);
}

std::optional<Message> Inbox::next(std::size_t limit) {
  const std::string_view rest = std::string_view(bytes_).substr(taken_);
  if (rest.size() < kHeader) return std::nullopt;
  std::uint32_t length = 0;
  for (int i = 3; i >= 0; --i) length = (length << 8) | static_cast<unsigned char>(rest[i]);
  if (length > limit) {
    throw BackendError(fmt::format(
        "a message of {} bytes came on the control connection (limit {}): it is not mergewise's",
        length, limit));
  }
  if (rest.size() < kHeader + length) return std::nullopt;
  Message message{static_cast<MessageKind>(rest[4]), std::string(rest.substr(kHeader, length))};
  taken_ += kHeader + length;
  if (taken_ == bytes_.size()) {
    clear();
  } else if (taken_ > (1U << 20) && taken_ > bytes_.size() / 2) {
    // Waiting for half keeps the copying linear when many large messages have arrived.
    bytes_.erase(0, taken_);
    taken_ = 0;
  }
  return message;
}

void Inbox::clear() {
  bytes_.clear();
  taken_ = 0;
}

void Channel::send(MessageKind kind, std::string_view body) {
  if (body.size() > limit_) {
    throw BackendError(
        fmt::format("a message of {} bytes is too large for the control connection (limit {})",
                    body.size(), limit_));
  }
  if (!open()) return;
  append_message(out_, kind, body);
  flush();
}

void Channel::flush() {
  while (open() && sending()) {
    const ssize_t done = ::send(socket_.get(), out_.data() + sent_, out_.size() - sent_,
                                MSG_NOSIGNAL | MSG_DONTWAIT);
    if (done < 0 && errno == EINTR) continue;
    if (done < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return;
    if (done < 0) break;  // The connection is broken, so drop the data.
    sent_ += static_cast<std::size_t>(done);
  }
  out_.clear();
  sent_ = 0;
}

void Channel::end_sending() {
  if (open()) shutdown(socket_.get(), SHUT_WR);
}

bool Channel::receive() {
  if (!open()) return false;
  std::array<char, 16384> chunk;
  for (;;) {
    const ssize_t got = recv(socket_.get(), chunk.data(), chunk.size(), MSG_DONTWAIT);
    if (got > 0) {
      in_.append({chunk.data(), static_cast<std::size_t>(got)});
      // Return early from a flood of data, so that next() can enforce the size limit.
      if (in_.size() > limit_ + kHeader) return true;
      continue;
    }
    if (got < 0 && errno == EINTR) continue;
    return got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK);
  }
}

void close_gracefully(const std::vector<Channel*>& channels, Stamp until) {
  for (bool waiting = true; waiting;) {
    std::vector<pollfd> fds;
    for (Channel* channel : channels) {
      if (!channel->open()) continue;
      channel->flush();
      if (!channel->sending()) channel->end_sending();
      const short wanted = channel->sending() ? POLLIN | POLLOUT : POLLIN;
      fds.push_back({channel->fd(), wanted, 0});
    }
    if (fds.empty() || now() >= until) break;
    poll_until(fds, until);
    for (Channel* channel : channels) {
      if (channel->open() && !channel->receive()) channel->close();
      channel->discard();
    }
  }
  for (Channel* channel : channels) channel->close();
}

}  // namespace mergewise::detail
