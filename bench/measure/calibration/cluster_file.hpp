// SPDX-License-Identifier: Apache-2.0
// Turns a calibration into a cluster file, from which `run` and `simulate` extend it to more ranks.
// docs/reference/formats.md describes that file.
#pragma once

#include "bench/core/device_kind.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/measure/calibration/calibration_record.hpp"

#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The back-to-back collectives of equal hosts.
struct CalibratedCluster {
  DeviceKind device = DeviceKind::kCpu;
  int hosts = 1;
  int ranks_each = 1;
  std::vector<Measurement> of_all{};
  std::vector<Measurement> of_first_host{};  ///< only with several ranks on each of several hosts
  std::vector<Measurement> of_first_two{};   ///< hosts; only if there are more
  double noise = 0;                          ///< as in a Cluster
  std::string accelerator{};                 ///< the id of a known GPU, or ""
};

/// Returns the collectives among `calibrations` that ran back to back on `ranks` ranks. It leaves
/// out large sizes at the end that had only one round, because they would set the slope.
[[nodiscard]] std::vector<Measurement> cluster_measurements(
    const std::vector<Calibration>& calibrations, int ranks);

/// Returns why the measurements do not tell the rate of each link, or "".
[[nodiscard]] std::string missing_rates(const CalibratedCluster& cluster);

/// Both need a cluster without missing_rates(). The first returns the file, and the second one
/// line, such as "4 hosts of 8 ranks, bus bandwidth 178 GB/s between hosts".
[[nodiscard]] std::string cluster_yaml(const CalibratedCluster& cluster,
                                       const std::string& started);
[[nodiscard]] std::string cluster_summary(const CalibratedCluster& cluster);

}  // namespace mergewise
