// SPDX-License-Identifier: Apache-2.0
// Builds and validates bucketing plans.
#include "bench/plan/merge_plan.hpp"

#include "bench/core/error.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>

namespace mergewise {
namespace {

[[noreturn]] void reject(const MergePlan& plan, std::size_t group, const std::string& problem) {
  throw InputError(fmt::format("bucket {} of the '{}' plan {}", group, plan.strategy, problem));
}

void check_release(const MergePlan& plan, std::size_t index) {
  const auto* not_before = std::get_if<NotBefore>(&plan.groups[index].release);
  if (not_before == nullptr) return;
  const Nanoseconds time = not_before->after_backward_start;
  if (!std::isfinite(time) || time < 0) {
    reject(plan, index,
           fmt::format("is released not before {} ns, expected a finite time >= 0", time));
  }
}

/// Checks that the buckets [first, last) of one collective cover every tensor once, in an order
/// that the plan allows.
void check_phase(const MergePlan& plan, std::size_t first, std::size_t last,
                 std::size_t tensor_count) {
  const bool any_order = has_fixed_order(plan);
  const bool reverse = !any_order && plan.groups[first].begin > 0;
  const auto sorted = any_order ? in_ready_order(plan, first, last) : std::vector<std::size_t>();
  std::size_t boundary = reverse ? tensor_count : 0;  // where the next bucket must attach
  for (std::size_t place = first; place < last; ++place) {
    const std::size_t index = any_order ? sorted[place - first] : place;
    const Group& group = plan.groups[index];
    if (group.end <= group.begin) {
      reject(plan, index,
             fmt::format("covers tensors [{}, {}), expected at least one tensor", group.begin,
                         group.end));
    }
    if (group.end > tensor_count) {
      reject(plan, index,
             fmt::format("ends at {}, but there are only {} tensors", group.end, tensor_count));
    }
    if (reverse && !is_before_forward(group)) {
      reject(plan, index,
             fmt::format("begins at tensor {}, expected 0: only buckets released before a forward "
                         "pass may go in forward order",
                         group.begin));
    }
    if ((reverse ? group.end : group.begin) != boundary) {
      reject(plan, index,
             fmt::format("{} tensor {}, expected {}: every tensor must be sent exactly once by {}, "
                         "in {} order",
                         reverse ? "ends at" : "begins at", reverse ? group.end : group.begin,
                         boundary, name_of(group.collective), reverse ? "forward" : "ready"));
    }
    const auto* forward = std::get_if<BeforeForward>(&group.release);
    if (forward != nullptr && forward->issued_with &&
        (*forward->issued_with < first || *forward->issued_with >= index)) {
      reject(plan, index,
             fmt::format("is issued with bucket {}, expected an earlier bucket of its phase",
                         *forward->issued_with));
    }
    check_release(plan, index);
    boundary = reverse ? group.begin : group.end;
  }
  if (boundary != (reverse ? 0 : tensor_count)) {
    throw InputError(fmt::format("the '{}' plan's {} buckets end at tensor {}, expected all {}",
                                 plan.strategy, name_of(plan.groups[first].collective), boundary,
                                 tensor_count));
  }
}

/// Checks that the buckets which overlap with the next forward pass are the whole last phase, or
/// none.
void check_forward_phase(const MergePlan& plan) {
  const Group& last = plan.groups.back();
  for (std::size_t index = 0; index < plan.groups.size(); ++index) {
    const Group& group = plan.groups[index];
    const bool expected = is_before_forward(last) && group.collective == last.collective;
    if (is_before_forward(group) == expected) continue;
    reject(plan, index,
           fmt::format("is {}released before a forward pass, expected that of all buckets of the "
                       "last phase or of none",
                       expected ? "not " : ""));
  }
}

void check_chunking(const MergePlan& plan) {
  if (plan.chunking->partition <= 0 || plan.chunking->credit <= 0) {
    throw InputError(
        fmt::format("the '{}' plan's chunks have {} bytes with {} in flight, expected both > 0",
                    plan.strategy, plan.chunking->partition, plan.chunking->credit));
  }
  for (std::size_t index = 0; index < plan.groups.size(); ++index) {
    const Group& group = plan.groups[index];
    if (group.release == Release{BeforeForward{}} && group.begin >= plan.groups.front().begin &&
        group.collective == plan.groups.front().collective) {
      continue;
    }
    reject(plan, index,
           "is cut into chunks, expected one collective in ready order, released before a forward "
           "pass and issued with no other bucket");
  }
}

void check_sharding(const MergePlan& plan) {
  const std::size_t count = plan.groups.size();
  for (std::size_t index = 0; index < count; ++index) {
    const Group& group = plan.groups[index];
    const Group& twin = plan.groups[count - 1 - index];
    const bool gathers = index >= count / 2;
    if (group.collective == (gathers ? Collective::kAllGather : Collective::kReduceScatter) &&
        is_before_forward(group) == gathers && group.begin == twin.begin && count % 2 == 0) {
      continue;
    }
    reject(plan, index,
           "is sharded, expected reduce-scatters in ready order and then all-gathers of the same "
           "buckets in forward order");
  }
}

void check_deferred_gathers(const MergePlan& plan, std::size_t norm, std::size_t tensor_count) {
  const std::vector<std::size_t> deferred = deferred_gathers(plan);
  if (deferred.empty() || plan.chunking || plan.sharded || plan.sharding ||
      plan.groups != plan_with_deferred_gathers("", plan.ends(), deferred).groups) {
    const Group& empty = plan.groups[norm];
    reject(plan, norm,
           fmt::format("covers tensors [{}, {}), expected at least one tensor", empty.begin,
                       empty.end));
  }
  check_phase(plan_from_ends(plan.strategy, plan.ends()), 0, norm, tensor_count);
}

void check_zero_waits(const MergePlan& plan) {
  if (!plan.chunking && !plan.sharded && !plan.sharding &&
      plan.groups == plan_with_zero_waits("", plan.ends(), plan.groups.back().padding).groups)
    return;
  throw InputError(
      fmt::format("the '{}' plan has ZeRO's waits, expected all-reduces in ready order and then "
                  "one all-gather of all tensors",
                  plan.strategy));
}

}  // namespace

const char* name_of(GradientSync sync) {
  if (sync == GradientSync::kAlways) return "always";
  return sync == GradientSync::kLast ? "last" : "all_reduce_last";
}

std::optional<DType> gathered_dtype(const MergePlan& plan, DType gradients) {
  if (plan.sharding) return plan.sharding->param_dtype;
  const bool scatters =
      std::ranges::contains(plan.groups, Collective::kReduceScatter, &Group::collective);
  if (!scatters && !plan.zero_waits) return std::nullopt;
  return plan.gather_dtype.value_or(gradients);
}

bool never_stalls(const Sharding& sharding) {
  return !sharding.reshard_after_forward && sharding.prefetches_all &&
         !sharding.reduce_scatter_buffers && sharding.replicas == 1 && !sharding.checkpointing;
}

std::vector<std::size_t> MergePlan::ends() const {
  std::vector<std::size_t> ends;
  ends.reserve(groups.size());
  const std::optional<std::size_t> norm = norm_index(*this);
  for (std::size_t i = 0; i < norm.value_or(groups.size()); ++i) {
    if (norm || groups[i].collective == groups.front().collective) ends.push_back(groups[i].end);
  }
  if (has_fixed_order(*this)) std::ranges::sort(ends);
  return ends;
}

PlanKind MergePlan::kind() const {
  if (sharding) return PlanKind::kFsdp2;
  if (zero_waits) return PlanKind::kZero;
  if (sharded) return PlanKind::kSharded;
  if (chunking) return PlanKind::kChunks;
  if (groups.empty() || !is_before_forward(groups.back())) return PlanKind::kInBackward;
  if (norm_index(*this)) return PlanKind::kDeferredGathers;
  if (has_fixed_order(*this)) return PlanKind::kFixedOrder;
  // Stored plans of DeAR and of Megatron may have the same members, so only the name tells whether
  // their all-gathers carry gradients or weights.
  const bool sends_gradients =
      groups.back().collective == Collective::kAllReduce || strategy == "dear";
  return sends_gradients ? PlanKind::kLateGradients : PlanKind::kGatheredWeights;
}

MergePlan plan_from_ends(std::string strategy, const std::vector<std::size_t>& ends,
                         Collective collective) {
  MergePlan plan{std::move(strategy), {}, std::nullopt};
  plan.groups.reserve(ends.size());
  std::size_t begin = 0;
  for (const std::size_t end : ends) {
    plan.groups.push_back({begin, end, collective, WhenReady{}});
    begin = end;
  }
  return plan;
}

MergePlan plan_in_order(std::string strategy, const std::vector<std::size_t>& ends,
                        const std::vector<std::size_t>& order, Collective collective) {
  MergePlan plan{std::move(strategy), {}, std::nullopt};
  plan.groups.reserve(order.size());
  for (const std::size_t index : order) {
    if (index >= ends.size())
      reject(plan, index, fmt::format("is in its order, but there are only {}", ends.size()));
    plan.groups.push_back(
        {index == 0 ? 0 : ends[index - 1], ends[index], collective, BeforeForward{}});
  }
  return plan;
}

bool has_fixed_order(const MergePlan& plan) {
  if (plan.chunking || plan.groups.empty()) return false;
  const Collective collective = plan.groups.front().collective;
  return (collective == Collective::kAllReduce || collective == Collective::kAllGather) &&
         std::ranges::all_of(plan.groups, [&](const Group& group) {
           return group.release == Release{BeforeForward{}} && group.collective == collective;
         });
}

std::vector<std::size_t> sending_order(const MergePlan& plan) {
  if (!has_fixed_order(plan)) return {};
  std::vector<std::size_t> order(plan.groups.size());
  std::size_t next = 0;
  for (const std::size_t index : in_ready_order(plan, 0, order.size())) order[index] = next++;
  return order;
}

MergePlan plan_with_deferred_gathers(std::string strategy, const std::vector<std::size_t>& ends,
                                     const std::vector<std::size_t>& deferred) {
  MergePlan plan = plan_from_ends(std::move(strategy), ends);
  for (const std::size_t index : deferred) {
    if (index >= ends.size())
      reject(plan, index, fmt::format("is deferred, but there are only {}", ends.size()));
    plan.groups[index].collective = Collective::kReduceScatter;
  }
  const std::size_t tensors = ends.empty() ? 0 : ends.back();
  plan.groups.push_back({tensors, tensors, Collective::kAllReduce, WhenReady{}});
  for (std::size_t i = ends.size(); i-- > 0;) {
    if (plan.groups[i].collective == Collective::kReduceScatter)
      plan.groups.push_back(
          {plan.groups[i].begin, ends[i], Collective::kAllGather, BeforeForward{}});
  }
  return plan;
}

std::optional<std::size_t> norm_index(const MergePlan& plan) {
  std::size_t gathers = plan.groups.size();
  while (gathers > 0 && is_before_forward(plan.groups[gathers - 1])) --gathers;
  if (gathers == 0 || gathers == plan.groups.size() || !is_norm(plan.groups[gathers - 1]))
    return std::nullopt;
  return gathers - 1;
}

std::vector<std::size_t> deferred_gathers(const MergePlan& plan) {
  std::vector<std::size_t> deferred;
  for (std::size_t i = norm_index(plan).value_or(0); i-- > 0;) {
    if (plan.groups[i].collective == Collective::kReduceScatter) deferred.push_back(i);
  }
  std::ranges::reverse(deferred);
  return deferred;
}

MergePlan plan_with_zero_waits(std::string strategy, const std::vector<std::size_t>& ends,
                               Bytes padding) {
  MergePlan plan = plan_from_ends(std::move(strategy), ends);
  plan.groups.push_back(
      {0, ends.empty() ? 0 : ends.back(), Collective::kAllGather, BeforeForward{}, padding});
  plan.sharded_update = plan.zero_waits = true;
  return plan;
}

std::size_t tensors_before_sending(const MergePlan& plan, const Group& bucket) {
  return plan.zero_waits ? std::min(bucket.end + 1, plan.groups.back().end) : bucket.end;
}

std::vector<std::size_t> in_ready_order(const MergePlan& plan, std::size_t first,
                                        std::size_t last) {
  std::vector<std::size_t> indices(last - first);
  std::ranges::iota(indices, first);
  const auto begin = [&](std::size_t index) { return plan.groups[index].begin; };
  if (!std::ranges::is_sorted(indices, {}, begin)) std::ranges::stable_sort(indices, {}, begin);
  return indices;
}

bool updates_by_bucket(const MergePlan& plan) {
  const PlanKind kind = plan.kind();
  return kind == PlanKind::kFixedOrder || kind == PlanKind::kChunks ||
         kind == PlanKind::kLateGradients;
}

PlanNeeds needs_of(const MergePlan& plan) {
  if (updates_by_bucket(plan)) return PlanNeeds::kNoClipping;
  const bool whole_when_ready = std::ranges::all_of(plan.groups, [](const Group& bucket) {
    return std::holds_alternative<WhenReady>(bucket.release) &&
           bucket.collective != Collective::kReduceScatter;
  });
  return whole_when_ready && !plan.chunking ? PlanNeeds::kDdp : PlanNeeds::kOtherRuntime;
}

const char* name_of(PlanNeeds needs) {
  if (needs == PlanNeeds::kDdp) return "ddp";
  return needs == PlanNeeds::kOtherRuntime ? "other_runtime" : "no_clipping";
}

bool is_plain(const MergePlan& plan) {
  return !plan.chunking && std::ranges::all_of(plan.groups, [](const Group& group) {
    return std::holds_alternative<WhenReady>(group.release) &&
           group.collective == Collective::kAllReduce;
  });
}

void check(const MergePlan& plan, std::size_t tensor_count) {
  if (plan.groups.empty()) {
    throw InputError(fmt::format("the '{}' plan has no buckets, expected {} tensors to be covered",
                                 plan.strategy, tensor_count));
  }
  if (plan.zero_waits) check_zero_waits(plan);
  if (const auto norm = norm_index(plan)) return check_deferred_gathers(plan, *norm, tensor_count);
  std::array<bool, kCollectives.size()> done{};
  for (std::size_t begin = 0; begin < plan.groups.size();) {
    const Collective collective = plan.groups[begin].collective;
    std::size_t end = begin;
    while (end < plan.groups.size() && plan.groups[end].collective == collective) ++end;
    const auto index = static_cast<std::size_t>(collective);
    MERGEWISE_CHECK(index < kCollectives.size(), "an unknown collective");
    if (done[index]) {
      reject(plan, begin,
             fmt::format("goes back to {}: each collective's buckets are one phase, in a row",
                         name_of(collective)));
    }
    done[index] = true;
    check_phase(plan, begin, end, tensor_count);
    begin = end;
  }
  check_forward_phase(plan);
  if (plan.chunking) check_chunking(plan);
  if (plan.sharded || plan.sharding) check_sharding(plan);
}

}  // namespace mergewise
