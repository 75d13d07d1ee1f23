// SPDX-License-Identifier: Apache-2.0
// Turns the raw results of the connectivity check into findings that name a likely cause and a fix.
#pragma once

#include "bench/result/host_records.hpp"

#include <string>
#include <vector>

namespace mergewise {

enum class PathStep { kConnect, kSmall, kLarge };

struct PathFailure {
  int from = 0;  ///< ranks
  int to = 0;
  PathStep step = PathStep::kConnect;
  int error = 0;   ///< an errno; 0 where nothing came back
  int packet = 0;  ///< bytes of the large packet
};

/// One finding for each cause. `hosts` and `addresses` are by rank.
[[nodiscard]] std::vector<Finding> failure_findings(const std::vector<PathFailure>& failures,
                                                    const std::vector<std::string>& hosts,
                                                    const std::vector<std::string>& addresses);

struct WrongInterface {
  std::string host;
  std::string meant;  ///< the interface that has the rank's address
  std::string taken;
  bool receives = false;  ///< the data come in by `taken`; else they leave by it
  bool asked = false;     ///< the user named the interface or the address
};

/// Returns one finding for each set of hosts that use the same wrong interface.
[[nodiscard]] std::vector<Finding> wrong_interface_findings(
    const std::vector<WrongInterface>& wrong_interfaces);

}  // namespace mergewise
