// SPDX-License-Identifier: Apache-2.0
// Finds the optimal plan if buckets cost the compute stream any time. It keeps a Pareto front of
// prefixes (partial plans) at each boundary, and prunes it with lower bounds on the suffixes that
// can follow. Times count from the start of the backward pass (docs/performance-model.md).
#include "bench/core/error.hpp"
#include "bench/strategies/optimal.hpp"
#include "bench/strategies/optimal_costs.hpp"
#include "bench/strategies/optimal_narrowing.hpp"
#include "bench/strategies/optimal_times.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <tuple>
#include <utility>

// Why the search is exact. A bucket has the work x on the compute stream before it is sent, and y
// afterwards. That work delays later compute, so the end time of a prefix is not enough to compare
// plans. Four times describe a prefix: A is the sum of x, B is the sum of x + y, C is the arrival
// of the last bucket, and E is when that bucket would be unpacked if unpacking only had to wait for
// arrivals. A and B depend on the plan, because the x and y of a bucket need not be the sums over
// its tensors. A bucket that is ready at R and is sent in T also delays the compute after it by
// s T, where s is the slowdown. A and B include these delays. Appending that bucket gives
//
//   A' = A + x + s T,       C' = max(C, R + A + x) + T,
//   B' = B + x + s T + y,   E' = max(E + s T, C') + y
//
// and a plan of all tensors ends at max(R + B, E). These formulas are monotonic for cost functions
// of any form. A prefix that is no later than another in all four times therefore ends no later for
// every continuation, and only the Pareto front needs to be kept.
//
// Why pruning keeps it exact. A suffix has four times too: the minimum time from each of A, B, C
// and E to the end of the iteration. The largest of the four sums is the iteration time. Joining
// points of a suffix front by the minimum of each time still gives a lower bound, and dropping
// points of a prefix front still leaves valid plans. The search alternates between the directions,
// and keeps only what can still beat the best plan by more than a relative 1e-13. Each round allows
// twice as many points. It ends when no point was dropped, or when the bound for all tensors
// reaches the best plan.
//
// A model of more than 768 tensors is narrowed down first. A search on two samples of a few hundred
// boundaries gives a good plan. Passes with one point per bound then rule out only those buckets
// that cannot be part of a better plan.
//
// The search takes O(L^2) time and O(L) memory for L tensors, both times the points that are kept.
// Linear costs, or the minimum of several lines, keep between one and a few dozen points. Noisy
// cost tables can need exponentially many, which is why the number of steps is limited. More than
// about 16,000 tensors always reach that limit. Fewer can reach it with a noisy table if waiting
// for gradients, latency and unpacking all cost about the same, so that few plans are ruled out.

namespace mergewise::detail {
namespace {

constexpr std::size_t kWiden = 2;
constexpr std::size_t kMaxSteps = std::size_t{1} << 30;  // about two seconds
constexpr std::size_t kStepsPerBucket = 4;               // the work of computing one bucket's cost
constexpr std::size_t kSampleWidth = 2;
constexpr std::size_t kAnyWidth = std::numeric_limits<std::size_t>::max();

/// The best plan and the step budget, which all searches of one model share.
struct Progress {
  BestPlan best;
  std::size_t steps = 0;

  void spend(std::size_t more, const TimeModel& model) {
    steps += more;
    if (steps <= kMaxSteps) return;
    throw UnsupportedError(fmt::format(
        "strategy 'optimal': the optimum of profile '{}' is not proven within the limit "
        "of {} steps: fewer tensors ('unit: layer') or smoother tables of costs need less",
        model.name(), kMaxSteps));
  }
};

/// A prefix in a Pareto front. It extends the prefix fronts_[boundary][point] by one bucket.
struct Point {
  Times times;
  Nanoseconds bound = 0;  ///< No plan with this prefix ends earlier.
  std::uint32_t boundary = 0;
  std::uint32_t point = 0;
};

const Times& times_of(const Times& times) { return times; }
const Times& times_of(const Point& point) { return point.times; }

/// Adds `point` unless another dominates it, and removes the points that it dominates. Returns the
/// number of comparisons.
template <typename P>
std::size_t add(std::vector<P>& front, const P& point) {
  const Times& times = times_of(point);
  for (std::size_t k = 0; k < front.size(); ++k) {
    if (!dominates(times_of(front[k]), times)) continue;
    std::swap(front[k], front[k / 2]);  // It is likely to dominate the next point too.
    return k + 1;
  }
  const std::size_t steps = 2 * front.size() + 1;
  for (std::size_t k = 0; k < front.size();) {
    if (dominates(times, times_of(front[k]))) {
      front[k] = front.back();
      front.pop_back();
    } else {
      ++k;
    }
  }
  front.push_back(point);
  return steps;
}

Nanoseconds distance(const Times& a, const Times& b) {
  return std::max(std::max(std::abs(a.packed - b.packed), std::abs(a.worked - b.worked)),
                  std::max(std::abs(a.sent - b.sent), std::abs(a.done - b.done)));
}

/// Reduces the front to at most `keep` points that dominate all original ones, by merging nearest
/// neighbours.
void relax(std::vector<Times>& front, std::size_t keep) {
  if (front.size() <= keep) return;
  std::ranges::sort(front, [](const Times& a, const Times& b) { return a.sent < b.sent; });
  while (front.size() > keep) {
    std::size_t nearest = 0;
    Nanoseconds shortest = kNever;
    for (std::size_t k = 0; k + 1 < front.size(); ++k) {
      const Nanoseconds here = distance(front[k], front[k + 1]);
      if (here < shortest) {
        shortest = here;
        nearest = k;
      }
    }
    front[nearest] = elementwise_min(front[nearest], front[nearest + 1]);
    front.erase(front.begin() + static_cast<std::ptrdiff_t>(nearest) + 1);
  }
}

/// Alternates between computing lower bounds on the suffixes and Pareto fronts of the prefixes,
/// with more points in each round. A truncated front still yields a plan, whose time prunes both. A
/// bound whose points were merged is still a lower bound. The search ends when the bound reaches
/// the best plan, or when no front was truncated.
class Search {
 public:
  Search(const TimeModel& model, Candidates candidates, Progress& progress);
  /// Improves the best plan, with at most `width` points per bound. With kAnyWidth, the result is
  /// optimal among the candidates.
  void run(std::size_t width);

 private:
  [[nodiscard]] Nanoseconds cutoff() const { return progress_.best.cutoff(); }
  void find_earliest();
  void bound_suffixes(std::size_t keep);
  void bound_suffixes_from(std::size_t j, std::size_t keep);
  [[nodiscard]] Nanoseconds bound(const Times& prefix, std::size_t i) const;
  [[nodiscard]] bool extend_prefixes(std::size_t keep);
  void extend(std::size_t j, std::size_t keep);
  void try_point(const Point& candidate, std::size_t i, std::size_t keep);
  void shorten(std::vector<Point>& front, std::size_t keep);
  void take(const Point& point);
  void spend(std::size_t steps) { progress_.spend(steps, model_); }
  void spend_on_all_buckets() { spend(kStepsPerBucket * costs_.candidates().bucket_count()); }

  const TimeModel& model_;
  BucketCosts costs_;
  // The four vectors are indexed by boundary.
  std::vector<Times> earliest_;               // Dominates every prefix.
  std::vector<std::vector<Times>> suffixes_;  // Every promising suffix is dominated by one.
  std::vector<Times> min_suffix_;             // Dominates all of suffixes_.
  std::vector<std::vector<Point>> fronts_;    // The last boundary has no front.
  bool truncated_ = false;                    // Whether a promising point was dropped.
  Progress& progress_;
};

Search::Search(const TimeModel& model, Candidates candidates, Progress& progress)
    : model_(model), costs_(model, std::move(candidates)), progress_(progress) {
  const std::size_t n = costs_.count();
  earliest_.assign(n + 1, kInfiniteTimes);
  suffixes_.resize(n + 1);
  min_suffix_.assign(n + 1, kInfiniteTimes);
  fronts_.resize(n);
}

void Search::run(std::size_t width) {
  find_earliest();
  for (std::size_t keep = 1; keep <= width; keep *= kWiden) {
    bound_suffixes(keep);
    if (bound({}, 0) >= cutoff()) break;
    // A prefix costs less work than a suffix, so the fronts may be wider.
    if (extend_prefixes(keep * keep)) break;
  }
}

void Search::find_earliest() {
  spend_on_all_buckets();
  earliest_[0] = {};
  const auto prune_nothing = [](const Times&, std::size_t) { return false; };
  for (std::size_t j = 0; j < costs_.count(); ++j) {
    propagate_prefix_bound(costs_, j, earliest_, prune_nothing);
  }
}

void Search::bound_suffixes(std::size_t keep) {
  spend_on_all_buckets();
  const std::size_t n = costs_.count();
  suffixes_[n] = {{costs_.ready_last(), costs_.ready_last(), 0, 0}};
  min_suffix_[n] = suffixes_[n].front();
  for (std::size_t j = n; j-- > 0;) bound_suffixes_from(j, keep);
}

void Search::bound_suffixes_from(std::size_t j, std::size_t keep) {
  const EndRange end_range = costs_.end_range(j);
  const CostRow row = costs_.row(j);
  std::vector<Times>& suffixes = suffixes_[j];
  suffixes.clear();
  EndRange kept;
  for (std::size_t i = end_range.end; i-- > end_range.first;) {
    const BucketCost bucket = row.to(i);
    spend(suffixes_[i].size());
    for (const Times& suffix : suffixes_[i]) {
      const Times whole = prepend_bucket(suffix, bucket, costs_.ready(i));
      if (end_of(earliest_[j], whole) >= cutoff()) continue;
      kept.include(i);
      spend(add(suffixes, whole));
      if (suffixes.size() >= 4 * keep + 8) relax(suffixes, keep);
    }
  }
  costs_.narrow(j, kept);
  relax(suffixes, keep);
  min_suffix_[j] = kInfiniteTimes;
  for (const Times& suffix : suffixes) min_suffix_[j] = elementwise_min(min_suffix_[j], suffix);
}

Nanoseconds Search::bound(const Times& prefix, std::size_t i) const {
  Nanoseconds end = kNever;
  for (const Times& suffix : suffixes_[i]) end = std::min(end, end_of(prefix, suffix));
  return end;
}

bool Search::extend_prefixes(std::size_t keep) {
  spend_on_all_buckets();
  for (std::vector<Point>& front : fronts_) front.clear();
  truncated_ = false;
  fronts_[0].push_back({});
  for (std::size_t j = 0; j < costs_.count(); ++j) {
    shorten(fronts_[j], keep);
    if (!fronts_[j].empty()) extend(j, keep);
  }
  return !truncated_;
}

void Search::extend(std::size_t j, std::size_t keep) {
  const EndRange end_range = costs_.end_range(j);
  const CostRow row = costs_.row(j);
  const std::vector<Point>& front = fronts_[j];
  Times earliest = kInfiniteTimes;
  for (const Point& point : front) earliest = elementwise_min(earliest, point.times);
  for (std::size_t i = end_range.first; i < end_range.end; ++i) {
    const BucketCost bucket = row.to(i);
    const Nanoseconds ready = costs_.ready(i);
    if (end_of(append_bucket(earliest, bucket, ready), min_suffix_[i]) >= cutoff()) continue;
    for (std::size_t k = 0; k < front.size(); ++k) {
      try_point({append_bucket(front[k].times, bucket, ready), 0, static_cast<std::uint32_t>(j),
                 static_cast<std::uint32_t>(k)},
                i, keep);
    }
  }
}

void Search::try_point(const Point& candidate, std::size_t i, std::size_t keep) {
  Point point = candidate;
  if (end_of(point.times, min_suffix_[i]) >= cutoff()) return;
  spend(suffixes_[i].size());
  point.bound = bound(point.times, i);
  if (point.bound >= cutoff()) return;
  if (i == costs_.count()) {
    take(point);
    return;
  }
  std::vector<Point>& front = fronts_[i];
  spend(add(front, point));
  if (front.size() >= 4 * keep + 16) shorten(front, keep);
}

void Search::shorten(std::vector<Point>& front, std::size_t keep) {
  std::ranges::sort(front, [](const Point& a, const Point& b) {
    return std::tie(a.bound, a.boundary, a.point) < std::tie(b.bound, b.boundary, b.point);
  });
  if (front.size() <= keep) return;
  front.resize(keep);
  truncated_ = true;
}

void Search::take(const Point& point) {
  progress_.best.end = point.bound;
  std::vector<std::size_t>& ends = progress_.best.ends;
  ends.clear();
  const Point* last = &point;
  for (std::size_t i = costs_.count(); i > 0;) {
    ends.push_back(costs_.boundaries()[i]);
    i = last->boundary;
    last = &fronts_[i][last->point];
  }
  std::ranges::reverse(ends);
}

std::vector<std::size_t> search_ends(const TimeModel& model, std::size_t sample_size,
                                     std::size_t width) {
  Candidates candidates = all_buckets(useful_boundaries(model));
  const std::size_t last = candidates.boundaries.back();
  if (last == 0) return {model.tensor_count()};
  Progress progress;
  if (candidates.boundaries.size() > 3 * sample_size) {
    // Charging the steps up front rejects a model with too many tensors before any time is spent on
    // it.
    progress.spend(2 * kStepsPerBucket * candidates.bucket_count(), model);
    const auto search = [&](std::vector<std::size_t> sample) {
      Search(model, all_buckets(std::move(sample)), progress).run(kSampleWidth);
    };
    search(spread_sample(candidates.boundaries, sample_size));
    search(sample_near(progress.best.ends, candidates.boundaries, sample_size));
    candidates = narrowed(model, std::move(candidates), progress.best);
  }
  Search(model, std::move(candidates), progress).run(width);
  std::vector<std::size_t> ends = std::move(progress.best.ends);
  // No plan is found only if all times overflow to infinity.
  if (ends.empty()) ends.push_back(last);
  if (last < model.tensor_count()) ends.push_back(model.tensor_count());
  return ends;
}

}  // namespace

std::vector<std::size_t> optimal_ends_general(const TimeModel& model, std::size_t sample_size) {
  return search_ends(model, sample_size, kAnyWidth);
}

std::vector<std::size_t> nearly_optimal_ends(const TimeModel& model) {
  constexpr std::size_t kWidth = 8;
  return search_ends(model, model.tensor_count(), kWidth);
}

}  // namespace mergewise::detail
