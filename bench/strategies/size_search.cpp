// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/size_search.hpp"

#include "bench/plan/timeline.hpp"
#include "bench/strategies/size_rule.hpp"

#include <algorithm>
#include <limits>
#include <ranges>
#include <variant>

namespace mergewise {
namespace {

// The model knows only the mean time for which a collective queues on a GPU. One that is issued
// together with a layer can wait for all of that layer, which is about twice as long. Without this
// margin, many small buckets win by a predicted gain that is far below their error.
Nanoseconds queueing_margin(const TimeModel& model, const MergePlan& plan) {
  const auto is_issued_with_a_layer = [](const Group& bucket) {
    const auto* release = std::get_if<BeforeForward>(&bucket.release);
    return release != nullptr && release->issued_with.has_value();
  };
  const auto count = std::ranges::count_if(plan.groups, is_issued_with_a_layer);
  return model.bucket_queueing() * static_cast<double>(count);
}

SizeRange largest_in_tie(const std::vector<SizeRange>& fastest_first, double tie) {
  const Nanoseconds limit = fastest_first.front().iteration_ns * (1 + tie);
  const auto ties = [&](const SizeRange& sizes) { return sizes.iteration_ns <= limit; };
  return std::ranges::max(fastest_first | std::views::take_while(ties), {}, &SizeRange::size);
}

}  // namespace

std::vector<SizeRange> fastest_sizes(const TimeModel& model, const SizedPlanner& planner,
                                     std::int64_t first, double step, std::size_t count) {
  std::vector<SizeRange> best;
  for (std::int64_t size = first;;) {
    const SizedPlan sized = planner(size);
    const Nanoseconds predicted = predict_iteration(model, sized.plan);
    const SizeRange tried{size, sized.next_size, predicted + queueing_margin(model, sized.plan)};
    best.insert(std::ranges::lower_bound(best, tried.iteration_ns, {}, &SizeRange::iteration_ns),
                tried);
    if (best.size() > count) best.pop_back();
    if (!sized.next_size) return best;
    size = std::max(*sized.next_size, static_cast<std::int64_t>(static_cast<double>(size) * step));
  }
}

std::int64_t best_round_size(const TimeModel& model, Options complete, const char* name,
                             SizedRule rule, double tie) {
  const auto planner = [&](std::int64_t size) {
    complete.set(name, size);
    return rule(model, complete, nullptr);
  };
  constexpr std::size_t kAll = std::numeric_limits<std::size_t>::max();
  constexpr std::size_t kMaxTensorsForAllSizes = 2000;
  const double step = model.tensor_count() > kMaxTensorsForAllSizes ? 1.01 : 1;
  const SizeRange best = largest_in_tie(fastest_sizes(model, planner, 1, step, kAll), tie);
  const std::int64_t high = best.next_size ? *best.next_size - 1 : 2 * best.size;
  std::int64_t unit = 1;
  while (unit <= high / 10 && padded_to(best.size, 10 * unit) <= high) unit *= 10;
  return padded_to(best.size, unit);
}

MergePlan plan_with_size(const TimeModel& model, Options complete, const char* name, SizedRule rule,
                         Decisions* decisions, double tie) {
  Options tuned;
  if (complete.is_word(name, kTuned)) {
    tuned.set(name, best_round_size(model, complete, name, rule, tie));
    complete.set(name, tuned.integer(name));
  }
  MergePlan plan = rule(model, complete, decisions).plan;
  plan.tuned = std::move(tuned);
  return plan;
}

}  // namespace mergewise
