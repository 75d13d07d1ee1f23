// SPDX-License-Identifier: Apache-2.0
// Decides which setting to advise. Every command that advises one gets it from choose().
#pragma once

#include "bench/core/units.hpp"
#include "bench/measure/result/result.hpp"
#include "bench/plan/timeline.hpp"

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

/// A lossy setting must save this fraction of the step of the best lossless one.
inline constexpr double kMinLossyGain = 0.1;

/// A setting that can be made in PyTorch, with its step time.
struct Candidate {
  std::string label;
  std::string compressor = "none";  ///< its label, with options
  Nanoseconds step_ns = 0;
  int complexity = 0;  ///< Among equally fast candidates, the lowest wins. 0 changes no bucket.
  bool fits = true;    ///< false if it is known to exceed the GPU's memory
  bool predicted = true;
  std::vector<Bytes> caps{};        ///< DDP's bucket sizes; empty for its default
  std::vector<std::size_t> ends{};  ///< the bucket boundaries; may be dropped to save memory
  std::size_t buckets = 0;
  std::vector<std::size_t> cases{};    ///< the result's cases that have this plan and compressor
  std::vector<std::string> doubts{};   ///< the flags for which a measured time is distrusted
  Timeline timeline{};                 ///< only where no case has one, and the page draws it
  std::optional<Sharding> sharding{};  ///< It is empty under DDP.
  std::optional<PeakMemory> memory{};  ///< only in a simulation that knows its GPU
  std::map<Collective, Traffic> traffic{};  ///< only with `sharding`
  std::vector<std::string> strategies{};    ///< the ids of the strategies that plan these buckets
  std::string derived_from{};  ///< the strategy whose plan was shortened to these buckets, or ""

  [[nodiscard]] bool lossy() const { return compressor != "none"; }
  [[nodiscard]] std::string_view compressor_id() const {
    return std::string_view(compressor).substr(0, compressor.find(' '));
  }
};

/// Returns whether a lossy candidate may be advised. Only 16 bits and int8 are mild enough.
[[nodiscard]] bool is_advisable(const Candidate& candidate);

/// What counts as a difference between two candidates.
struct Evidence {
  /// A change must save at least this fraction of the baseline's step.
  double min_gain = 0;
  /// Returns whether the first candidate was measured to be faster than the second, beyond the
  /// noise. Without it, the times are predictions, which differ if they are more than 1 % apart.
  std::function<bool(std::size_t, std::size_t)> measurably_faster{};
};

/// All members are indices of candidates that fit. They are empty if there is none.
struct Choice {
  /// The best setting that loses nothing beyond what the baseline loses.
  std::optional<std::size_t> lossless;
  std::optional<std::size_t> advised;
  /// The best setting of each other compressor, in the order of the candidates.
  std::vector<std::size_t> lossy;
};

/// The best setting of a kind is the simplest one that no other of that kind beats. A lossy one is
/// advised if it saves another kMinLossyGain: 16 bits if they bring three quarters of int8's gain
/// over the baseline, and otherwise int8. Other compressors are never advised. `baseline` is what
/// the user has, if its time is known.
[[nodiscard]] Choice choose(std::span<const Candidate> candidates,
                            std::optional<std::size_t> baseline, const Evidence& evidence = {});

}  // namespace mergewise
