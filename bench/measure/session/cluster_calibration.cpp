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
#include "bench/result/result_directory.hpp"
#include "workloads/workload.hpp"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <ranges>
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

bool ClusterCalibration::measure_first_hosts(Backend& backend, const CalibrationRecord& record,
                                             const std::vector<Collective>& collectives,
                                             Nanoseconds budget,
                                             const ThoroughCalibration& method) {
  if (!obstacle(record).empty()) return true;
  if (hosts_.names.size() > 1 && hosts_.ranks_each() > 1) {
    const auto measured = measure_on(1, backend, collectives, budget, method);
    if (!measured) return false;
    of_first_host_ = *measured;
  }
  // One collective gets all the time, so that it reaches the sizes that show the link's rate.
  const Collective of_rate = std::ranges::contains(collectives, Collective::kAllGather)
                                 ? Collective::kAllGather
                                 : Collective::kAllReduce;
  if (hosts_.names.size() <= 2 || !std::ranges::contains(collectives, of_rate)) return true;
  const auto measured = measure_on(2, backend, {of_rate}, budget, method);
  if (!measured) return false;
  of_first_two_ = *measured;
  // Smaller sizes alone would replace better estimates from all hosts.
  std::erase_if(of_first_two_, [](const Measurement& one) { return !one.shows_rate(); });
  return true;
}

std::optional<std::vector<Measurement>> ClusterCalibration::measure_on(
    std::size_t hosts, Backend& backend, const std::vector<Collective>& collectives,
    Nanoseconds budget, const ThoroughCalibration& method) {
  const std::vector<int> ranks(std::from_range,
                               hosts_.ranks_by_host() | std::views::take(hosts) | std::views::join);
  const std::string scope = control_.numbered("first hosts");
  std::unique_ptr<ControlPlane> plane;
  RankGroup group;
  group.ranks = static_cast<int>(ranks.size());
  group.grad_dtype = request_.grad_dtype;
  if (std::ranges::contains(ranks, control_.rank())) {
    plane = make_group_control_plane(control_, ranks, scope);
    group.connection = backend.connect(*plane, group.ranks, network_, std::nullopt);
  }
  RankGroupCalibrator calibrator(group, control_, backend, request_.seed, method, stop_requested);
  const Nanoseconds each = budget / static_cast<double>(collectives.size());
  for (const Collective collective : collectives) {
    const Bytes largest = request_.largest / buffer_factor(collective, group.ranks);
    if (calibrator.measure(collective, largest, each).stopped) return std::nullopt;
  }
  control_.barrier();  // No rank closes the connection while another uses it.
  return cluster_measurements(group.calibrations, group.ranks);
}

// The file of an earlier calibration must not pass for this one's.
void ClusterCalibration::write(CalibrationRecord& record) const {
  CalibratedCluster cluster{.device = request_.device,
                            .hosts = static_cast<int>(hosts_.names.size()),
                            .ranks_each = hosts_.ranks_each().value_or(0),
                            .of_all = cluster_measurements(record.calibrations, control_.size()),
                            .of_first_host = of_first_host_,
                            .of_first_two = of_first_two_,
                            .noise = back_to_back_noise(record)};
  record.cluster_text = obstacle(record);
  if (record.cluster_text.empty()) record.cluster_text = missing_rates(cluster);
  const std::filesystem::path file = cluster_file(request_.out);
  back_up_with_timestamp({file});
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
