// SPDX-License-Identifier: Apache-2.0
#include "tests/unit/runtime/replay/cuda/schedule.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <map>
#include <variant>

namespace mergewise {
namespace {

std::string behind(const std::string& step) { return "behind (" + step + ")"; }

const char* function_of(Collective collective) {
  switch (collective) {
    case Collective::kReduceScatter:
      return "ncclReduceScatter";
    case Collective::kAllGather:
      return "ncclAllGather";
    case Collective::kAllToAll:
      return "ncclSend";
    case Collective::kAllReduce:
      break;
  }
  return "ncclAllReduce";
}

Schedule planned_with_norm(const MergePlan& plan, std::size_t norm, const std::string& moved) {
  Schedule schedule;
  const auto sent = [&](std::size_t i) {
    return fmt::format("{} {}", function_of(plan.groups[i].collective), i);
  };
  for (std::size_t i = 0; i < plan.groups.size(); ++i) {
    if (i < norm) {
      for (std::size_t tensor = plan.groups[i].begin; tensor < plan.groups[i].end; ++tensor)
        schedule.compute.push_back(fmt::format("backward {}", tensor));
      schedule.communication.push_back(behind(schedule.compute.back() += moved));
    }
    schedule.communication.push_back(sent(i));
  }
  schedule.compute.push_back(behind(sent(norm)));
  std::size_t step = 0;
  for (std::size_t i = norm, gather = norm; i-- > 0;) {
    const Group& bucket = plan.groups[i];
    schedule.compute.push_back(
        behind(sent(bucket.collective == Collective::kAllReduce ? i : ++gather)) + moved);
    for (std::size_t tensor = bucket.begin; tensor < bucket.end; ++tensor)
      schedule.compute.push_back(fmt::format("forward {}", step++));
  }
  return schedule;
}

}  // namespace

Schedule planned(const MergePlan& plan, bool moves) {
  if (const auto norm = norm_index(plan)) return planned_with_norm(plan, *norm, moves ? "+" : "");
  Schedule schedule;
  std::vector<std::string>& compute = schedule.compute;
  std::vector<std::string>& communication = schedule.communication;
  const std::size_t tensors = plan.ends().back();
  const std::string moved = moves ? "+" : "";
  const auto work = [&](const char* pass, std::size_t begin, std::size_t end) {
    for (std::size_t i = begin; i < end; ++i) compute.push_back(fmt::format("{} {}", pass, i));
  };
  if (has_fixed_order(plan)) {
    const std::vector<std::size_t> ready = in_ready_order(plan, 0, plan.groups.size());
    const auto sent = [](std::size_t i) {
      return fmt::format("{} {}", function_of(Collective::kAllReduce), i);
    };
    for (std::size_t i = 0; i < ready.size(); ++i) {
      work("backward", plan.groups[ready[i]].begin, plan.groups[ready[i]].end);
      compute.back() += moved;
      communication.push_back(behind(fmt::format("backward {}{}", plan.groups[i].end - 1, moved)));
      communication.push_back(sent(i));
    }
    for (auto i = ready.rbegin(); i != ready.rend(); ++i) {
      compute.push_back(behind(sent(*i)) + moved);
      work("forward", tensors - plan.groups[*i].end, tensors - plan.groups[*i].begin);
    }
    return schedule;
  }
  const bool until_forward = is_before_forward(plan.groups.back());
  if (!until_forward) work("forward", 0, tensors);
  const std::string start = fmt::format("forward {}+", tensors - 1);  // its time is kept
  const bool holds = std::any_of(plan.groups.begin(), plan.groups.end(), [](const Group& group) {
    return std::holds_alternative<NotBefore>(group.release);
  });
  if (holds) compute.back() = start;

  std::vector<std::string> arrivals;
  for (const Group& group : plan.groups) {
    const std::string collective =
        fmt::format("{} {}", function_of(group.collective), arrivals.size());
    arrivals.push_back(behind(collective) + moved);
    if (const auto* release = std::get_if<BeforeForward>(&group.release)) {
      if (release->issued_with) communication.push_back(behind(arrivals[*release->issued_with]));
      compute.push_back(arrivals.back());
      work("forward", tensors - group.end, tensors - group.begin);
    } else {
      work("backward", group.begin, group.end);
      compute.back() += moved;
      communication.push_back(behind(compute.back()));
      if (std::holds_alternative<NotBefore>(group.release)) {
        communication.push_back(behind(start) + "+");
      }
    }
    communication.push_back(collective);
  }
  if (!until_forward) compute.insert(compute.end(), arrivals.begin(), arrivals.end());
  return schedule;
}

int compute_stream_of(const std::vector<fake_cuda::Call>& calls) {
  const auto found = std::find_if(calls.begin(), calls.end(), [](const fake_cuda::Call& call) {
    return call.name == "backward 0";
  });
  return found == calls.end() ? 0 : found->stream;
}

Schedule observed(const std::vector<fake_cuda::Call>& iteration) {
  Schedule schedule;
  const int compute = compute_stream_of(iteration);
  std::map<int, std::string> recorded;  // by event: the step before
  int collectives = 0;
  for (const fake_cuda::Call& call : iteration) {
    if (call.stream == 0) continue;
    auto& steps = call.stream == compute ? schedule.compute : schedule.communication;
    const std::string last = steps.empty() ? "" : steps.back();
    if (call.name == "cudaEventRecord") {
      recorded[call.event] = last;
    } else if (call.name == "cudaStreamWaitEvent") {
      // CUDA does not wait for what was never recorded.
      if (recorded.count(call.event) > 0) steps.push_back(behind(recorded[call.event]));
    } else if (call.name.starts_with("nccl")) {
      const std::string function = call.name.substr(0, call.name.find(' '));
      steps.push_back(fmt::format("{} {}", function, collectives++));
    } else if (!call.name.starts_with("cuda") && !call.name.starts_with("kernel")) {
      steps.push_back(call.name);
    } else if (steps.empty()) {
      steps.emplace_back("+");
    } else if (!last.ends_with('+')) {
      steps.back() += '+';
    }
  }
  return schedule;
}

}  // namespace mergewise
