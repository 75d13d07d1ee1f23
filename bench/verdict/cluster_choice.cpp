// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/cluster_choice.hpp"

#include "bench/core/size_list.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/verdict/cluster_rankings.hpp"

namespace mergewise {
namespace {

// Returns the placed entry with the best worse score, besides the baseline, that `accepts` holds
// for.
template <typename Predicate>
std::optional<std::size_t> safest(const ClusterRanking& ranking, const Predicate& accepts) {
  std::optional<std::size_t> best;
  for (std::size_t i = 0; i < ranking.entries.size(); ++i) {
    const ClusterEntry& entry = ranking.entries[i];
    if (!entry.place || entry.cases == ranking.baselines || !accepts(entry)) continue;
    if (!best || worse_of(entry.score) < worse_of(ranking.entries[*best].score)) best = i;
  }
  return best;
}

// Both scores can be gains although each job loses under one of the assumptions.
bool gains_only_in_the_mean(const ClusterEntry& entry) {
  const auto gains = [](const ChangePair& change) { return worse_of(change) < 0; };
  return gains(entry.score) && std::ranges::none_of(entry.changes, gains);
}

}  // namespace

std::optional<double> single_cap_mb(const CaseRecord& record) {
  if (record.planned.tuned.contains(kBucketCapMb)) return record.planned.tuned.number(kBucketCapMb);
  if (record.choice.strategy != kDdpBaseline || !record.choice.options.contains("cap_bytes"))
    return std::nullopt;
  const std::vector<Bytes> caps = ddp_caps(resolve(Ddp().options(), record.choice.options));
  if (std::ranges::count(caps, caps.front()) < std::ssize(caps)) return std::nullopt;
  return roundest_mebibytes(caps.front(), caps.front());
}

void choose_settings(ClusterRanking& ranking, std::span<const CaseRecord> cases) {
  // With find_unused_parameters, DDP fills its buckets in another order than the planners do.
  const bool finds_unused = std::ranges::any_of(ranking.baselines, [&](std::size_t index) {
    return cases[index].choice.options.is_word(kFindUnused, "true");
  });
  const auto suits_ddp = [&](const ClusterEntry& entry) {
    return entry.needs == PlanNeeds::kDdp && !gains_only_in_the_mean(entry) &&
           (!finds_unused || cases[entry.cases.front()].choice.strategy == kDdpBaseline);
  };
  const auto has_one_cap = [&](const ClusterEntry& entry) {
    return suits_ddp(entry) && single_cap_mb(cases[entry.cases.front()]).has_value();
  };
  const auto gain_of = [&](std::optional<std::size_t> entry) {
    return entry ? -worse_of(ranking.entries[*entry].score) : 0;
  };
  const std::optional<std::size_t> any_buckets = safest(ranking, suits_ddp);
  const std::optional<std::size_t> one_cap = safest(ranking, has_one_cap);
  const double without_list = gain_of(one_cap) >= kNotableGain ? gain_of(one_cap) : 0;
  const bool list_pays = gain_of(any_buckets) - without_list >= kNotableGain;
  ranking.best_for_ddp = list_pays || !one_cap ? any_buckets : one_cap;
  ranking.changes_ddp = gain_of(ranking.best_for_ddp) >= kNotableGain;

  const std::optional<std::size_t> other =
      safest(ranking, [](const ClusterEntry& entry) { return entry.needs != PlanNeeds::kDdp; });
  const double within_ddp = ranking.changes_ddp ? gain_of(ranking.best_for_ddp) : 0;
  if (gain_of(other) - within_ddp >= kMinLead) ranking.beyond_ddp = other;
}

}  // namespace mergewise
