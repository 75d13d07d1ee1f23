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
  /// Times the decompression of as many messages as the set's job has ranks. No replay may exist.
  void calibrate_decoding(const CaseSet& set);
  /// Times the real layers of a job, for all its sets. Returns whether they differ so much from
  /// those that its link was fitted to that it has another link now, which needs a new replay.
  [[nodiscard]] bool time_layers_once(const CaseSet& set, const Replay& replay);
  /// Also measures what depends on the set: its copies and the cost of overlap.
  [[nodiscard]] SetCosts measure(const CaseSet& set, const Replay& replay);
  /// Returns the costs as far as they are known, and does not communicate.
  [[nodiscard]] SetCosts known(const CaseSet& set);

 private:
  /// Returns the gradients' bytes of the largest workload that has no costs of its own.
  [[nodiscard]] Bytes largest_uncalibrated() const;
  void calibrate_group();
  [[nodiscard]] const JobShape& calibrated_shape() const;
  [[nodiscard]] SetCosts before_waits(const CaseSet& set);
  [[nodiscard]] BatchSearch batch_search(const LoadedWorkload& job);
  [[nodiscard]] const Replayer::LayerTimes& time_layers(const Workload& workload,
                                                        Replayer* replayer);
  [[nodiscard]] bool matches_compute_alone(const Replayer::LayerTimes& times, Replayer* replayer,
                                           double tolerance);
  [[nodiscard]] CostModel measure_copies(Bytes largest);
  [[nodiscard]] OverlapCosts measure_overlap(const CaseSet& set, Profile profile,
                                             Replayer* replayer);
  [[nodiscard]] RankGroupCalibrator calibrator(QuickCalibration setting = {});

  Testbed& testbed_;
  const Budget& budget_;
  const RunSettings& settings_ = testbed_.settings;
  std::list<RatioJobs> fitted_;  // for each number of ranks
  // The rest holds for the current ranks.
  std::map<std::tuple<std::string, std::int64_t, std::size_t, Nanoseconds>, Replayer::LayerTimes>
      timed_batches_;
  std::map<const LoadedWorkload*, Replayer::LayerTimes> layer_times_;  // of the jobs that began
  // By job, network and compressor. With simulated layers, only the compressor matters.
  std::map<std::tuple<const LoadedWorkload*, NetworkName, std::string>, OverlapCosts> overlaps_;
  std::map<std::string, int> decoded_ranks_;  // of each compressor's latest calibration
  Bytes all_reduce_bytes_ = 0;                // up to which it was calibrated
};

}  // namespace mergewise
