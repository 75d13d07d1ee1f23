// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/advice/choice.hpp"

#include "bench/stats/comparison.hpp"

#include <algorithm>
#include <set>
#include <tuple>

namespace mergewise {
namespace {

constexpr double kEnoughOfInt8 = 0.75;
// Each bucket costs the host some time that no prediction counts. Among equally simple settings,
// fewer buckets are therefore worth this fraction of the step.
constexpr double kPriceOfFewerBuckets = 0.003;

struct Chooser {
  std::span<const Candidate> all;
  std::optional<std::size_t> baseline;
  const Evidence& evidence;

  [[nodiscard]] bool beats(std::size_t one, std::size_t other) const {
    if (evidence.measurably_faster) return evidence.measurably_faster(one, other);
    return all[other].step_ns > (1 + kMinDifference) * all[one].step_ns;
  }

  // Nothing beats a very noisy candidate, so it must itself beat the baseline.
  [[nodiscard]] bool is_justified(std::size_t one) const {
    if (!baseline || one == *baseline || !all[*baseline].fits) return true;
    if (evidence.measurably_faster && !beats(one, *baseline)) return false;
    return all[one].step_ns <= (1 - evidence.min_gain) * all[*baseline].step_ns;
  }

  [[nodiscard]] std::optional<std::size_t> best_of(const std::set<std::string>& compressors) const {
    std::vector<std::size_t> kind;
    for (std::size_t i = 0; i < all.size(); ++i) {
      if (all[i].fits && compressors.contains(all[i].compressor)) kind.push_back(i);
    }
    const auto unjustified = [&](std::size_t i) { return !is_justified(i); };
    if (!std::ranges::all_of(kind, unjustified)) std::erase_if(kind, unjustified);
    std::ranges::sort(kind, {}, [&](std::size_t i) {
      // Less than 1 % of the step is not worth the memory that a switch of FSDP costs.
      const double memory = all[i].sharding ? all[i].memory.value_or(PeakMemory{}).needed() : 0;
      return std::tuple(i != baseline, all[i].lossy(), all[i].complexity, memory, all[i].step_ns,
                        i);
    });
    std::vector<std::size_t> unbeaten = kind;
    std::erase_if(unbeaten, [&](std::size_t one) {
      return std::ranges::any_of(kind, [&](std::size_t other) { return beats(other, one); });
    });
    if (unbeaten.empty()) return std::nullopt;
    if (unbeaten[0] == baseline) return baseline;
    const Candidate& first = all[unbeaten[0]];
    std::erase_if(unbeaten, [&](std::size_t i) {
      return all[i].compressor != first.compressor || all[i].complexity != first.complexity ||
             all[i].step_ns > (1 + kPriceOfFewerBuckets) * first.step_ns;
    });
    return std::ranges::min(unbeaten, {}, [&](std::size_t i) { return all[i].buckets; });
  }

  [[nodiscard]] std::size_t advised(std::size_t lossless,
                                    const std::vector<std::size_t>& lossy) const {
    std::optional<std::size_t> half;
    std::optional<std::size_t> int8;
    for (const std::size_t one : lossy) {
      const bool pays = all[one].step_ns <= (1 - kMinLossyGain) * all[lossless].step_ns &&
                        beats(one, lossless) && is_justified(one);
      if (!pays || !is_advisable(all[one])) continue;
      std::optional<std::size_t>& best = all[one].compressor_id() == "int8" ? int8 : half;
      if (!best || beats(one, *best)) best = one;
    }
    if (!half || !int8) return half.value_or(int8.value_or(lossless));
    const Nanoseconds before = all[baseline.value_or(lossless)].step_ns;
    return before - all[*half].step_ns >= kEnoughOfInt8 * (before - all[*int8].step_ns) ? *half
                                                                                        : *int8;
  }
};

}  // namespace

bool is_advisable(const Candidate& candidate) {
  const std::string_view id = candidate.compressor_id();
  return id == "fp16" || id == "bf16" || id == "int8";
}

Choice choose(std::span<const Candidate> candidates, std::optional<std::size_t> baseline,
              const Evidence& evidence) {
  const Chooser chooser{candidates, baseline, evidence};
  std::set<std::string> seen{"none"};
  if (baseline) seen.insert(candidates[*baseline].compressor);
  Choice choice;
  choice.lossless = chooser.best_of(seen);
  for (const Candidate& candidate : candidates) {
    if (!seen.insert(candidate.compressor).second) continue;
    if (const auto best = chooser.best_of({candidate.compressor})) choice.lossy.push_back(*best);
  }
  if (choice.lossless) choice.advised = chooser.advised(*choice.lossless, choice.lossy);
  return choice;
}

}  // namespace mergewise
