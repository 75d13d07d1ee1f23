// SPDX-License-Identifier: Apache-2.0
// A measured search must do with few probes. It finds the first boundary by halving a distance, and
// further ones by ternary search and coordinate descent. Without noise, mergecomp_search.cpp does
// the work.
#include "bench/strategies/mergecomp.hpp"

#include "bench/strategies/explain.hpp"
#include "bench/strategies/mergecomp_search.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>

namespace mergewise {
namespace {

using Ends = std::vector<std::size_t>;
using detail::TimedEnds;
using detail::with_boundary;

// Two boundaries are near each other if at most the tensors divided by this lie between them.
constexpr std::size_t kNearShare = 16;

/// Caches the evaluator's times by bucket boundaries, so that each plan is timed once.
class Probes {
 public:
  explicit Probes(PlanEvaluator& evaluator) : evaluator_(evaluator), noise_(evaluator.noise()) {}

  [[nodiscard]] Nanoseconds time(const Ends& ends) {
    const auto known = times_.find(ends);
    if (known != times_.end()) return known->second;
    const Nanoseconds asked = evaluator_.iteration(ends);
    times_.emplace(ends, asked);
    return asked;
  }
  /// Returns whether `time` is shorter by more than the noise.
  [[nodiscard]] bool better(Nanoseconds time, Nanoseconds than) const {
    return time < than * (1 - noise_);
  }
  /// Returns whether `time` is shorter, or equal within the noise.
  [[nodiscard]] bool no_worse(Nanoseconds time, Nanoseconds than) const {
    return time <= than * (1 + noise_);
  }

 private:
  PlanEvaluator& evaluator_;
  double noise_;
  std::map<Ends, Nanoseconds> times_;
};

/// Returns the best two-bucket plan among at most 2 log2(units) noisy probes. Neighbouring
/// boundaries differ by less than any noise, so it tries those at a distance from the best so far,
/// and halves that distance. Noise then misleads it only between plans that are about equally fast.
TimedEnds halve_distance(Probes& probes, const Ends& base) {
  const std::size_t units = base.back();
  std::size_t best = units / 2;
  Nanoseconds fastest = probes.time(with_boundary(base, best));
  for (std::size_t distance = units - best; distance > 1;) {
    distance = (distance + 1) / 2;
    const std::size_t centre = best;
    const Nanoseconds before = fastest;
    bool is_flat = true;
    for (const std::size_t boundary :
         {best - std::min(distance, best - 1), std::min(best + distance, units - 1)}) {
      const Nanoseconds time = probes.time(with_boundary(base, boundary));
      const bool is_equal = probes.no_worse(time, before) && !probes.better(time, before);
      is_flat = is_flat && is_equal && boundary != centre;
      if (time >= fastest) continue;
      fastest = time;
      best = boundary;
      // The step first falls and then rises with the boundary, so the other side is slower.
      if (probes.better(time, before)) break;
    }
    // A large tensor can hide between two equal probes only while they are far apart.
    if (is_flat && distance * kNearShare <= units) break;
  }
  return {with_boundary(base, best), fastest};
}

/// Returns the best plan that ternary search visits with one more boundary in [low, high]. If two
/// probes are equal, it continues between them, because the middle of a plateau leaves the most
/// room for other boundaries.
TimedEnds ternary(Probes& probes, const Ends& base, std::size_t low, std::size_t high) {
  TimedEnds best{base, std::numeric_limits<double>::infinity()};
  Nanoseconds fastest = best.time;
  const auto probe = [&](std::size_t boundary) {
    Ends ends = with_boundary(base, boundary);
    const Nanoseconds time = probes.time(ends);
    fastest = std::min(fastest, time);
    if (probes.no_worse(time, fastest)) best = {std::move(ends), time};
    return time;
  };
  while (high - low >= 2) {
    const std::size_t third = std::max<std::size_t>(1, (high - low) / 3);
    const std::size_t left = low + third;
    const std::size_t right = std::max(left + 1, high - third);
    const Nanoseconds left_time = probe(left);
    const Nanoseconds right_time = probe(right);
    const bool left_fits = probes.no_worse(left_time, right_time);
    const bool right_fits = probes.no_worse(right_time, left_time);
    if (right_fits) low = left_fits ? left : left + 1;
    if (left_fits) high = right_fits ? right : right - 1;
    if (right - left == 1 && left_fits && right_fits) return best;
  }
  for (std::size_t boundary = low; boundary <= high; ++boundary) probe(boundary);
  return best;
}

/// Tries to split each bucket of more than one unit, while there are fewer than `max_buckets`. A
/// split that costs time is undone.
TimedEnds split_buckets(Probes& probes, TimedEnds current, std::size_t max_buckets) {
  const Ends ends = current.ends;
  std::size_t begin = 0;
  for (const std::size_t end : ends) {
    if (end - begin >= 2 && current.ends.size() < max_buckets) {
      TimedEnds split = ternary(probes, current.ends, begin + 1, end - 1);
      if (probes.no_worse(split.time, current.time)) current = std::move(split);
    }
    begin = end;
  }
  return current;
}

/// Makes one pass of coordinate descent: each boundary moves to its best position between its
/// neighbours.
TimedEnds descend(Probes& probes, TimedEnds current) {
  for (std::size_t i = 0; i + 1 < current.ends.size(); ++i) {
    const std::size_t low = i == 0 ? 1 : current.ends[i - 1] + 1;
    const std::size_t high = current.ends[i + 1] - 1;
    Ends others = current.ends;
    others.erase(others.begin() + static_cast<std::ptrdiff_t>(i));
    TimedEnds moved = ternary(probes, others, low, high);
    if (probes.no_worse(moved.time, current.time)) current = std::move(moved);
  }
  return current;
}

Ends best_boundaries(PlanEvaluator& evaluator, std::size_t units, std::size_t max_buckets,
                     double min_gain) {
  Probes probes(evaluator);
  TimedEnds best{{units}, 0};
  if (units == 1 || max_buckets == 1) return best.ends;
  best.time = probes.time(best.ends);
  TimedEnds current = halve_distance(probes, best.ends);
  // The authors' code always makes two buckets, so noise alone must not undo them.
  if (!std::isfinite(current.time) || probes.better(best.time, current.time)) return best.ends;
  best = current;
  while (current.ends.size() < max_buckets) {
    const std::size_t buckets = current.ends.size();
    current = descend(probes, split_buckets(probes, std::move(current), max_buckets));
    const Nanoseconds before = best.time;
    if (probes.better(current.time, best.time)) best = current;
    if (current.ends.size() == buckets || best.time > before * (1 - min_gain)) break;
  }
  return best.ends;
}

}  // namespace

std::vector<OptionSpec> Mergecomp::do_options() const {
  return {{.name = "max_groups",
           .kind = OptionKind::kInteger,
           .summary = "the maximum number of buckets; the authors' code uses 2",
           .default_value = std::int64_t{2},
           .minimum = 1,
           .choices = {}},
          {.name = "min_gain",
           .kind = OptionKind::kNumber,
           .summary = "with max_groups > 2: stop once more buckets shorten the iteration by less "
                      "than this fraction",
           .default_value = 0.05,
           .maximum = 1,
           .choices = {}},
          {.name = kSearch,
           .kind = OptionKind::kWord,
           .summary = "model predicts the candidate plans, even if the config's search is replay",
           .default_value = std::string("config"),
           .choices = {"config", "model"}}};
}

Options Mergecomp::do_recorded(const Options& given) const {
  Options shown = resolve(options(), given);
  if (!do_predicts_candidates(given)) shown.erase(kSearch);
  return shown;
}

MergePlan Mergecomp::do_plan(const Task& task) const {
  const TimeModel& model = task.model;
  const auto max_buckets = static_cast<std::size_t>(task.options.integer("max_groups"));
  const double min_gain = task.options.number("min_gain");
  const Ends ends =
      task.evaluator.noise() > 0
          ? best_boundaries(task.evaluator, model.tensor_count(), max_buckets, min_gain)
          : detail::add_buckets_one_by_one(task.evaluator, model, max_buckets, min_gain);
  if (task.decisions != nullptr) *task.decisions = explain_by_toggling(model, ends);
  return plan_from_ends(id(), ends, model.collective());
}

}  // namespace mergewise
