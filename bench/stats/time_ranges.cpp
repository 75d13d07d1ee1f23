// SPDX-License-Identifier: Apache-2.0
#include "bench/stats/time_ranges.hpp"

#include "bench/core/error.hpp"

#include <algorithm>

namespace mergewise {

std::vector<TimeRange> union_of(std::vector<TimeRange> ranges) {
  std::erase_if(ranges, [](const TimeRange& s) { return !(s.first < s.second); });
  std::ranges::sort(ranges);
  std::vector<TimeRange> disjoint;
  for (const TimeRange& range : ranges) {
    if (!disjoint.empty() && range.first <= disjoint.back().second) {
      disjoint.back().second = std::max(disjoint.back().second, range.second);
    } else {
      disjoint.push_back(range);
    }
  }
  return disjoint;
}

double length(const std::vector<TimeRange>& disjoint) {
  double sum = 0;
  for (const TimeRange& range : disjoint) sum += range.second - range.first;
  return sum;
}

std::vector<TimeRange> difference(const std::vector<TimeRange>& a,
                                  const std::vector<TimeRange>& b) {
  std::vector<TimeRange> rest;
  std::size_t next = 0;  // the first range of b that does not end before the current one of a
  for (const TimeRange& range : a) {
    double from = range.first;
    while (next < b.size() && b[next].second <= from) ++next;
    for (std::size_t i = next; i < b.size() && b[i].first < range.second; ++i) {
      if (from < b[i].first) rest.emplace_back(from, b[i].first);
      from = std::max(from, b[i].second);
    }
    if (from < range.second) rest.emplace_back(from, range.second);
  }
  return rest;
}

std::vector<std::pair<std::string, double>> label_time(
    double begin, double end,
    const std::vector<std::pair<std::string, std::vector<TimeRange>>>& layers) {
  MERGEWISE_CHECK(begin <= end, "time runs forward");
  std::vector<std::pair<std::string, double>> labels;
  std::vector<TimeRange> rest = union_of({{begin, end}});
  for (const auto& [label, ranges] : layers) {
    std::vector<TimeRange> uncovered = difference(rest, union_of(ranges));
    labels.emplace_back(label, length(difference(rest, uncovered)));
    rest = std::move(uncovered);
  }
  labels.emplace_back("idle", length(rest));
  return labels;
}

}  // namespace mergewise
