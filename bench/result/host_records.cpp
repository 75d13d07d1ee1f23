// SPDX-License-Identifier: Apache-2.0
#include "bench/result/host_records.hpp"

namespace mergewise {

std::string warning_lines(const std::vector<Finding>& findings) {
  std::string text;
  for (const Finding& finding : findings) text += "Warning: " + finding.sentence() + "\n";
  return text;
}

}  // namespace mergewise
