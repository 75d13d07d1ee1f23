// SPDX-License-Identifier: Apache-2.0
// Decides which setting to advise. Every command that advises one gets it from choose().
#pragma once

#include "bench/config/json_member.hpp"
#include "bench/core/units.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/result/flags.hpp"
#include "bench/result/result.hpp"
#include "bench/settings/setting.hpp"

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

/// A safer kind of setting is advised if its step is at most this much longer than the fastest.
inline constexpr double kMinLossyGain = 0.1;
/// Predicted buckets must save this fraction of the step, and a list that of the best single cap's.
inline constexpr double kMinBucketGain = 0.02;
/// `defer_updates` must save this fraction of the step more than the best buckets.
inline constexpr double kMinDeferringGain = 0.05;

/// The advice fills this fraction of a GPU at most. The rest is for what is not counted.
inline constexpr double kUsableMemory = 0.9;
/// Returns whether the peak stays within that fraction of `available`, which must be set.
[[nodiscard]] inline bool leaves_headroom(const PeakMemory& memory) {
  return memory.needed() <= kUsableMemory * static_cast<double>(memory.available.value());
}

/// A setting, with what is predicted or measured of it.
struct Candidate {
  Setting setting{};
  Nanoseconds step_ns = 0;
  bool fits = true;  ///< false if it is known to exceed the GPU's memory
  bool predicted = true;
  std::vector<std::size_t> ends{};  ///< the bucket boundaries; may be dropped to save memory
  std::size_t buckets = 0;
  std::vector<std::size_t> cases{};       ///< the result's cases that have this plan and compressor
  std::vector<std::string> strategies{};  ///< the ids of the strategies of these cases
  std::string derived_from{};  ///< the strategy whose plan was shortened to these buckets, or ""
  Flags doubts{};              ///< the flags for which a measured time is distrusted
  Timeline timeline{};         ///< only where no case has one, and the page draws it
  std::optional<PeakMemory> peak{};  ///< only in a simulation that knows its GPU
  /// Only for a trace: an upper bound of the memory that it adds on each rank.
  std::optional<double> added_bytes{};
  /// Only in a simulation: the step without communication, which checkpointing lengthens.
  std::optional<Nanoseconds> compute_ns{};
  std::map<Collective, Traffic> traffic{};  ///< only if it shards

  /// Only if it was measured: the label by which the run's table and conclusion call its
  /// buckets. It is "" for the user's own buckets and for those of `ddp`.
  std::string named_after{};
  bool is_named_robust = false;       ///< whether that is a label of the strategy `robust`
  std::vector<std::string> labels{};  ///< of its cases

  /// Only if it defers(): its plan, and the name of its file. A large simulation leaves both empty.
  JsonMember plan{};
  std::string plan_file{};

  [[nodiscard]] bool defers() const { return defers_updates(setting); }
  [[nodiscard]] bool shards() const { return std::holds_alternative<FsdpSetting>(setting); }
  /// These three throw std::bad_variant_access for a setting of the other type.
  [[nodiscard]] const DdpSetting& ddp() const { return std::get<DdpSetting>(setting); }
  [[nodiscard]] const FsdpSetting& fsdp() const { return std::get<FsdpSetting>(setting); }
  [[nodiscard]] const Sharding& sharding() const { return fsdp().sharding; }
  [[nodiscard]] std::string_view compressor() const { return compression_of(setting); }
  [[nodiscard]] bool checkpoints() const {
    return shards() ? sharding().checkpointing : ddp().checkpointing;
  }
  [[nodiscard]] Loss loss() const { return loss_of(setting); }
  [[nodiscard]] bool lossy() const { return loss() != Loss::kNone; }
};

/// Returns setting_name(), or a name such as "int8 with MG-WFBP" if it has `named_after`.
[[nodiscard]] std::string candidate_name(const Candidate& candidate, const Training& training);

/// What counts as a difference between two candidates.
struct Evidence {
  /// A change must save at least this fraction of the baseline's step.
  double min_gain = 0;
  /// Returns whether the first candidate was measured to be faster than the second, beyond the
  /// noise. Without it, the times are predictions, which differ if they are more than 1 % apart.
  std::function<bool(const Candidate&, const Candidate&)> measurably_faster{};
};

/// All members are indices of candidates that fit. They are empty if there is none.
struct Choice {
  /// The best setting that loses nothing beyond what the baseline loses.
  std::optional<std::size_t> lossless;
  std::optional<std::size_t> advised;
  /// The best setting of each other compressor, in the order of the candidates.
  std::vector<std::size_t> lossy;
};

/// The best setting of a compressor is the simplest one that no other with it beats. A tie
/// between measured changes of the buckets goes to `robust`. Of lossless, 16 bits and int8, the
/// safest is advised that is within kMinLossyGain of the fastest. With unsure compute, it gives way
/// to the best lossless one unless it saves that fraction of its step. Only what the framework can
/// set counts. `baseline` is what the user has, if its time is known.
[[nodiscard]] Choice choose(std::span<const Candidate> candidates,
                            std::optional<std::size_t> baseline, const Training& training,
                            const Evidence& evidence = {});

}  // namespace mergewise
