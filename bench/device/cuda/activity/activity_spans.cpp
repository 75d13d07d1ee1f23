// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/activity/activity_spans.hpp"

#include "bench/core/error.hpp"

#include <algorithm>
#include <tuple>

namespace mergewise {

std::vector<ActivitySpan> activity_spans(const std::vector<ActivityRecord>& records,
                                         const std::map<std::uint32_t, StreamRole>& roles) {
  std::vector<ActivitySpan> spans;
  for (const ActivityRecord& record : records) {
    const auto role = roles.find(record.stream);
    if (role == roles.end()) continue;
    if (record.begin == 0 || record.end == 0) {
      throw BackendError(
          "CUPTI recorded a kernel without its times, for which the GPU had no memory left: "
          "record fewer iterations or a smaller model");
    }
    spans.push_back({role->second, record.begin, record.end});
  }
  std::ranges::sort(spans, [](const ActivitySpan& a, const ActivitySpan& b) {
    return std::tie(a.role, a.begin, a.end) < std::tie(b.role, b.begin, b.end);
  });
  return spans;
}

}  // namespace mergewise
