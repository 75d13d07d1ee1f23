// SPDX-License-Identifier: Apache-2.0
// Measures the case sets of a run on one rank. Start reading a run here.
#pragma once

#include "bench/measure/ratio/ratio_jobs.hpp"
#include "bench/measure/run/budget.hpp"
#include "bench/measure/run/result_writer.hpp"
#include "bench/measure/run/testbed.hpp"

namespace mergewise {

/// Moves the cases that shall not be measured to `left_out`. `has_clock` says whether their
/// predictions may be shown.
using CaseSelector = std::function<void(PlannedSet& set, bool has_clock)>;

struct PipelineOptions {
  std::set<SetKey> finished{};  ///< the sets of a resumed run
  KeptFits fits{};              ///< of a resumed run, or of the first launch
  /// It chooses by predictions, so no strategy searches on the ranks then. Empty keeps all cases.
  CaseSelector choose{};
  std::function<void()> after_set = [] {};  ///< All ranks call it together.
  TrainingFits training_fits{};             ///< Without it, no job is too large to train.
  /// It gets the number of unfinished cases, and the title of the set that is about to start.
  std::function<void(std::size_t, const std::string&)> before_set{};
};

/// All ranks must call this. `writer` is null except on rank 0. Returns what the budget left
/// undone. After StoppedBySignal, the writer has the current set's cases as partial ones.
BudgetShortfall measure_sets(Testbed& testbed, ResultWriter* writer,
                             const PipelineOptions& options = {});

}  // namespace mergewise
