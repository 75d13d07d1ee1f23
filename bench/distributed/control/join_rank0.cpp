// SPDX-License-Identifier: Apache-2.0
// Implements the rendezvous for every rank except rank 0. The rank retries until rank 0 answers.
#include "bench/core/error.hpp"
#include "bench/distributed/control/bootstrap.hpp"
#include "bench/distributed/control/rendezvous_file.hpp"
#include "bench/distributed/control/wrong_host.hpp"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <optional>
#include <utility>

namespace mergewise::detail {
namespace {

constexpr Stamp kSecond = 1'000'000'000;
constexpr Stamp kRetryInterval = 50'000'000;
// All ranks knock at all hosts, so a larger job does that less often.
constexpr Stamp kPauseForEachHost = 5'000'000;

/// Waits for the next message. Returns nullopt if the peer closes or sends malformed data, if
/// `until` is reached, or if a stop is requested.
std::optional<Message> await(Channel& channel, Stamp until, const Rendezvous& rendezvous) {
  try {
    for (;;) {
      const bool open = channel.receive();
      if (auto message = channel.next()) return message;
      if (!open || now() >= until || should_stop(rendezvous)) return std::nullopt;
      std::vector<pollfd> fds{{channel.fd(), POLLIN, 0}};
      poll_until(fds, std::min(until, now() + kPollIntervalNs));
    }
  } catch (const BackendError&) {
    return std::nullopt;
  }
}

class RendezvousClient {
 public:
  RendezvousClient(const RankIdentity& identity, const Rendezvous& rendezvous,
                   const NetworkOptions& network)
      : identity_(identity),
        rendezvous_(rendezvous),
        network_(network),
        timeout_ns_(network.timeout_ns),
        until_(now() + static_cast<Stamp>(network.timeout_ns)),
        warn_at_(now() + std::min(kMaxStartSkew, static_cast<Stamp>(network.timeout_ns / 4))),
        widen_at_(now() + std::min(kSecond, static_cast<Stamp>(network.timeout_ns / 4))) {
    try {
      own_ = own_addresses(network);
    } catch (const InputError& error) {
      // The rank still contacts rank 0, so that the others learn of the error instead of waiting.
      hello_.problem = error.what();
      until_ = std::min(until_, now() + 2 * kMaxStartSkew);
    }
    hello_.rank = identity.rank;
    hello_.size = identity.size;
    hello_.instance = random_name();
    hello_.host = this_host();
    hello_.job = rendezvous.job;
    hello_.fingerprint = rendezvous.fingerprint;
    hello_.address_fixed = !own_.empty();
    hello_.choosing = own_.size() > 1;
  }

  RankConnection join() {
    Channel channel = find();
    channel.set_limit(Channel::kLimit);  // The welcome names the host of every rank.
    // Rank 0 answers within its own timeout, which may have started later than ours.
    const Stamp until = now() + static_cast<Stamp>(timeout_ns_) + 2 * kSecond;
    const auto answer = await(channel, until, rendezvous_);
    if (answer && answer->kind == MessageKind::kWelcome) {
      return {std::move(channel), Welcome::decode(answer->body, static_cast<int>(hello_.size))};
    }
    if (answer && answer->kind == MessageKind::kReject) {
      const Reject reject = Reject::decode(answer->body);
      if (reject.bad_input) throw InputError(reject.reason);
      throw BackendError(reject.reason);
    }
    throw_if_stopped();
    throw BackendError(
        fmt::format("rank 0 went away during the rendezvous {} (noticed by rank {}): look at rank "
                    "0's own output",
                    describe(rendezvous_), hello_.rank));
  }

 private:
  void throw_if_stopped() const {
    if (!should_stop(rendezvous_)) return;
    throw BackendError(
        fmt::format("rank {} was stopped by a signal at the rendezvous {}; nothing was measured",
                    hello_.rank, describe(rendezvous_)));
  }

  Channel find() {
    while (now() < until_) {
      throw_if_stopped();
      const std::vector<Endpoint> endpoints = candidates();
      for (const Endpoint& endpoint : endpoints) {
        if (now() >= until_) break;
        if (auto channel = handshake(endpoint)) return std::move(*channel);
      }
      if (auto channel = try_all_hosts()) return std::move(*channel);
      if (rendezvous_.kind == Rendezvous::Kind::kTcp) check_address(endpoints);
      const Stamp pause = kRetryInterval + kPauseForEachHost * std::ssize(all_hosts_);
      std::vector<pollfd> none;
      poll_until(none, std::min(until_, now() + pause));
    }
    if (!hello_.problem.empty()) {
      throw InputError(
          fmt::format("rank {} on {}: {}", hello_.rank, hello_.host.name, hello_.problem));
    }
    throw BackendError(
        fmt::format("rank {} found no rank 0 at the rendezvous {}{} within {} ({}). Was rank 0 "
                    "started, with the same rendezvous, and can this host reach it? A firewall "
                    "must leave that port open.",
                    hello_.rank, describe(rendezvous_),
                    all_hosts_.empty() ? "" : " or on the job's other hosts",
                    human_time(timeout_ns_), reason_));
  }

  std::optional<Channel> try_all_hosts() {
    if (rendezvous_.list_all_hosts && now() >= widen_at_) {
      for (const std::string& host : std::exchange(rendezvous_.list_all_hosts, nullptr)()) {
        try {
          all_hosts_.append_range(resolve(host, rendezvous_.port));
        } catch (const BackendError& error) {
          reason_ = error.what();  // Rank 0 may be on another one.
        }
      }
    }
    for (const Endpoint& endpoint : all_hosts_) {
      if (now() >= until_ || should_stop(rendezvous_)) break;
      auto channel = handshake(endpoint);
      if (!channel) continue;
      rendezvous_.host = endpoint.host();  // for later messages
      return channel;
    }
    return std::nullopt;
  }

  void check_address(const std::vector<Endpoint>& endpoints) {
    if (const auto reason = wrong_host_listener_.look(rendezvous_, endpoints, identity_.rank)) {
      reject_on_behalf_of_rank0(identity_, rendezvous_, network_, *reason);
    }
    const std::string warning = loopback_warning(rendezvous_, endpoints);
    if (warning.empty() || now() < warn_at_ || !rendezvous_.log) return;
    // This is only a warning, since rank 0 may be on this host and merely late.
    rendezvous_.log(
        fmt::format("rank {} finds no rank 0 yet, and {}: if rank 0 runs on another, give its "
                    "address in MASTER_ADDR or --rendezvous",
                    identity_.rank, warning));
    warn_at_ = until_ + kMaxStartSkew;
  }

  std::vector<Endpoint> candidates() {
    std::vector<Endpoint> found;
    try {
      if (rendezvous_.kind == Rendezvous::Kind::kTcp) {
        found = endpoints_of(rendezvous_);
      } else if (const auto publication =
                     read_rendezvous_file(rendezvous_.directory, rendezvous_.job)) {
        hello_.token = publication->token;
        for (const auto& [address, port] : publication->addresses) {
          if (is_literal(address)) found.push_back(resolve(address, port).front());
        }
      } else {
        reason_ = "rank 0 has published no address there";
        if (!rendezvous_.job.empty()) reason_ += fmt::format(" for job '{}'", rendezvous_.job);
      }
    } catch (const BackendError& error) {
      reason_ = error.what();  // A name service may come up later than we do.
    }
    return found;
  }

  /// Connects, and returns the channel if this run's rank 0 answers. A stale rendezvous file may
  /// name a port that another process uses now.
  std::optional<Channel> handshake(const Endpoint& endpoint) {
    const Stamp left = until_ - now();
    Descriptor socket =
        connect_to(endpoint, nullptr, static_cast<Nanoseconds>(std::min(left, kSecond)), reason_);
    if (!socket) return std::nullopt;
    hello_.address = (own_.empty() ? local_endpoint(socket.get()) : own_.front().endpoint).host();
    Channel channel(std::move(socket));
    channel.send(MessageKind::kHello, hello_.encode());
    const auto answer = await(channel, std::min(until_, now() + 2 * kSecond), rendezvous_);
    if (answer && answer->kind == MessageKind::kHelloSeen && answer->body == hello_.token) {
      return channel;
    }
    if (answer && answer->kind == MessageKind::kReject) {
      reason_ = Reject::decode(answer->body).reason;
      return std::nullopt;
    }
    reason_ = fmt::format("{}: connected, but it did not answer as this run's rank 0 does",
                          endpoint.text());
    return std::nullopt;
  }

  RankIdentity identity_;
  Rendezvous rendezvous_;
  NetworkOptions network_;
  Nanoseconds timeout_ns_;
  Stamp until_;
  Stamp warn_at_;
  Stamp widen_at_;
  std::vector<Endpoint> all_hosts_;  // empty before `widen_at_`
  WrongHostListener wrong_host_listener_;
  std::vector<LocalAddress> own_;
  Hello hello_;
  std::string reason_ = "no attempt was made";
};

}  // namespace

RankConnection join_rank0(const RankIdentity& identity, const Rendezvous& rendezvous,
                          const NetworkOptions& network) {
  return RendezvousClient(identity, rendezvous, network).join();
}

}  // namespace mergewise::detail
