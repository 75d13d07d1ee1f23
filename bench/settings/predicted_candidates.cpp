// SPDX-License-Identifier: Apache-2.0
#include "bench/settings/predicted_candidates.hpp"

#include "bench/core/size_list.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/stats/comparison.hpp"
#include "bench/strategies/registry.hpp"

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

constexpr Bytes kRoundCaps[] = {1, 2, 5, 10, 25, 50, 100, 200, 500, 1000};  // in MiB

using BucketEnds = std::vector<std::size_t>;

// Fills the buckets from the last to the first. Each takes as many tensors as it can while the step
// stays within `max_step_ns`. With a linear cost, no plan within that limit has fewer buckets.
// Packing is not counted, so the caller checks the plan. The result is empty if even a single
// tensor is too late.
BucketEnds fill_from_last_bucket(const TimeModel& model, Nanoseconds max_step_ns) {
  Nanoseconds left = max_step_ns - model.optimizer() - model.accumulating() - model.forward();
  BucketEnds ends;
  for (std::size_t end = model.tensor_count(); end > 0;) {
    std::size_t begin = end;
    while (begin > 0 && model.ready(end - 1) + model.transfer(begin - 1, end) <= left) --begin;
    if (begin == end) return {};
    ends.push_back(end);
    left -= model.transfer(begin, end);
    end = begin;
  }
  return {ends.rbegin(), ends.rend()};
}

// Removes each boundary in turn, and keeps it out if the step stays within `max_step_ns`.
BucketEnds remove_boundaries(const TimeModel& model, BucketEnds ends, Nanoseconds max_step_ns) {
  for (std::size_t i = 0; i + 1 < ends.size();) {
    BucketEnds fewer = ends;
    fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(i));
    if (predict_iteration(model, fewer) <= max_step_ns) {
      ends = std::move(fewer);
    } else {
      ++i;
    }
  }
  return ends;
}

BucketEnds fewest_buckets(const TimeModel& model, const BucketEnds& best, Nanoseconds max_step_ns) {
  BucketEnds filled = fill_from_last_bucket(model, max_step_ns);
  const bool fewer = !filled.empty() && filled.size() < best.size() &&
                     predict_iteration(model, filled) <= max_step_ns;
  constexpr std::size_t kMostThinned = 2000;  // Removing boundaries takes quadratic time.
  if ((model.only_transfers() && model.dense_line() != nullptr) || best.size() > kMostThinned)
    return fewer ? filled : best;
  return remove_boundaries(model, fewer ? filled : best, max_step_ns);
}

std::vector<Bytes> bucket_sizes(const TimeModel& model, const BucketEnds& ends) {
  std::vector<Bytes> sizes;
  for (std::size_t i = 0; i < ends.size(); ++i)
    sizes.push_back(std::max<Bytes>(model.bytes(i == 0 ? 0 : ends[i - 1], ends[i]), 1));
  return sizes;
}

Candidate candidate_of_rule(const TimeModel& model, DdpSetting setting) {
  setting.checkpointing = model.checkpointing();
  const MergePlan plan = plan_of(model, setting);
  return {
      .setting = setting, .step_ns = predict_iteration(model, plan), .buckets = plan.ends().size()};
}

}  // namespace

KnownPlans known_plans(std::span<const CaseRecord* const> cases) {
  KnownPlans known;
  const CaseRecord* fastest = nullptr;
  bool has_optimum = false;
  for (const CaseRecord* record : cases) {
    if (!record->predicted.step_ns || record->planned.plan.groups.empty()) continue;
    has_optimum = has_optimum || record->predicted.optimal_ns.has_value();
    if (!record->predicted.optimal_ends.empty()) known.best = record->predicted.optimal_ends;
    if (!suits_training(record->planned.plan, record->set.compressor != "none")) continue;
    if (fastest == nullptr || record->predicted.step_ns < fastest->predicted.step_ns)
      fastest = record;
    if (record->choice.options.is_word("unit", "layer")) continue;
    if (record->choice.strategy == kDdpBaseline) {
      const std::vector<Bytes> caps = ddp_setting(record->choice.options).caps;
      if (caps.size() == 1) known.named_caps.push_back(caps.front());
    }
    if (record->choice.strategy == "optimal") known.best = record->planned.plan.ends();
    if (record->choice.strategy == "tuned") known.best_cap = record->planned.plan.ends();
  }
  // A search that has reached its limit once would only reach it again.
  if (known.best.empty() && !has_optimum && fastest != nullptr) {
    known.best = fastest->planned.plan.ends();
    known.best_strategy =
        extends_robust(fastest->choice.strategy) ? kRobustStrategy : fastest->choice.strategy;
  }
  return known;
}

std::vector<Candidate> predicted_candidates(const TimeModel& model, const std::string& compressor,
                                            const DdpSetting& current, KnownPlans known) {
  std::vector<Candidate> found;
  const auto add_as_is = [&](const std::vector<Bytes>& caps) {
    const BucketEnds ends = ends_of(model, {caps, current.find_unused});
    if (std::ranges::contains(found, ends, &Candidate::ends)) return;
    found.push_back(
        {.setting = DdpSetting{caps, current.find_unused, compressor, model.checkpointing()},
         .ends = ends,
         .buckets = ends.size()});
    if (caps.size() > 1) found.back().derived_from = known.best_strategy;
    found.back().step_ns = predict_iteration(model, found.back().ends);
  };
  // No prediction is good enough to tell a cap of 6781 MiB from its round neighbors.
  const auto add = [&](const std::vector<Bytes>& caps) {
    if (caps.size() != 1) return add_as_is(caps);
    const double cap = cap_mebibytes(caps[0]);
    const double unit = std::pow(10.0, std::floor(std::log10(cap)));
    for (const double digit : {std::ceil(cap / unit), std::floor(cap / unit)})
      add_as_is({std::max<Bytes>(static_cast<Bytes>(digit * unit * kMebibyte), 1)});
  };
  // No hook of ours compresses under another framework's rule.
  if (current.rule && compressor == "none") found.push_back(candidate_of_rule(model, current));
  add_as_is(current.caps);
  add({});
  for (const Bytes cap : known.named_caps) add_as_is({cap});
  for (const Bytes cap : kRoundCaps) add({cap * kMebibyte});
  const auto can_gain = [&](Nanoseconds least) {
    return found[found[0].ddp().rule ? 1 : 0].step_ns > (1 + kMinDifference) * least;
  };
  const Nanoseconds compute = model.optimizer() + model.accumulating() + model.forward() +
                              model.ready(model.tensor_count() - 1);
  if (current.find_unused || !can_gain(compute)) return found;

  if (known.best.empty() && known.search) known.best = optimal_ends(model).value_or(BucketEnds{});
  const Nanoseconds best_ns = known.best.empty() ? compute : predict_iteration(model, known.best);
  if (!can_gain(best_ns)) {
    add(shortest_caps(model, known.best));
    return found;
  }
  if (known.best_cap.empty() && known.search)
    known.best_cap = make_strategy("tuned")->plan(model, {}).ends();
  if (!known.best_cap.empty()) add(shortest_caps(model, known.best_cap));
  if (known.best.empty()) return found;
  // Shortening a list of caps may use half of the tolerance, or all of it to be short enough to
  // paste.
  for (const double tolerance : {0.5 * kMinDifference, 0.99 * kMinDifference}) {
    const Nanoseconds limit = (1 + tolerance) * best_ns;
    const BucketEnds ends = fewest_buckets(model, known.best, limit);
    const auto caps = shortest_caps(model, ends);
    add(caps);
    // Where no round cap is as good, the buckets are listed one by one.
    if (caps.size() == 1 && std::ranges::none_of(found, [&](const Candidate& candidate) {
          return candidate.step_ns <= limit && candidate.buckets <= ends.size();
        }))
      add(bucket_sizes(model, ends));
    if (caps.size() <= kMaxPastedCaps) break;
  }
  add(shortest_caps(model, known.best));
  return found;
}

}  // namespace mergewise
