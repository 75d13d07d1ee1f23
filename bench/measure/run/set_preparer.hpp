// SPDX-License-Identifier: Apache-2.0
// Prepares any set of a run on request: it connects and calibrates the ranks, builds the set's
// replay, and plans its cases.
#pragma once

#include "bench/measure/run/calibrated_costs.hpp"

#include <nlohmann/json_fwd.hpp>

namespace mergewise {

/// How a strategy that searches may judge its candidate plans.
enum class Search { kAsConfigured, kByPrediction };

/// All ranks must make the same calls. Those that measure throw StoppedBySignal.
class SetPreparer {
 public:
  /// Both references must outlive this object.
  SetPreparer(Testbed& testbed, const Budget& budget)
      : testbed_(testbed), budget_(budget), costs_(testbed, budget) {}

  /// Connects and calibrates this many ranks. Their `sets` then point to jobs that are fitted to
  /// their ratios, which this object owns.
  void connect(int ranks, std::vector<CaseSet>& sets, const KeptFits& kept = {});

  /// Returns whether the set's batch is still to be found. search_batches() finds those of all jobs
  /// of its model, and returns them. No replay may exist meanwhile.
  [[nodiscard]] bool needs_batch_search(const CaseSet& set);
  std::vector<FittedJob> search_batches(const CaseSet& set);

  /// Returns false if the set's ratio is out of reach, or if its compressor cannot send.
  [[nodiscard]] bool can_run(const CaseSet& set);
  /// Builds the set's replay, which gives an emulated link the set's rate. A job's first set also
  /// times its real layers, and may fit its link to them again. The memory was checked for one
  /// replay at a time.
  [[nodiscard]] Replay load(const CaseSet& set);
  /// Measures the costs that depend on the set, with its replay.
  [[nodiscard]] SetCosts measure_costs(const CaseSet& set, const Replay& replay) {
    return costs_.measure(set, replay);
  }
  [[nodiscard]] PlannedSet plan(const CaseSet& set, const SetCosts& costs, const Replay& replay,
                                Search search = Search::kAsConfigured);
  /// Plans a set that will not run, from the costs that are known. It does not communicate.
  [[nodiscard]] PlannedSet plan_unmeasured(const CaseSet& set);

 private:
  Testbed& testbed_;
  const Budget& budget_;
  CalibratedCosts costs_;
};

}  // namespace mergewise
