// SPDX-License-Identifier: Apache-2.0
// Maps ranks to hosts, and formats lists of hosts and ranks for messages.
#pragma once

#include "bench/distributed/control/control_plane.hpp"

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

struct HostList {
  std::vector<std::string> names;    ///< in the order of their first ranks; distinct and printable
  std::vector<int> first_rank;       ///< by host
  std::vector<std::size_t> of_rank;  ///< by rank: its host

  [[nodiscard]] const std::string& name_of_rank(std::size_t rank) const {
    return names.at(of_rank.at(rank));
  }
  /// Returns the ranks of each host, in ascending order.
  [[nodiscard]] std::vector<std::vector<int>> ranks_by_host() const;
  /// Returns how many ranks each host has, or nothing if they differ in that.
  [[nodiscard]] std::optional<int> ranks_each() const;
};

/// Builds the list from each rank's host name and address. Containers on different hosts often
/// share a name, so different addresses count as different hosts. These are named "NAME (ADDRESS)".
[[nodiscard]] HostList list_hosts(const std::vector<std::string>& names,
                                  const std::vector<std::string>& addresses);

/// Returns the hosts of the first `ranks` ranks. All ranks must call this.
[[nodiscard]] HostList list_hosts(ControlPlane& control, int ranks);

/// Formats names as "a", "a and b" or "a, b, c and 5 more".
[[nodiscard]] std::string join_names(const std::vector<std::string>& names);

/// Formats a rate with three digits, but without an exponent for the thousands of NVLink.
[[nodiscard]] std::string gbps_text(double gbps);

/// Formats ascending ranks as "rank 3" or "ranks 0-3,8".
[[nodiscard]] std::string format_ranks(const std::vector<int>& ranks);

}  // namespace mergewise
