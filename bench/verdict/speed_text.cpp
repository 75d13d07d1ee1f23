// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/speed_text.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>

namespace mergewise {
namespace {

// A change and an efficiency are quotients of two times, so each may move by half as much.
bool has_moved(const CaseRecord& record) {
  constexpr double kUnnoticed = 0.005;
  const auto& corrected = record.timed.corrected;
  if (!corrected || !record.timed.summary || !record.compute_alone_ns) return false;
  return std::abs(corrected->step_ns / record.timed.summary->median - 1) > kUnnoticed ||
         std::abs(corrected->compute_ns / *record.compute_alone_ns - 1) > kUnnoticed;
}

std::string raw_ratios_text(const StepEvidence& evidence) {
  std::map<double, std::vector<double>> by_request;
  for (std::size_t launch = 0; launch < evidence.launches(); ++launch) {
    for (const CaseRecord& record : evidence.cases(launch)) {
      if (record.timed.corrected && record.job.ratio_fit && record.set.comm_ratio)
        by_request[record.job.ratio_fit->requested].push_back(*record.set.comm_ratio);
    }
  }
  std::vector<std::string> ranges;
  for (const auto& [requested, ratios] : by_request) {
    const std::string least = ratio_text(std::ranges::min(ratios));
    const std::string greatest = ratio_text(std::ranges::max(ratios));
    ranges.push_back(fmt::format("{} for a requested {:g}",
                                 least == greatest ? least : least + " to " + greatest, requested));
  }
  return ranges.empty() ? "" : " Before that, the ratio was " + join_with_and(ranges) + ".";
}

}  // namespace

std::string correction_text(const StepEvidence& evidence) {
  constexpr std::size_t kMaxNamed = 8;
  bool is_notable = false;
  for (std::size_t launch = 0; launch < evidence.launches(); ++launch)
    is_notable = is_notable || std::ranges::any_of(evidence.cases(launch), has_moved);
  if (!is_notable) return "";
  const CaseRecord& first = evidence.cases().front();
  const bool names_workloads = std::ranges::any_of(evidence.cases(), [&](const CaseRecord& record) {
    return workload_key_of(record) != workload_key_of(first);
  });
  const bool names_processes = std::ranges::any_of(evidence.cases(), [&](const CaseRecord& record) {
    return record.job.running_ranks != first.job.running_ranks;
  });
  std::vector<std::string> speeds;
  for (const CaseRecord& record : evidence.cases()) {
    if (!record.timed.corrected || record.job.ratio_fit) continue;
    std::string speed = human_time(record.timed.corrected->compute_ns);
    if (names_workloads) speed += " for " + workload_label(record);
    if (names_processes) speed += " with " + counted(record.job.running_ranks, "running rank");
    add_if_new(speeds, std::move(speed));
  }
  const std::string ratios = raw_ratios_text(evidence);
  if (speeds.empty())
    return "The steps of each job are corrected to one speed of the machine." + ratios;
  return fmt::format(
      "The steps are corrected to one speed of the machine, at which compute alone takes {}.{}",
      join_with_and(speeds, kMaxNamed), ratios);
}

}  // namespace mergewise
