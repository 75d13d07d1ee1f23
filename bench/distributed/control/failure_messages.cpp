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
    std::copy_if(rest.begin(), rest.end(), std::back_inserter(there), is_there);
    std::erase_if(rest, is_there);
    parts.push_back(fmt::format("{} on {}", name_ranks(there), host));
  }
  return join(parts) + (rest.empty() ? "" : fmt::format(" and {} more", rest.size()));
}

std::string rank_died_message(const Hosts& hosts, const std::vector<int>& ranks,
                              const Status& where) {
  const bool one = ranks.size() == 1;
  return fmt::format(
      "{} died ({} closed){}; the other ranks stop. Look at {} own output or the "
      "kernel log for the reason.",
      name_with_hosts(hosts, ranks), one ? "its connection" : "their connections",
      where_text(where), one ? "its" : "their");
}

std::string rank_stalled_message(const Hosts& hosts, const std::vector<int>& ranks, Stamp silence,
                                 const Status& where) {
  return fmt::format(
      "{} stalled (no sign of life for {}){}; the other ranks stop. Was it stopped, "
      "is its host swapping, or is the network down?",
      name_with_hosts(hosts, ranks), human_time(static_cast<Nanoseconds>(silence)),
      where_text(where));
}

std::string lost_contact_message(const Hosts& hosts, const std::vector<int>& ranks,
                                 const std::vector<int>& others, Stamp silence,
                                 const Status& where) {
  return fmt::format(
      "{} lost contact with {} (nothing has passed between their hosts for {}){}; all ranks stop. "
      "Is one of the hosts down, or its link?",
      name_with_hosts(hosts, ranks), name_with_hosts(hosts, others),
      human_time(static_cast<Nanoseconds>(silence)), where_text(where));
}

std::string slow_link_message(const Hosts& hosts, const std::vector<int>& ranks,
                              const std::vector<int>& others, double fraction,
                              const Status& where) {
  return fmt::format(
      "{} got a slow link to {} (it carries {:.1g} of what it did, and a block outlasts the "
      "timeout){}; all ranks stop. Look at that link, or give a longer --timeout to measure it "
      "as it is.",
      name_with_hosts(hosts, ranks), name_with_hosts(hosts, others), fraction, where_text(where));
}

std::string rank_error_message(const Hosts& hosts, int rank, std::string_view message,
                               const Status& where, const std::vector<int>& left) {
  return fmt::format(
      "{} reports{}: {}{}", name_with_hosts(hosts, {rank}), where_text(where), message,
      left.empty() ? "" : fmt::format(" ({} had left before)", name_with_hosts(hosts, left)));
}

std::string hang_causes(const Hosts& hosts, TimedOut library, const std::vector<int>& unheard) {
  if (!unheard.empty()) {
    return fmt::format(", and {} did not answer afterwards: look at that host and its link.",
                       name_with_hosts(hosts, unheard));
  }
  const bool nccl = library == TimedOut::kNccl;
  std::vector<std::string> causes;
  if (nccl) {
    causes = {
        "broken peer-to-peer access between GPUs (try NCCL_P2P_DISABLE=1, and look at the IOMMU "
        "and ACS)",
        "a small /dev/shm in a container (raise --shm-size)"};
  }
  if (std::ranges::count(hosts, hosts.front()) < std::ssize(hosts)) {
    causes.push_back(fmt::format("a firewall, a wrong MTU or a wrong interface (set {})",
                                 nccl ? "NCCL_SOCKET_IFNAME and NCCL_IB_HCA" : "--interface"));
  }
  causes.emplace_back("a rank or link that needs more time (give a longer --timeout)");
  return fmt::format(". All ranks are alive, so the collective itself hangs. The usual {}: {}.",
                     causes.size() > 1 ? "causes are" : "cause is", join(causes, "; "));
}

std::string rank_absent_message(const Hosts& hosts, CallKind kind, const std::vector<int>& waiting,
                                Stamp waited, const std::vector<int>& missing,
                                const std::vector<Status>& status) {
  std::string last;
  for (std::size_t i = 0; i < missing.size(); ++i) {
    const std::string where = where_text(status[i]);
    last += fmt::format("{}rank {} is alive{}", i == 0 ? "" : ", ", missing[i],
                        where.empty() ? ", its place unknown" : where);
  }
  return fmt::format(
      "{} since {} for {} ({}); all ranks stop. A longer --timeout helps if it "
      "only needs more time. docs/clusters.md lists why a collective may hang.",
      waiting_text(kind, waiting), human_time(static_cast<Nanoseconds>(waited)),
      name_with_hosts(hosts, missing), last);
}

std::string rank_left_message(const Hosts& hosts, CallKind kind, const std::vector<int>& waiting,
                              const std::vector<int>& left) {
  return fmt::format(
      "{} left before the others ({}); all ranks stop. Look at {} own output for "
      "the reason.",
      name_with_hosts(hosts, left), waiting_text(kind, waiting),
      left.size() == 1 ? "its" : "their");
}

std::string call_mismatch_message(int one, const Call& first, int other, const Call& second) {
  return fmt::format(
      "the ranks disagree about what comes next: call {} is {} on rank {} but {} on "
      "rank {}; do all run the same build and the same config?",
      first.sequence, to_string(first.kind), one, to_string(second.kind), other);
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

bool rank_0_is_gone(std::string_view failure) {
  const auto says = [failure](std::string_view subject, std::string_view verb) {
    std::size_t host_end = std::min(failure.find(' ', subject.size()), failure.size());
    // Skip the "(ADDRESS)" after a shared host name.
    if (failure.substr(host_end).starts_with(" (")) {
      host_end = std::min(failure.find(' ', host_end + 1), failure.size());
    }
    return failure.starts_with(subject) && failure.substr(host_end).starts_with(verb);
  };
  return says("rank 0 on ", " died ") || says("rank 0 on ", " stalled ") ||
         says("rank 1 on ", " lost contact ");
}

}  // namespace mergewise
