// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/diagnosis/after_backward.hpp"

#include "bench/core/median.hpp"

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

using Reductions = std::vector<const TracedCollective*>;

/// Where the sizes are unknown, the durations tell large collectives from small ones.
double volume_of(const TracedCollective* one) {
  return one->bytes > 0 ? static_cast<double>(one->bytes) : one->wire.second - one->wire.first;
}

double total_volume(const Reductions& list) {
  double sum = 0;
  for (const TracedCollective* one : list) sum += volume_of(one);
  return sum;
}

/// The collectives with the kind and group of the largest reduction after the last backward pass.
struct StepReductions {
  const TracedCollective* largest = nullptr;
  Reductions before;  // that pass
  Reductions during;
  Reductions after;

  explicit StepReductions(const TracedStep& step) {
    constexpr Nanoseconds kSameInstant = 1e3;
    if (step.backward_passes.empty()) return;
    const auto [begin, end] = step.backward_passes.back();
    for (const TracedCollective& one : step.others) {
      const bool reduces = one.scatters() || one.name.starts_with("allreduce");
      if (reduces && !one.is_tiny() && one.kind != GroupKind::kTensor &&
          one.ready >= end - kSameInstant &&
          (largest == nullptr || volume_of(&one) > volume_of(largest)))
        largest = &one;
    }
    for (const TracedCollective& one : step.others) {
      if (largest == nullptr || one.name != largest->name || one.group != largest->group) continue;
      (one.ready >= end - kSameInstant ? after
       : one.ready > begin             ? during
                                       : before)
          .push_back(&one);
    }
  }
};

/// Returns 0 if the sizes are unknown, and nothing if they cannot be those of the gradients.
std::optional<double> sent_per_gradient_byte(const TracedStep& step, const StepReductions& sent) {
  double gradients = 0;
  for (const TracedTensor& tensor : step.tensors) gradients += static_cast<double>(tensor.bytes);
  if (gradients == 0 || sent.largest->bytes == 0) return 0;
  const double ratio = total_volume(sent.after) / gradients;
  const double cast = sent.largest->element_bytes == 2 ? 0.5 : 2;
  for (const double expected : {1.0, cast}) {
    if (std::abs(ratio / expected - 1) <= 0.05) return expected;
  }
  return ratio > 0.25 ? std::optional(0.0) : std::nullopt;
}

std::vector<BusyPeriod> busy_periods_of(Reductions list, bool concurrent) {
  std::ranges::stable_sort(list, {}, &TracedCollective::wire);
  std::vector<BusyPeriod> periods;
  Nanoseconds begin = 0;
  for (std::size_t i = 0; i < list.size(); ++i) {
    const auto [start, end] = list[i]->wire;
    if (periods.empty() || !concurrent || start >= begin + periods.back().duration) {
      periods.push_back({i});
      begin = start;
    }
    ++periods.back().count;
    periods.back().bytes += list[i]->bytes;
    periods.back().duration = std::max(periods.back().duration, end - begin);
  }
  return periods;
}

/// A few transfers cost only while the device waits for them. A loop over many tensors also costs
/// the gaps in which the host launches the next one.
Nanoseconds cost_of_reductions(const TracedStep& step, const StepReductions& sent, bool gloo) {
  constexpr Nanoseconds kLongestLaunch = 2e5;
  const auto earlier_passes = static_cast<double>(step.backward_passes.size() - 1);
  const double once = total_volume(sent.after);
  const bool after_each_pass =
      std::abs(total_volume(sent.before) - earlier_passes * once) < once / 100;
  Reductions all = after_each_pass ? sent.before : Reductions{};
  all.append_range(sent.after);
  const bool many = sent.after.size() >= kManyCollectives;
  std::vector<TimeRange> lost;
  for (const TracedCollective* one : all) {
    auto [begin, end] = one->wire;
    if (many && !lost.empty() && begin - lost.back().second < kLongestLaunch)
      begin = std::min(begin, lost.back().second);
    if (!many && !gloo) {
      begin = std::max(begin, one->stall.first);
      end = std::min(end, one->stall.second);
    }
    if (begin < end) lost.emplace_back(begin, end);
  }
  // The outline of the compute closes gaps that are as short as a small transfer.
  const std::vector<TimeRange> joined = union_of(std::move(lost));
  return length(difference(joined, difference(step.compute, step.uncovered)));
}

}  // namespace

std::optional<ReducedAfterBackward> reduced_after_backward(const RankTrace& rank) {
  if (rank.parallelism != Parallelism::kOther) return std::nullopt;
  ReducedAfterBackward found;
  std::vector<Nanoseconds> costs;
  for (const TracedStep& step : rank.steps) {
    const StepReductions sent(step);
    if (sent.largest == nullptr || total_volume(sent.during) > total_volume(sent.after) / 10)
      continue;
    const std::optional<double> ratio = sent_per_gradient_byte(step, sent);
    // Under DDP, a hook may have sent the gradients with other collectives.
    if (!ratio || (*ratio == 0 && rank.names_ddp)) continue;
    found.largest = *sent.largest;
    found.sent_per_byte = *ratio;
    found.transfers.sizes.clear();
    for (const TracedCollective* one : sent.after) found.transfers.sizes.push_back(one->bytes);
    found.transfers.steps.push_back(busy_periods_of(sent.after, rank.gloo));
    costs.push_back(cost_of_reductions(step, sent, rank.gloo));
  }
  if (2 * costs.size() <= rank.steps.size()) return std::nullopt;
  found.cost = median(costs);
  return found;
}

}  // namespace mergewise
