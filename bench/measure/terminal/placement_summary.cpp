// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/terminal/placement_summary.hpp"

#include "bench/core/text.hpp"
#include "bench/distributed/control/placement.hpp"

#include <fmt/format.h>

#include <set>

namespace mergewise {

std::string placement_summary(const std::vector<CaseRecord>& cases) {
  std::string text;
  std::set<std::vector<std::string>> seen;
  for (const CaseRecord& record : cases) {
    if (record.set.hosts.empty() || !seen.insert(record.set.hosts).second) continue;
    text += fmt::format("{:8}{} on {}\n", text.empty() ? "Hosts:" : "",
                        counted(record.job.running_ranks, "rank"), hosts_text(record.set.hosts));
  }
  return text;
}

}  // namespace mergewise
