// SPDX-License-Identifier: Apache-2.0
// Chooses the sizes and time budgets for calibrating collectives, compressors and copies on a group
// of ranks. A run uses the quick setting, and `mergewise calibrate` uses the thorough one.
#pragma once

#include "bench/measure/calibration/calibrate.hpp"
#include "bench/measure/calibration/rank_group.hpp"
#include "bench/runtime/backend/backend.hpp"

#include <cstdint>
#include <functional>
#include <string>
#include <variant>
#include <vector>

namespace mergewise {

/// Measures a few sizes back to back. It aims at a tenth of the given time, and leaves the rest for
/// the benchmark.
struct QuickCalibration {
  bool beside_compute = false;  ///< Collectives are also timed beside `load`, and plans use that.
  Compute* load = nullptr;      ///< not owned; null on ranks outside the group
};

/// Measures many sizes, including misaligned ones, in more rounds. It may use all of the given
/// time.
struct ThoroughCalibration {
  std::vector<CostVariant> variants;
  Compute* load = nullptr;  ///< not owned; CostVariant::kBesideCompute needs it
  /// Reports progress before each measurement, with the phase and a detail such as the size.
  std::function<void(const std::string& where, const std::string& detail)> show;
};

/// All ranks must make the same calls, including the ranks outside the group. Each call measures
/// sizes up to `largest` within `time_ns`, where 0 means no limit. After a stop signal it returns
/// early with `stopped` set.
class RankGroupCalibrator {
 public:
  using Setting = std::variant<QuickCalibration, ThoroughCalibration>;

  /// The group must be connected, and all references must outlive this object. `stop_requested`
  /// returns whether this rank received a stop signal.
  RankGroupCalibrator(RankGroup& group, ControlPlane& control, Backend& backend, std::uint64_t seed,
                      Setting setting, std::function<bool()> stop_requested);

  /// Keeps the costs in the group. For an all-gather, `largest` is what one rank contributes.
  [[nodiscard]] MeasuredCosts measure(Collective collective, Bytes largest, Nanoseconds time_ns);
  /// Keeps the costs in the group, if there was time for all of them.
  [[nodiscard]] CompressorCosts measure(const ChoiceConfig& compressor, Bytes largest,
                                        Nanoseconds time_ns);
  /// Replaces the compressor's decompression by that of the gathered messages of `ranks` ranks.
  [[nodiscard]] CompressorCosts measure_decoding(const ChoiceConfig& compressor, int ranks,
                                                 Bytes largest, Nanoseconds time_ns);
  [[nodiscard]] MeasuredCosts measure_copies(Bytes largest, Nanoseconds time_ns);

 private:
  [[nodiscard]] CalibrationSettings settings(const std::string& what, Bytes largest,
                                             Nanoseconds time_ns) const;

  RankGroup& group_;
  ControlPlane& control_;
  Backend& backend_;
  Device* device_;  // null on ranks outside the group
  std::uint64_t seed_;
  Setting setting_;
  std::function<bool()> stop_requested_;
};

}  // namespace mergewise
