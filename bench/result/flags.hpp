// SPDX-License-Identifier: Apache-2.0
// Defines the flags of a case, which say what a reader must know about its times.
// docs/schema/result.schema.json explains each one to users.
#pragma once

#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

namespace mergewise {

enum class Flag {
  kLinkEmulated,
  kOneHost,
  /// A single rank emulates no peers. Its times are real, but rank no strategy.
  kOneRank,
  kOversubscribed,
  kEmulatedGpu,
  /// An emulated GPU's kernels take modeled times, and nothing is verified.
  kVirtualClock,
  kSharedGpu,
  kThrottled,
  /// Only results before method 15 have it: compute alone is far below GpuCompute::eager_ns.
  kFasterThanEager,
  /// The batch fits the GPU's memory in the replay, but not in a training.
  kTooLargeToTrain,
  /// The GPU waited for the thread that launches its work.
  kHostBound,
  /// On CPUs, the collectives mostly compete with the layers for their cores.
  kSendingIsCompute,
  kMachineBound,
  kDrift,
  kFewSamples,
  /// Only results of method 1 have it.
  kUnstable,
  /// Only a row has it: the mean step is far longer than the median.
  kStalledSteps,
  /// Only a row has it: its plan follows from predictions on a GPU, which its step has refuted.
  kMispredicted,
  /// Only results before method 13 have it: no recorded step was like the timed ones.
  kUntypicalTimeline,
  /// The steps have refuted the stored or given costs that the plan rests on.
  kOtherLinkCosts,
  kOtherCompressorCosts,
  kPlanSensitive,
  /// The plan has `search_limited`.
  kSearchLimit,
  kSearchCutShort,
  /// The plan lacks_zero_waits().
  kWithoutZeroWaits,
  /// From here on, only simulated cases have them.
  kExceedsMemory,
  kGatherNotCounted,
  kNeedsMixedPrecision,
  kRoundsGradients,
  kSendsEachMicroBatch,
  kCompressionModeled,
  kCostsScaled,
  kSendsMore,
};

/// Returns the flag's name in files and tables, as a static string.
[[nodiscard]] const char* name_of(Flag flag);

/// A set of flags in the order of insertion. It also keeps the names that only another build knows.
class Flags {
 public:
  Flags() = default;
  Flags(std::initializer_list<Flag> flags);
  explicit Flags(std::vector<std::string> names) : names_(std::move(names)) {}

  void add(Flag flag);
  void add(const Flags& others);
  void remove(Flag flag);
  [[nodiscard]] bool has(Flag flag) const;
  [[nodiscard]] bool has_any(std::initializer_list<Flag> flags) const;
  [[nodiscard]] bool empty() const { return names_.empty(); }
  [[nodiscard]] const std::vector<std::string>& names() const { return names_; }

  friend bool operator==(const Flags&, const Flags&) = default;

 private:
  std::vector<std::string> names_;
};

}  // namespace mergewise
