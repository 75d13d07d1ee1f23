// SPDX-License-Identifier: Apache-2.0
// Formats the messages that tell the user which rank failed and how, and defines the timeouts after
// which a rank counts as failed. The namespace `detail` is private to this directory.
#pragma once

#include "bench/core/units.hpp"
#include "bench/distributed/control/collective_timeout.hpp"
#include "bench/distributed/control/message.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace mergewise::detail {

/// All values are in nanoseconds. They are derived from the user's timeout so that every rank exits
/// within it.
struct Timeouts {
  explicit Timeouts(Nanoseconds timeout_ns);
  Stamp timeout;
  Stamp heartbeat;  ///< the heartbeat interval: timeout / 20, from 50 ms to 1 s
  /// Silence of this length is a stall. It is the timeout minus up to 1 s for exiting.
  Stamp stall;
  /// The delay from noticing a lost rank to announcing the failure. Meanwhile more ranks may be
  /// lost, and the others report their status.
  Stamp window;
  /// The delay from a rank's error report to announcing it, in case a dead rank is the real cause.
  Stamp grace;
  /// The longest time that rank 0 waits for the other ranks to acknowledge the failure message.
  Stamp notify_timeout;
};

/// Formats a status as " during 'resnet50 / wfbp, measuring' while bucket 17 was in flight or
/// next". Returns "" if nothing is known.
[[nodiscard]] std::string where_text(const Status& status);

/// The host's name of every rank, in rank order.
using Hosts = std::vector<std::string>;

/// Formats ranks as "rank 3 on n07" or "ranks 1 and 2 on n01, rank 5 on n02". The ranks beyond the
/// first eight hosts are only counted.
[[nodiscard]] std::string name_with_hosts(const Hosts& hosts, const std::vector<int>& ranks);

/// Continues the report of a collective that timed out. `unheard` are the ranks that have given
/// no sign of life since then.
[[nodiscard]] std::string hang_causes(const Hosts& hosts, TimedOut library,
                                      const std::vector<int>& unheard);

[[nodiscard]] std::string rank_died_message(const Hosts& hosts, const std::vector<int>& ranks,
                                            const Status& where);
[[nodiscard]] std::string rank_stalled_message(const Hosts& hosts, const std::vector<int>& ranks,
                                               Stamp silence, const Status& where);
/// This is for a peer whose kernel does not answer either. `ranks` is the side that is more likely
/// to be cut off.
[[nodiscard]] std::string lost_contact_message(const Hosts& hosts, const std::vector<int>& ranks,
                                               const std::vector<int>& others, Stamp silence,
                                               const Status& where);
/// `fraction` is the link's current rate divided by its peak. `ranks` is the side whose link is
/// more likely to be slow.
[[nodiscard]] std::string slow_link_message(const Hosts& hosts, const std::vector<int>& ranks,
                                            const std::vector<int>& others, double fraction,
                                            const Status& where);
/// Formats an error that `rank` reported. `left` holds the ranks that had already exited, which may
/// be the cause.
[[nodiscard]] std::string rank_error_message(const Hosts& hosts, int rank, std::string_view message,
                                             const Status& where, const std::vector<int>& left);
/// This is for live ranks that never entered a collective call. `status[i]` belongs to
/// `missing[i]`.
[[nodiscard]] std::string rank_absent_message(const Hosts& hosts, CallKind kind,
                                              const std::vector<int>& waiting, Stamp waited,
                                              const std::vector<int>& missing,
                                              const std::vector<Status>& status);
[[nodiscard]] std::string rank_left_message(const Hosts& hosts, CallKind kind,
                                            const std::vector<int>& waiting,
                                            const std::vector<int>& left);
[[nodiscard]] std::string call_mismatch_message(int one, const Call& first, int other,
                                                const Call& second);

}  // namespace mergewise::detail

namespace mergewise {

/// Returns "stopped by a signal", and names the ranks that got one unless all did. `signals` has
/// one entry per rank, which is "" for no signal.
[[nodiscard]] std::string stopped_by_signal_message(const std::vector<std::string>& hosts,
                                                    const std::vector<std::string>& signals);

/// Returns whether a failure message says that rank 0 died, stalled or is unreachable from rank 1.
/// Rank 1 must then print the message instead of rank 0.
[[nodiscard]] bool rank_0_is_gone(std::string_view failure);

}  // namespace mergewise
