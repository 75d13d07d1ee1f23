// SPDX-License-Identifier: Apache-2.0
// Implements the coordinator's failure detection. It finds ranks that disconnected, went silent,
// got a slow link or keep the others waiting, and notifies all ranks.
#include "bench/distributed/control/collective_timeout.hpp"
#include "bench/distributed/control/coordinator.hpp"
#include "bench/distributed/net/tcp_info.hpp"

#include <algorithm>

namespace mergewise::detail {
namespace {

constexpr Stamp kSlowLinkNotifyTimeout = 3'000'000'000;

}  // namespace

std::vector<int> Coordinator::ranks_where(bool (*condition)(const Member&)) const {
  std::vector<int> ranks;
  for (std::size_t rank = 0; rank < members_.size(); ++rank) {
    if (condition(members_[rank])) ranks.push_back(static_cast<int>(rank));
  }
  return ranks;
}

std::vector<int> Coordinator::silent(Stamp at) const {
  std::vector<int> ranks;
  for (std::size_t rank = 0; rank < members_.size(); ++rank) {
    const Member& member = members_[rank];
    if (member.here() && at - member.heard > timeouts_.stall)
      ranks.push_back(static_cast<int>(rank));
  }
  return ranks;
}

void Coordinator::suspect(Stamp decide_at) {
  if (failure_) return;
  decide_at_ = std::min(decide_at_.value_or(decide_at), decide_at);
  send_all(MessageKind::kStatusRequest, {});
}

void Coordinator::watch(Stamp at) {
  if (failure_) return;
  if (!decide_at_) {
    if (!silent(at).empty()) suspect(at + timeouts_.window);
    watch_calls(at);
    return;
  }
  if (at < *decide_at_) return;
  decide_at_.reset();
  if (const auto failure = finding(at)) announce_failure(*failure);
}

void Coordinator::watch_links(Stamp at) {
  if (interface_.empty() || failure_ || decide_at_) return;
  slowdown_.sent(at, bytes_sent_by(interface_));
  const auto found = slowdown_.finding(at);
  if (!found) return;
  const std::vector<int>& ranks = found->ranks;
  announce_failure(
      are_all_remote(ranks)
          ? slow_link_failure(hosts_, {0}, ranks, found->fraction, estimate_status(ranks))
          : slow_link_failure(hosts_, ranks, {0}, found->fraction, estimate_status(ranks)));
  // The failure message also queues on the slow link, and would be lost if rank 0 exited too early.
  notify_rank0_at_ = now() + kSlowLinkNotifyTimeout;
}

void Coordinator::watch_calls(Stamp at) {
  if (!calls_since_) return;
  const auto waiting = ranks_where([](const Member& member) { return member.call.has_value(); });
  const auto left = ranks_where([](const Member& member) { return member.left && !member.call; });
  const CallKind kind = members_[static_cast<std::size_t>(waiting.front())].call->kind;
  if (!left.empty()) return announce_failure(rank_left_failure(hosts_, kind, waiting, left));
  if (at - *calls_since_ < timeouts_.timeout) return;
  const auto missing = ranks_where([](const Member& member) { return !member.call; });
  std::vector<Status> status;
  for (int rank : missing) status.push_back(members_[static_cast<std::size_t>(rank)].status);
  announce_failure(rank_absent_failure(hosts_, kind, waiting, at - *calls_since_, missing, status));
}

std::optional<RankFailure> Coordinator::finding(Stamp at) const {
  const auto lost = ranks_where([](const Member& member) { return member.lost; });
  if (!lost.empty()) return rank_died_failure(hosts_, lost, estimate_status(lost));
  const auto stalled = silent(at);
  if (!stalled.empty()) return silence_failure(stalled, at);
  // A rank that spoke again within the window has not stalled.
  if (reports_.empty()) return std::nullopt;
  return reported_failure();
}

RankFailure Coordinator::reported_failure() const {
  const auto left = ranks_where([](const Member& member) { return member.left; });
  // A rank that times out closes its connections, and a peer may be the first to report that.
  const auto timeout = std::ranges::find_if(reports_, [&](const auto& report) {
    return members_[static_cast<std::size_t>(report.first)].timed_out != TimedOut::kNothing;
  });
  const bool hangs = timeout != reports_.end() && left.empty();
  const auto& [rank, message] = hangs ? *timeout : reports_.front();
  RankFailure failure = rank_error_failure(hosts_, rank, message,
                                           members_[static_cast<std::size_t>(rank)].status, left);
  if (!hangs) return failure;
  // The first report made the coordinator ask every rank for its status.
  std::vector<int> unheard;
  for (std::size_t other = 0; other < members_.size(); ++other) {
    if (members_[other].heard < first_report_at_) unheard.push_back(static_cast<int>(other));
  }
  failure.message +=
      hang_causes(hosts_, members_[static_cast<std::size_t>(rank)].timed_out, unheard);
  return failure;
}

RankFailure Coordinator::silence_failure(const std::vector<int>& ranks, Stamp at) const {
  const Member& first = members_[static_cast<std::size_t>(ranks.front())];
  const Stamp silence = at - first.heard;
  // Collect all ranks that are cut off, including those whose last heartbeat came a little later.
  std::vector<int> cut_off;
  for (std::size_t rank = 0; rank < members_.size(); ++rank) {
    const Member& member = members_[rank];
    if (member.here() && host_is_silent(member.channel.fd(), silence / 2))
      cut_off.push_back(static_cast<int>(rank));
  }
  if (cut_off.empty()) return rank_stalled_failure(hosts_, ranks, silence, estimate_status(ranks));
  // If all remote ranks are cut off, rank 0's own link is the likelier cause.
  return are_all_remote(cut_off)
             ? lost_contact_failure(hosts_, {0}, cut_off, silence, estimate_status(cut_off))
             : lost_contact_failure(hosts_, cut_off, {0}, silence, estimate_status(cut_off));
}

bool Coordinator::are_all_remote(const std::vector<int>& ranks) const {
  return ranks ==
         ranks_where([](const Member& member) { return member.is_remote && member.here(); });
}

/// Estimates the phase and bucket in which `ranks` failed. The survivors have just reported their
/// status, and those furthest behind are blocked in the failed rank's bucket. Outside of buckets,
/// their phase is its phase. The failed rank's own last status is older, and is used only if no
/// survivor has one.
Status Coordinator::estimate_status(const std::vector<int>& ranks) const {
  const Member* best = nullptr;
  for (std::size_t rank = 0; rank < members_.size(); ++rank) {
    const Member& member = members_[rank];
    const bool failed = std::ranges::contains(ranks, static_cast<int>(rank));
    if (failed || !member.here()) continue;
    const std::int64_t bucket = member.status.bucket;
    const bool known = bucket >= 0 || !member.status.phase.empty();
    if (best == nullptr
            ? known
            : bucket >= 0 && (best->status.bucket < 0 || bucket < best->status.bucket)) {
      best = &member;
    }
  }
  return best != nullptr ? best->status : members_[static_cast<std::size_t>(ranks.front())].status;
}

void Coordinator::announce_failure(const RankFailure& failure) {
  if (failure_) return;
  failure_ = failure;
  decide_at_.reset();
  send_all(MessageKind::kFailure, encode_failure(failure), 1);
  notify_rank0_at_ = now() + timeouts_.notify_timeout;
}

/// Rank 0 is notified last, because its process may exit at once, before the other ranks have read
/// the failure message.
void Coordinator::notify_rank0(Stamp at) {
  if (notify_rank0_at_ == 0) return;
  const bool all_know = std::all_of(members_.begin() + 1, members_.end(), [](const Member& member) {
    return member.told || !member.here();
  });
  if (!all_know && at < notify_rank0_at_) return;
  notify_rank0_at_ = 0;
  members_[0].channel.send(MessageKind::kFailure, encode_failure(failure_.value()));
}

}  // namespace mergewise::detail
