// SPDX-License-Identifier: Apache-2.0
#include "bench/result/flags.hpp"

#include "bench/core/add_if_new.hpp"

#include <algorithm>

namespace mergewise {

const char* name_of(Flag flag) {
  switch (flag) {
    case Flag::kLinkEmulated:
      return "link_emulated";
    case Flag::kOneHost:
      return "one_host";
    case Flag::kOneRank:
      return "one_rank";
    case Flag::kOversubscribed:
      return "oversubscribed";
    case Flag::kEmulatedGpu:
      return "pretended";
    case Flag::kVirtualClock:
      return "virtual_clock";
    case Flag::kSharedGpu:
      return "shared_gpu";
    case Flag::kThrottled:
      return "throttled";
    case Flag::kFasterThanEager:
      return "faster_than_eager";
    case Flag::kTooLargeToTrain:
      return "too_large_to_train";
    case Flag::kHostBound:
      return "host_bound";
    case Flag::kSendingIsCompute:
      return "sending_is_compute";
    case Flag::kMachineBound:
      return "machine_bound";
    case Flag::kDrift:
      return "drift";
    case Flag::kFewSamples:
      return "few_samples";
    case Flag::kUnstable:
      return "unstable";
    case Flag::kStalledSteps:
      return "stalled_steps";
    case Flag::kMispredicted:
      return "mispredicted";
    case Flag::kUntypicalTimeline:
      return "untypical_timeline";
    case Flag::kOtherLinkCosts:
      return "other_link_costs";
    case Flag::kOtherCompressorCosts:
      return "other_compressor_costs";
    case Flag::kPlanSensitive:
      return "plan_sensitive";
    case Flag::kSearchLimit:
      return "search_limit";
    case Flag::kSearchCutShort:
      return "search_cut_short";
    case Flag::kWithoutZeroWaits:
      return "zero_waits_left_out";
    case Flag::kExceedsMemory:
      return "exceeds_memory";
    case Flag::kGatherNotCounted:
      return "gather_not_counted";
    case Flag::kNeedsMixedPrecision:
      return "needs_mixed_precision";
    case Flag::kRoundsGradients:
      return "rounds_gradients";
    case Flag::kSendsEachMicroBatch:
      return "sends_each_micro_batch";
    case Flag::kCompressionModeled:
      return "compression_modelled";
    case Flag::kCostsScaled:
      return "costs_scaled";
    case Flag::kSendsMore:
      return "sends_more";
  }
  return "unknown";
}

Flags::Flags(std::initializer_list<Flag> flags) {
  for (const Flag flag : flags) add(flag);
}

void Flags::add(Flag flag) { add_if_new(names_, std::string(name_of(flag))); }

void Flags::add(const Flags& others) {
  for (const std::string& name : others.names_) add_if_new(names_, name);
}

void Flags::remove(Flag flag) { std::erase(names_, name_of(flag)); }

bool Flags::has(Flag flag) const { return std::ranges::contains(names_, name_of(flag)); }

bool Flags::has_any(std::initializer_list<Flag> flags) const {
  return std::ranges::any_of(flags, [this](Flag flag) { return has(flag); });
}

}  // namespace mergewise
