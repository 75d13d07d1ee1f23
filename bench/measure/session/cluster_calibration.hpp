// SPDX-License-Identifier: Apache-2.0
// The part of a calibration that only its cluster file needs.
#pragma once

#include "bench/cost/cluster.hpp"
#include "bench/measure/calibration/calibration_record.hpp"
#include "bench/measure/calibration/rank_group_calibrator.hpp"
#include "bench/measure/cluster_check/host_list.hpp"
#include "bench/measure/session/calibration_session.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// The request and the control plane must outlive it.
class ClusterCalibration {
 public:
  ClusterCalibration(const CalibrationRequest& request, ControlPlane& control,
                     NetworkOptions network, HostList hosts);

  /// Returns whether there will be a file, and the links inside a host are not those of all ranks.
  [[nodiscard]] bool needs_first_host(const CalibrationRecord& record) const;
  [[nodiscard]] const std::string& first_host() const { return hosts_.names.front(); }
  /// All ranks call it, and those of other hosts stand by. Returns false if a stop was requested.
  [[nodiscard]] bool measure_first_host(Backend& backend,
                                        const std::vector<Collective>& collectives,
                                        Nanoseconds budget, const ThoroughCalibration& method);
  /// Writes the file, or removes an earlier one. The record then has its name, or why there is
  /// none.
  void write(CalibrationRecord& record) const;

 private:
  [[nodiscard]] std::string obstacle(const CalibrationRecord& record) const;

  const CalibrationRequest& request_;
  ControlPlane& control_;
  NetworkOptions network_;
  HostList hosts_;
  std::vector<Measurement> of_first_host_;
};

}  // namespace mergewise
