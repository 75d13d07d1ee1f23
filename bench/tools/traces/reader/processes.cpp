// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/processes.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <utility>

namespace mergewise::detail {
namespace {

constexpr const char* kOneRank = ", expected one rank: import the file that one of them wrote";

std::uint32_t training_process(const TraceEvents& events) {
  std::map<std::uint32_t, std::size_t> counts;
  for (const TraceOp& gradient : events.gradients) ++counts[gradient.process];
  return std::ranges::max_element(events.gradients,
                                  [&](const TraceOp& a, const TraceOp& b) {
                                    return counts[a.process] < counts[b.process];
                                  })
      ->process;
}

/// How well a device's work fits a process's launches. All processes count their launches from the
/// same number, but work starts after its own launch, and at times right after it.
struct DeviceFit {
  std::size_t after_launch = 0;
  Nanoseconds min_delay = std::numeric_limits<Nanoseconds>::infinity();

  bool operator<(const DeviceFit& other) const {
    return after_launch != other.after_launch ? after_launch < other.after_launch
                                              : min_delay > other.min_delay;
  }
};

/// Keeps the work of the process's device. Returns false unless each process that launched work has
/// its own device.
bool keep_own_device(TraceEvents& events, std::uint32_t process) {
  std::set<std::uint32_t> launchers;
  for (const TraceLaunch& launch : events.launches) launchers.insert(launch.process);
  if (launchers.size() < 2 || events.work.empty()) return true;
  std::erase_if(events.launches, [&](const auto& launch) { return launch.process != process; });
  std::map<std::pair<std::uint32_t, std::int64_t>, DeviceFit> fits;
  for (const TraceWork& work : events.work) {
    DeviceFit& fit = fits[{work.process, work.device}];
    if (const auto launched = launch_of(events, work); launched && *launched <= work.start) {
      ++fit.after_launch;
      fit.min_delay = std::min(fit.min_delay, work.start - *launched);
    }
  }
  const auto best = std::ranges::max_element(
      fits, [](const auto& a, const auto& b) { return a.second < b.second; });
  std::erase_if(events.work, [&](const TraceWork& work) {
    return std::pair(work.process, work.device) != best->first;
  });
  return fits.size() >= launchers.size();
}

/// Ranks in containers can have the same process id.
void reject_duplicate_steps(const TraceEvents& events, const std::string& where) {
  std::map<std::uint32_t, Nanoseconds> ends;
  for (const TraceOp& step : events.steps) {
    if (const auto twin = ends.find(step.name); twin != ends.end() && step.start < twin->second) {
      throw InputError(fmt::format(
          "{}: has {} twice at a time, as of two processes with the id {}{}", where,
          excerpt(events.name_of(step)), excerpt(events.names[step.process]), kOneRank));
    }
    ends[step.name] = step.end;
  }
}

}  // namespace

void keep_one_process(TraceEvents& events, const std::string& where,
                      std::vector<std::string>& notes) {
  if (events.gradients.empty()) return;
  const std::uint32_t kept = training_process(events);
  std::set<std::uint32_t> processes;
  for (auto* list : events.host_lists()) {
    for (const TraceOp& op : *list) processes.insert(op.process);
    std::erase_if(*list, [&](const TraceOp& op) { return op.process != kept; });
  }
  reject_duplicate_steps(events, where);
  if (processes.size() == 1) return;
  std::vector<std::string> ids;
  for (const std::uint32_t process : processes) ids.push_back(events.names[process]);
  const std::string all = fmt::format("{} processes ({})", ids.size(), excerpt(join(ids)));
  if (!keep_own_device(events, kept)) {
    throw InputError(
        fmt::format("{}: holds {} whose kernels cannot be told apart{}", where, all, kOneRank));
  }
  notes.push_back(
      fmt::format("the file holds {}: only process {} is read", all, excerpt(events.names[kept])));
}

}  // namespace mergewise::detail
