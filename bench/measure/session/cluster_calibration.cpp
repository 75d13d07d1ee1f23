// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/cluster_calibration.hpp"

#include "bench/cost/wire.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/measure/calibration/cluster_file.hpp"
#include "bench/measure/calibration/rank_group.hpp"
#include "bench/measure/cluster_check/group_control_plane.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/measure/run/stop_signals.hpp"
#include "bench/result/result.hpp"
#include "workloads/workload.hpp"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <utility>

namespace mergewise {

ClusterCalibration::ClusterCalibration(const CalibrationRequest& request, ControlPlane& control,
                                       NetworkOptions network, HostList hosts)
    : request_(request), control_(control), network_(std::move(network)), hosts_(std::move(hosts)) {
  network_.connectivity_checked = true;
}

// Returns why these ranks give no cluster file, whatever they measure.
std::string ClusterCalibration::obstacle(const CalibrationRecord& record) const {
  if (control_.size() == 1) return "one rank has no network";
  if (request_.link) return "the link is emulated";
  if (record.untimed) return "these times mean nothing";
  if (!hosts_.ranks_each()) return "the hosts have different numbers of ranks";
  const bool is_back_to_back = std::ranges::contains(request_.variants, CostVariant::kBackToBack);
  return is_back_to_back ? "" : "it needs back_to_back among the --variants";
}

bool ClusterCalibration::needs_first_host(const CalibrationRecord& record) const {
  return obstacle(record).empty() && hosts_.names.size() > 1 && hosts_.ranks_each() > 1;
}

bool ClusterCalibration::measure_first_host(Backend& backend,
                                            const std::vector<Collective>& collectives,
                                            Nanoseconds budget, const ThoroughCalibration& method) {
  const std::vector<int> ranks = hosts_.ranks_by_host().front();
  const std::string scope = control_.numbered("first host");
  std::unique_ptr<ControlPlane> plane;
  RankGroup host;
  host.ranks = static_cast<int>(ranks.size());
  host.grad_dtype = request_.grad_dtype;
  if (std::ranges::contains(ranks, control_.rank())) {
    plane = make_group_control_plane(control_, ranks, scope);
    host.connection = backend.connect(*plane, host.ranks, network_, std::nullopt);
  }
  RankGroupCalibrator inside(host, control_, backend, request_.seed, method, stop_requested);
  const Nanoseconds each = budget / static_cast<double>(collectives.size());
  for (const Collective collective : collectives) {
    const Bytes largest = request_.largest / buffer_factor(collective, host.ranks);
    if (inside.measure(collective, largest, each).stopped) return false;
  }
  of_first_host_ = cluster_measurements(host.calibrations, host.ranks);
  control_.barrier();  // No rank closes the connection while another uses it.
  return true;
}

// The file of an earlier calibration must not pass for this one's. It has its backup by now.
void ClusterCalibration::write(CalibrationRecord& record) const {
  CalibratedCluster cluster{.device = request_.device,
                            .hosts = static_cast<int>(hosts_.names.size()),
                            .ranks_each = hosts_.ranks_each().value_or(0),
                            .of_all = cluster_measurements(record.calibrations, control_.size()),
                            .of_first_host = of_first_host_};
  record.cluster_text = obstacle(record);
  if (record.cluster_text.empty()) record.cluster_text = missing_rates(cluster);
  const std::filesystem::path file = cluster_file(request_.out);
  if (!record.cluster_text.empty()) {
    if (std::error_code missing; std::filesystem::is_regular_file(file, missing))
      std::filesystem::remove(file);
    return;
  }
  if (const std::string gpu = fact_text(*record.environment, "/gpu/name"); !gpu.empty()) {
    const std::string id = match_gpu(gpu, accelerators_directory()).id;
    if (id != gpu) cluster.accelerator = id;
  }
  write_file(file, cluster_yaml(cluster, record.started));
  record.cluster = file.string();
  record.cluster_text =
      cluster_summary(cluster) + (cluster.hosts == 2 ? "; three or more hosts extend better" : "");
}

}  // namespace mergewise
