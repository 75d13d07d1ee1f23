// SPDX-License-Identifier: Apache-2.0
#include "bench/settings/choice.hpp"

#include "bench/loaders/planning.hpp"
#include "bench/settings/strategy_names.hpp"
#include "bench/stats/comparison.hpp"

#include <algorithm>
#include <set>
#include <tuple>

namespace mergewise {
namespace {

// Each bucket costs the host some time that no prediction counts. Among equally simple settings,
// fewer buckets are therefore worth this fraction of the step.
constexpr double kPriceOfFewerBuckets = 0.003;

// Of two equally fast settings of FSDP, the simpler one loses if it needs 50 % more memory.
bool wastes_memory(const Candidate& candidate, const Candidate& other) {
  return candidate.shards() && other.shards() && candidate.peak && other.peak &&
         candidate.loss() == other.loss() &&
         candidate.sharding().checkpointing == other.sharding().checkpointing &&
         candidate.peak->needed() > 1.5 * other.peak->needed();
}

struct Chooser {
  using Indices = std::vector<std::size_t>;

  std::span<const Candidate> all;
  std::optional<std::size_t> baseline;
  const Training& training;
  const Evidence& evidence;

  [[nodiscard]] Complexity complexity(std::size_t index) const {
    return complexity_of(all[index].setting, training);
  }

  // In a tie, keeping the buckets comes first, then those of `robust`, and then all others.
  [[nodiscard]] int tie_rank(std::size_t index) const {
    if (!all[index].shards() && !changes_buckets(all[index].ddp(), training)) return 0;
    return all[index].is_named_robust ? 1 : 2;
  }

  [[nodiscard]] bool beats(std::size_t index, std::size_t other) const {
    if (evidence.measurably_faster) return evidence.measurably_faster(all[index], all[other]);
    return all[other].step_ns > (1 + kMinDifference) * all[index].step_ns;
  }

  // Even a framework's default gives way if its sums are inexact and it can reduce in fp32.
  [[nodiscard]] bool is_eligible(std::size_t index) const {
    if (index == baseline && training.is_running) return all[index].fits;
    const Setting& setting = all[index].setting;
    const bool is_inexact = all[index].shards() && training.rules().sets_reduce_dtype &&
                            hazard_of(setting, training) == Hazard::kWideBf16Sum;
    return all[index].fits && !is_inexact && (index == baseline || can_set(setting, training));
  }

  // A very noisy candidate is never measurably slower, so it must also beat the baseline.
  [[nodiscard]] bool is_justified(std::size_t index) const {
    if (!baseline || index == *baseline || !is_eligible(*baseline)) return true;
    if (evidence.measurably_faster && !beats(index, *baseline)) return false;
    return all[index].step_ns <= (1 - evidence.min_gain) * all[*baseline].step_ns;
  }

  // Returns whether `other` has buckets that are so much simpler that `one` gains too little.
  // A list of caps is harder to maintain than one cap, so it must gain against that cap too.
  [[nodiscard]] bool gains_too_little(std::size_t index, std::size_t other) const {
    if (index == baseline || all[index].shards() || all[other].shards() ||
        !changes_buckets(all[index].ddp(), training) ||
        all[index].compressor() != all[other].compressor() ||
        all[index].step_ns <= (1 - kMinBucketGain) * all[other].step_ns)
      return false;
    if (other == baseline || !changes_buckets(all[other].ddp(), training))
      return all[index].predicted;
    return tie_rank(index) > 1 && all[index].ddp().caps.size() > 1 &&
           all[other].ddp().caps.size() <= 1;
  }

  // Drops each index for which `loses(index, other)` holds with any other.
  template <typename Loses>
  static Indices without_losers(const Indices& indices, const Loses& loses) {
    Indices kept = indices;
    std::erase_if(kept, [&](std::size_t index) {
      return std::ranges::any_of(indices, [&](std::size_t other) { return loses(index, other); });
    });
    return kept;
  }

  [[nodiscard]] std::optional<std::size_t> best_of(
      const std::set<std::string_view>& compressors) const {
    Indices kind;
    for (std::size_t i = 0; i < all.size(); ++i) {
      if (compressors.contains(all[i].compressor()) && is_eligible(i)) kind.push_back(i);
    }
    const auto unjustified = [&](std::size_t i) { return !is_justified(i); };
    if (!std::ranges::all_of(kind, unjustified)) std::erase_if(kind, unjustified);
    kind = without_losers(kind,
                          [&](auto index, auto other) { return gains_too_little(index, other); });
    kind = without_losers(kind, [&](auto index, auto other) { return beats(other, index); });
    kind = without_losers(kind, [&](auto index, auto other) {
      return index != baseline && wastes_memory(all[index], all[other]);
    });
    if (kind.empty()) return std::nullopt;
    std::ranges::sort(kind, {}, [&](std::size_t i) {
      // Less than 1 % of the step is not worth the memory that a switch of FSDP costs.
      const Candidate& candidate = all[i];
      const double memory = candidate.shards() && candidate.peak
                                ? candidate.peak->needed()
                                : candidate.added_bytes.value_or(0);
      return std::tuple(i != baseline, candidate.lossy(), tie_rank(i), complexity(i), memory,
                        candidate.step_ns, i);
    });
    const std::size_t first = kind[0];
    if (first == baseline || all[first].is_named_robust) return first;
    std::erase_if(kind, [&](std::size_t i) {
      return all[i].compressor() != all[first].compressor() || complexity(i) != complexity(first) ||
             all[i].step_ns > (1 + kPriceOfFewerBuckets) * all[first].step_ns;
    });
    return std::ranges::min(kind, {}, [&](std::size_t i) { return all[i].buckets; });
  }

  [[nodiscard]] std::size_t advised(std::size_t lossless, const Indices& lossy) const {
    Indices options{lossless};
    // A framework's FSDP may round by default, although a setting that does not is faster.
    if (all[lossless].shards() && all[lossless].lossy() && lossless != baseline) {
      if (const auto exact = best_of({"none"}); exact && is_justified(*exact))
        options.push_back(*exact);
    }
    for (const std::size_t index : lossy) {
      if (hazard_of(all[index].setting, training) == Hazard::kNone && beats(index, lossless) &&
          is_justified(index))
        options.push_back(index);
    }
    options = without_losers(options, [&](auto index, auto other) {
      return all[index].step_ns > (1 + kMinLossyGain) * all[other].step_ns && beats(other, index);
    });
    const std::size_t safest = std::ranges::min(options, {}, [&](std::size_t i) {
      return std::tuple(all[i].loss(), i != lossless, all[i].step_ns);
    });
    // A riskier setting that saves a little more does not take its place: less certainty about the
    // gain would then give more loss.
    const bool gain_may_be_an_error =
        training.has_unsure_compute && std::ranges::contains(lossy, safest) &&
        all[safest].step_ns > (1 - kMinLossyGain) * all[lossless].step_ns;
    return gain_may_be_an_error ? lossless : safest;
  }
};

}  // namespace

std::string candidate_name(const Candidate& candidate, const Training& training) {
  if (candidate.named_after.empty()) return setting_name(candidate.setting, training);
  std::string name = strategy_name(candidate.named_after);
  std::erase(name, '`');
  DdpSetting compressed = training.current;
  compressed.compressor = candidate.compressor();
  return candidate.lossy() ? setting_name(compressed, training) + " with " + name : name;
}

Choice choose(std::span<const Candidate> candidates, std::optional<std::size_t> baseline,
              const Training& training, const Evidence& evidence) {
  const Chooser chooser{candidates, baseline, training, evidence};
  std::set<std::string_view> seen{"none"};
  if (baseline) seen.insert(candidates[*baseline].compressor());
  Choice choice;
  choice.lossless = chooser.best_of(seen);
  // If such a framework must shard, it cannot avoid a reduction in 16 bits.
  if (!choice.lossless && !training.rules().sets_reduce_dtype) {
    seen.insert(training.half_compressor());
    choice.lossless = chooser.best_of(seen);
  }
  for (const Candidate& candidate : candidates) {
    if (!seen.insert(candidate.compressor()).second) continue;
    if (const auto best = chooser.best_of({candidate.compressor()})) choice.lossy.push_back(*best);
  }
  if (!choice.lossless) return choice;
  choice.advised = chooser.advised(*choice.lossless, choice.lossy);
  return choice;
}

}  // namespace mergewise
