// SPDX-License-Identifier: Apache-2.0
// The part of a calibration that only its cluster file needs.
#pragma once

#include "bench/cost/cluster.hpp"
#include "bench/measure/calibration/calibration_record.hpp"
#include "bench/measure/calibration/rank_group_calibrator.hpp"
#include "bench/measure/cluster_check/host_list.hpp"
#include "bench/measure/session/calibration_session.hpp"

#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// The request and the control plane must outlive it.
class ClusterCalibration {
 public:
  ClusterCalibration(const CalibrationRequest& request, ControlPlane& control,
                     NetworkOptions network, HostList hosts);

  /// If there will be a file, measures the first host alone and the first two, unless they are all
  /// hosts. Each may take `budget`. All ranks call it, and those of other hosts stand by. Returns
  /// false if a stop was requested.
  [[nodiscard]] bool measure_first_hosts(Backend& backend, const CalibrationRecord& record,
                                         const std::vector<Collective>& collectives,
                                         Nanoseconds budget, const ThoroughCalibration& method);
  /// Writes the file of a finished calibration, or removes an earlier one, which keeps a backup.
  /// The record then has its name, or why there is none.
  void write(CalibrationRecord& record) const;

 private:
  [[nodiscard]] std::string obstacle(const CalibrationRecord& record) const;
  // Returns nothing if a stop was requested.
  [[nodiscard]] std::optional<std::vector<Measurement>> measure_on(
      std::size_t hosts, Backend& backend, const std::vector<Collective>& collectives,
      Nanoseconds budget, const ThoroughCalibration& method);

  const CalibrationRequest& request_;
  ControlPlane& control_;
  NetworkOptions network_;
  HostList hosts_;
  std::vector<Measurement> of_first_host_;
  std::vector<Measurement> of_first_two_;
};

}  // namespace mergewise
