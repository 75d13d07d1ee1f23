// SPDX-License-Identifier: Apache-2.0
#include "bench/result/host_records.hpp"

#include <nlohmann/json.hpp>

namespace mergewise {

void to_json(nlohmann::json& out, const Finding& finding) {
  out = {{"kind", finding.kind},
         {"mend", finding.must_fix},
         {"hosts", finding.hosts},
         {"text", finding.text},
         {"remedy", finding.remedy}};
}

void to_json(nlohmann::json& out, const LinkRate& link) {
  out = {{"from", link.from},           {"to", link.to},
         {"gbps", link.gbps},           {"latency_ns", link.latency_ns},
         {"both_ways", link.both_ways}, {"tries", link.tries}};
}

void to_json(nlohmann::json& out, const Arrivals& arrivals) {
  out = {{"ends", arrivals.ends}, {"late_ns", arrivals.late_ns}, {"last", arrivals.last}};
}

std::string warning_lines(const std::vector<Finding>& findings) {
  std::string text;
  for (const Finding& finding : findings) text += "Warning: " + finding.sentence() + "\n";
  return text;
}

}  // namespace mergewise
