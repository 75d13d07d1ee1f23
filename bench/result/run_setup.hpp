// SPDX-License-Identifier: Apache-2.0
// Defines a result's `setup`: what a resumed or repeated run must have in common with it.
#pragma once

#include "bench/config/json_member.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// A member that an older result lacks is 0, empty or null.
struct RunSetup {
  int ranks = 0;  ///< the processes that were started
  std::vector<int> ranks_per_host{};
  JsonMember machines{};
  JsonMember models{};     ///< the fingerprint of each; its key is `networks`
  JsonMember workloads{};  ///< the config's, each with the digest of its file
  std::vector<std::string> strategy_commands{};
  JsonMember scripts{};      ///< the digests of those commands' files
  JsonMember plan_files{};   ///< likewise
  std::string link_costs{};  ///< the digest of the named networks
  std::string repeats{};     ///< when the run that made the plans was started
};

void to_json(nlohmann::json& out, const RunSetup& setup);

}  // namespace mergewise
