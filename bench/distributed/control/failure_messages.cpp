// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/failure_messages.hpp"

#include "bench/core/text.hpp"
#include "bench/distributed/control/bootstrap.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace mergewise::detail {
namespace {

constexpr Stamp kMillisecond = 1'000'000;
constexpr Stamp kSecondNs = 1'000'000'000;
constexpr std::size_t kMaxHostsNamed = 8;

std::string waiting_text(CallKind kind, const std::vector<int>& waiting) {
  return fmt::format("{} {} in {}", name_ranks(waiting), waiting.size() == 1 ? "waits" : "wait",
                     to_string(kind));
}

}  // namespace

Timeouts::Timeouts(Nanoseconds timeout_ns)
    : timeout(static_cast<Stamp>(timeout_ns)),
      heartbeat(std::clamp(timeout / 20, 50 * kMillisecond, kSecondNs)),
      stall(timeout - std::min(timeout / 2, kSecondNs)),
      window(std::min(timeout / 20, 200 * kMillisecond)),
      grace(std::min(timeout / 10, kSecondNs)),
      notify_timeout(std::min(timeout / 10, 500 * kMillisecond)) {}

std::string where_text(const Status& status) {
  std::string text;
  if (!status.phase.empty()) text += fmt::format(" during '{}'", status.phase);
  if (status.bucket >= 0)
    text += fmt::format(" while bucket {} was in flight or next", status.bucket);
  return text;
}

std::string name_with_hosts(const Hosts& hosts, const std::vector<int>& ranks) {
  const auto host_of = [&](int rank) { return hosts.at(static_cast<std::size_t>(rank)); };
  std::vector<std::string> parts;
  std::vector<int> rest = ranks;
  while (!rest.empty() && parts.size() < kMaxHostsNamed) {
    const std::string host = host_of(rest.front());
    const auto is_there = [&](int rank) { return host_of(rank) == host; };
    std::vector<int> there;
    std::ranges::copy_if(rest, std::back_inserter(there), is_there);
    std::erase_if(rest, is_there);
    parts.push_back(fmt::format("{} on {}", name_ranks(there), host));
  }
  return join(parts) + (rest.empty() ? "" : fmt::format(" and {} more", rest.size()));
}

RankFailure rank_died_failure(const Hosts& hosts, const std::vector<int>& ranks,
                              const Status& where) {
  const bool is_single = ranks.size() == 1;
  std::string text = fmt::format(
      "{} died ({} closed){}; the other ranks stop. Look at {} own output or the "
      "kernel log for the reason.",
      name_with_hosts(hosts, ranks), is_single ? "its connection" : "their connections",
      where_text(where), is_single ? "its" : "their");
  return {RankFailure::Kind::kDied, ranks, std::move(text)};
}

RankFailure rank_stalled_failure(const Hosts& hosts, const std::vector<int>& ranks, Stamp silence,
                                 const Status& where) {
  std::string text = fmt::format(
      "{} stalled (no sign of life for {}){}; the other ranks stop. Was it stopped, "
      "is its host swapping, or is the network down?",
      name_with_hosts(hosts, ranks), human_time(static_cast<Nanoseconds>(silence)),
      where_text(where));
  return {RankFailure::Kind::kStalled, ranks, std::move(text)};
}

RankFailure lost_contact_failure(const Hosts& hosts, const std::vector<int>& ranks,
                                 const std::vector<int>& others, Stamp silence,
                                 const Status& where) {
  std::string text = fmt::format(
      "{} lost contact with {} (nothing has passed between their hosts for {}){}; all ranks stop. "
      "Is one of the hosts down, or its link?",
      name_with_hosts(hosts, ranks), name_with_hosts(hosts, others),
      human_time(static_cast<Nanoseconds>(silence)), where_text(where));
  return {RankFailure::Kind::kLostContact, ranks, std::move(text)};
}

RankFailure slow_link_failure(const Hosts& hosts, const std::vector<int>& ranks,
                              const std::vector<int>& others, double fraction,
                              const Status& where) {
  std::string text = fmt::format(
      "{} got a slow link to {} (it carries {:.1g} of what it did, and a block outlasts the "
      "timeout){}; all ranks stop. Look at that link, or give a longer --timeout to measure it "
      "as it is.",
      name_with_hosts(hosts, ranks), name_with_hosts(hosts, others), fraction, where_text(where));
  return {RankFailure::Kind::kSlowLink, ranks, std::move(text)};
}

RankFailure rank_error_failure(const Hosts& hosts, int rank, std::string_view message,
                               const Status& where, const std::vector<int>& left) {
  std::string text = fmt::format(
      "{} reports{}: {}{}", name_with_hosts(hosts, {rank}), where_text(where), message,
      left.empty() ? "" : fmt::format(" ({} had left before)", name_with_hosts(hosts, left)));
  return {RankFailure::Kind::kError, {rank}, std::move(text)};
}

std::string hang_causes(const Hosts& hosts, TimedOut library, const std::vector<int>& unheard) {
  if (!unheard.empty()) {
    return fmt::format(", and {} did not answer afterwards: look at that host and its link.",
                       name_with_hosts(hosts, unheard));
  }
  const bool nccl = library == TimedOut::kNccl;
  std::vector<std::string> causes;
  if (nccl) {
    causes = {std::string(kBrokenPeerAccess), "a small /dev/shm in a container (raise --shm-size)"};
  }
  if (std::ranges::count(hosts, hosts.front()) < std::ssize(hosts)) {
    causes.push_back(fmt::format("a firewall, a wrong MTU or a wrong interface (set {})",
                                 nccl ? "NCCL_SOCKET_IFNAME and NCCL_IB_HCA" : "--interface"));
  }
  causes.push_back(fmt::format("a rank or link that needs more time ({})", kLongerTimeoutAdvice));
  return fmt::format(". All ranks are alive, so the collective itself hangs. The usual {}: {}.",
                     causes.size() > 1 ? "causes are" : "cause is", join(causes, "; "));
}

RankFailure rank_absent_failure(const Hosts& hosts, CallKind kind, const std::vector<int>& waiting,
                                Stamp waited, const std::vector<int>& missing,
                                const std::vector<Status>& status) {
  std::string last;
  for (std::size_t i = 0; i < missing.size(); ++i) {
    const std::string where = where_text(status[i]);
    last += fmt::format("{}rank {} is alive{}", i == 0 ? "" : ", ", missing[i],
                        where.empty() ? ", its place unknown" : where);
  }
  std::string text = fmt::format(
      "{} since {} for {} ({}); all ranks stop. A longer --timeout helps if it "
      "only needs more time. docs/clusters.md lists why a collective may hang.",
      waiting_text(kind, waiting), human_time(static_cast<Nanoseconds>(waited)),
      name_with_hosts(hosts, missing), last);
  return {RankFailure::Kind::kAbsent, missing, std::move(text)};
}

RankFailure rank_left_failure(const Hosts& hosts, CallKind kind, const std::vector<int>& waiting,
                              const std::vector<int>& left) {
  std::string text = fmt::format(
      "{} left before the others ({}); all ranks stop. Look at {} own output for "
      "the reason.",
      name_with_hosts(hosts, left), waiting_text(kind, waiting),
      left.size() == 1 ? "its" : "their");
  return {RankFailure::Kind::kLeft, left, std::move(text)};
}

RankFailure call_mismatch_failure(int rank, const Call& first, int other, const Call& second) {
  std::string text = fmt::format(
      "the ranks disagree about what comes next: call {} is {} on rank {} but {} on "
      "rank {}; do all run the same build and the same config?",
      first.sequence, to_string(first.kind), rank, to_string(second.kind), other);
  return {RankFailure::Kind::kCallMismatch, {rank, other}, std::move(text)};
}

}  // namespace mergewise::detail

namespace mergewise {

std::string stopped_by_signal_message(const std::vector<std::string>& hosts,
                                      const std::vector<std::string>& signals) {
  std::vector<int> ranks;
  for (std::size_t rank = 0; rank < signals.size(); ++rank) {
    if (!signals[rank].empty()) ranks.push_back(static_cast<int>(rank));
  }
  if (ranks.size() == signals.size()) return "stopped by a signal";
  return "stopped by a signal to " + detail::name_with_hosts(hosts, ranks);
}

}  // namespace mergewise
