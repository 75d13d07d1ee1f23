// SPDX-License-Identifier: Apache-2.0
// Holds the results of `mergewise calibrate`, and formats them as JSON and as text.
// docs/reference/formats.md describes the JSON.
#pragma once

#include "bench/config/json_member.hpp"
#include "bench/config/run_config.hpp"
#include "bench/measure/calibration/overlap_costs.hpp"
#include "bench/measure/cluster_check/link_survey.hpp"
#include "bench/result/result.hpp"

#include <nlohmann/json_fwd.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

inline constexpr const char* kCalibrationSchema = "mergewise/calibration/1";

/// Describes the profile's layer times and their source.
struct LayerRecord {
  std::string times;       ///< modelled | measured | given
  std::string times_from;  ///< the source of the layer times
  Nanoseconds forward_ns = 0;
  Nanoseconds backward_ns = 0;
  int passes = 0;  ///< the number of timed passes; 0 if none ran
};

struct CalibrationRecord {
  std::string name;
  std::string started;  ///< UTC, ISO 8601
  JsonMember environment;
  bool complete = false;
  int ranks = 1;
  std::vector<std::string> hosts;  ///< of each rank
  std::uint64_t seed = 0;
  Nanoseconds budget_ns = 0;
  Bytes largest = 0;
  std::string device;
  std::string communicator;             ///< algorithm, transport, addresses
  std::optional<RunConfig::Link> link;  ///< emulated
  std::optional<double> link_gbps;      ///< the slowest link's nominal or emulated speed
  std::string load;                     ///< the compute that beside_compute overlapped with, or ""
  std::optional<LayerRecord> layers;    ///< only if a model was given
  std::vector<Calibration> calibrations;
  std::optional<Calibration> copies;
  std::string profile;                   ///< the file; "" where none was written
  std::vector<std::string> notes;        ///< sentences: what was left out, and why
  std::optional<std::string> untimed{};  ///< why the times are meaningless and not shown
  Bytes gradients = 0;                   ///< the size of the model's gradients; 0 without a model
  DType grad_dtype = DType::kFloat32;
  LinkSurvey neighbours{};
  std::string cluster{};       ///< the cluster file; "" where none was written
  std::string cluster_text{};  ///< what that file describes, or why there is none; not stored
  std::optional<OverlapCosts> overlap{};  ///< only if a model was given, and there was time
};

[[nodiscard]] nlohmann::json to_json(const CalibrationRecord& record);

/// Formats what was measured, with the rate of each collective and variant.
[[nodiscard]] std::string calibration_text(const CalibrationRecord& record);

/// Formats their linear and piecewise fits, the choice for the profile with its reason, and the
/// fits' warnings.
[[nodiscard]] std::string fits_text(const CalibrationRecord& record);

/// Returns the share by which the noisiest back-to-back collective varied, or 0 if that is too
/// little for a warning.
[[nodiscard]] double back_to_back_noise(const CalibrationRecord& record);

/// Returns one line, which starts with "usable", "usable, but" or "not usable" and includes any
/// advice.
[[nodiscard]] std::string calibration_verdict(const CalibrationRecord& record);

}  // namespace mergewise
