// SPDX-License-Identifier: Apache-2.0
// Runs `mergewise calibrate` on one rank. It measures layer times, copies, compressors and then
// each collective within a time budget, and writes the profile that plans are made from.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/core/error.hpp"
#include "bench/cost/wire.hpp"
#include "bench/distributed/control/rank.hpp"
#include "bench/measure/calibration/calibrate.hpp"
#include "bench/measure/calibration/calibration_record.hpp"
#include "workloads/workload.hpp"

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

struct CalibrationRequest {
  /// The workload whose profile is written. Without one, only the costs are measured.
  std::optional<Workload> workload;
  /// Times the layers' real GEMMs here, instead of using the workload's own layer times.
  bool measure_layers = false;
  /// Buckets are copied into a fusion buffer, so the profile gets pack and unpack costs.
  bool copies_in_profile = false;
  std::vector<Collective> collectives;
  std::vector<CostVariant> variants;
  std::vector<ChoiceConfig> compressors;  ///< at most one for each compressor id
  DType grad_dtype = DType::kFloat32;     ///< equal to the workload's, if there is one
  DeviceKind device = DeviceKind::kCpu;
  RunConfig::Compute compute{};  ///< A GPU runs its GEMMs in this precision.
  std::optional<RunConfig::Link> link;
  /// The largest size to measure. For an all-gather it is the total over all ranks.
  Bytes largest = 0;
  Nanoseconds budget_ns = 0;
  std::uint64_t seed = 1;
  /// The profile's path. The calibration record goes into the same directory.
  std::filesystem::path out;
  std::string format = "table";  ///< what rank 0 prints
  bool shows_fits = false;       ///< The table is followed by the fits.
};

/// Returns the path of a profile's calibration record: "profile.calibration.json" for
/// "profile.json".
[[nodiscard]] std::filesystem::path record_file(const std::filesystem::path& profile);

/// Returns the path of its cluster file: "profile.cluster.yaml".
[[nodiscard]] std::filesystem::path cluster_file(const std::filesystem::path& profile);

/// All ranks must call this. Rank 0 writes the record and the profile after each compressor and
/// collective, and at the end the cluster file and a summary. If a rank fails, the function prints
/// one message and exits the process with code 3. After a stop signal it writes what is finished
/// and returns code 3.
[[nodiscard]] ExitCode run_calibration(const CalibrationRequest& request,
                                       const RankIdentity& identity, const Rendezvous& rendezvous,
                                       const NetworkOptions& network, bool local_launch);

}  // namespace mergewise
