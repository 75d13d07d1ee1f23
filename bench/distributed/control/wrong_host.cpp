// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/wrong_host.hpp"

#include "bench/distributed/control/bootstrap.hpp"
#include "bench/distributed/net/host_name.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace mergewise::detail {
namespace {

// A datagram is one of these lines and a text, so that those of other jobs and programs are
// ignored.
std::string call_line(const std::string& job) { return fmt::format("mergewise-call {}\n", job); }
std::string answer_line(const std::string& job) {
  return fmt::format("mergewise-answer {}\n", job);
}

void send_datagram(const Descriptor& socket, const Endpoint& to, const std::string& text) {
  // A lost datagram is sent again, and otherwise the timeout names the missing ranks.
  sendto(socket.get(), text.data(), text.size(), 0, to.address(), to.length);
}

std::optional<std::string> take_datagram(const Descriptor& socket, const std::string& line,
                                         Endpoint& from) {
  std::array<char, 2048> bytes{};
  from.length = sizeof from.storage;
  const ssize_t got =
      recvfrom(socket.get(), bytes.data(), bytes.size(), 0, from.address(), &from.length);
  const std::string text(bytes.data(), static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
  if (!text.starts_with(line)) return std::nullopt;
  return text.substr(line.size());
}

}  // namespace

WrongHostProbe::WrongHostProbe(const Rendezvous& rendezvous, const std::vector<Endpoint>& endpoints)
    : job_(rendezvous.job) {
  if (std::ranges::any_of(endpoints, is_own)) return;
  for (const Endpoint& endpoint : endpoints)
    targets_.emplace_back(endpoint, datagram_socket(endpoint, 0, true));
}

std::optional<std::string> WrongHostProbe::answer() {
  for (const auto& [endpoint, socket] : targets_) {
    Endpoint from;
    if (auto reason = take_datagram(socket, answer_line(job_), from)) return reason;
    send_datagram(socket, endpoint, call_line(job_) + host_name());
  }
  return std::nullopt;
}

std::optional<std::string> WrongHostListener::look(const Rendezvous& rendezvous,
                                                   const std::vector<Endpoint>& endpoints,
                                                   int rank) {
  for (const Endpoint& endpoint : endpoints) {
    if (socket_ || (endpoint.loopback() && is_literal(rendezvous.host)) || !is_own(endpoint))
      continue;
    // A host's own name may resolve to 127.0.1.1 there, while rank 0 probes its real address.
    socket_ = datagram_socket(endpoint, endpoint.port(), endpoint.loopback());
  }
  if (!socket_) return std::nullopt;
  Endpoint from;
  const auto caller = take_datagram(socket_, call_line(rendezvous.job), from);
  if (!caller) return std::nullopt;
  std::string reason = fmt::format(
      "the rendezvous {} is on {}, the host of rank {}, but rank 0 runs on {}: name the host of "
      "rank 0 in MASTER_ADDR or --rendezvous",
      describe(rendezvous), host_name(), rank, *caller);
  send_datagram(socket_, from, answer_line(rendezvous.job) + reason);
  return reason;
}

}  // namespace mergewise::detail
