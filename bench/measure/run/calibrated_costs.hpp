// SPDX-License-Identifier: Apache-2.0
// Measures the costs that a run plans with, and keeps those that later sets can use again.
#pragma once

#include "bench/measure/calibration/overlap_costs.hpp"
#include "bench/measure/calibration/rank_group_calibrator.hpp"
#include "bench/measure/ratio/ratio_jobs.hpp"
#include "bench/measure/run/budget.hpp"
#include "bench/measure/run/testbed.hpp"

#include <tuple>

namespace mergewise {

/// All ranks must make the same calls. Those that measure throw StoppedBySignal.
class CalibratedCosts {
 public:
  /// Both references must outlive this object.
  CalibratedCosts(Testbed& testbed, const Budget& budget) : testbed_(testbed), budget_(budget) {}

  /// Calibrates the collectives and compressors of the ranks that were just connected. It then
  /// gives each of their sets a job that is fitted to its `comm_ratio`, which this object owns.
  void calibrate(std::vector<CaseSet>& sets, const KeptFits& kept);
  /// The jobs of these ranks, whose batches may still have to be searched.
  [[nodiscard]] RatioJobs& ratio_jobs() { return fitted_.back(); }
  /// Also measures what depends on the set: its real layers, its copies and the cost of overlap.
  [[nodiscard]] SetCosts measure(const CaseSet& set, const Replay& replay);
  /// Returns the costs as far as they are known, and does not communicate.
  [[nodiscard]] SetCosts known(const CaseSet& set);

 private:
  void calibrate_group();
  [[nodiscard]] const JobShape& calibrated_shape() const;
  [[nodiscard]] SetCosts before_waits(const CaseSet& set, bool to_slow);
  [[nodiscard]] BatchSearch batch_search(const LoadedWorkload& job);
  [[nodiscard]] const Replayer::LayerTimes& time_layers(const Workload& workload,
                                                        Replayer* replayer);
  [[nodiscard]] CostModel measure_copies(Bytes largest);
  [[nodiscard]] OverlapCosts measure_overlap(const CaseSet& set, Profile profile,
                                             Replayer* replayer);
  [[nodiscard]] RankGroupCalibrator calibrator(QuickCalibration setting = {});

  Testbed& testbed_;
  const Budget& budget_;
  const RunSettings& settings_ = testbed_.settings;
  std::list<RatioJobs> fitted_;  // for each number of ranks
  // The rest holds for the current ranks. With simulated compute, the overhead of a bucket depends
  // only on the compressor.
  std::map<std::tuple<std::string, std::int64_t, std::size_t, Nanoseconds>, Replayer::LayerTimes>
      timed_batches_;
  std::map<const LoadedWorkload*, Replayer::LayerTimes> layer_times_;  // of the jobs that began
  std::map<std::string, Nanoseconds> bucket_overheads_;
  Bytes all_reduce_bytes_ = 0;  // up to which it was calibrated
};

}  // namespace mergewise
