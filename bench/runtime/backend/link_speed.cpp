// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/link_speed.hpp"

#include "bench/distributed/net/interfaces.hpp"
#include "bench/result/text_file.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <algorithm>

namespace mergewise {

std::string interface_of(const std::string& address) {
  for (const detail::LocalAddress& one : detail::local_addresses()) {
    if (one.endpoint.host() == address) return one.label;
  }
  return "";
}

std::optional<double> link_gbps(const std::string& interface, const std::filesystem::path& sys) {
  if (interface.empty()) return std::nullopt;
  const auto megabits = read_number(sys / interface / "speed");  // -1: unknown
  if (!megabits || *megabits <= 0) return std::nullopt;
  return *megabits / 1e3;
}

std::optional<double> slowest_link_gbps(ControlPlane& control, int ranks,
                                        std::vector<std::string> used) {
  std::vector<double> mine;
  if (control.rank() < ranks) {
    if (used.empty()) used.push_back(interface_of(control.local_address()));
    for (const std::string& interface : used) {
      if (const auto gbps = link_gbps(interface)) mine.push_back(*gbps);
    }
  }
  std::optional<double> slowest;
  for (const std::string& bytes : control.all_gather(to_bytes(mine))) {
    for (const double gbps : from_bytes<double>(bytes)) {
      slowest = std::min(gbps, slowest.value_or(gbps));
    }
  }
  return slowest;
}

}  // namespace mergewise
