// SPDX-License-Identifier: Apache-2.0
// Shares a run's time budget among its case sets. A set's need is the time to verify, warm up and
// record its plans, and to take the fewest samples that are trusted. Sets get their needs in order,
// so a small budget finishes the first ones. Only the rest of the time is shared.
#pragma once

#include "bench/loaders/load_workloads.hpp"
#include "bench/measure/session/case_set.hpp"

#include <cstddef>
#include <vector>

namespace mergewise {

/// Returns the need of a case whose iteration takes `step_ns`.
[[nodiscard]] Nanoseconds case_need(const RunConfig& config, Nanoseconds step_ns);

/// Returns a set's need from the measured times, or from the predictions if no plan has run.
[[nodiscard]] Nanoseconds measured_need(const RunConfig& config, const CaseSet& set,
                                        const BenchmarkResult& benchmark);

/// Guesses a set's need from its modeled layer times and the nominal rate of an emulated link.
[[nodiscard]] Nanoseconds guessed_need(const RunConfig& config, const LoadedWorkload& loaded,
                                       int ranks, const ChoiceConfig& compressor);

/// `left_ns` is always the rest of the whole budget.
class BudgetShares {
 public:
  /// Appends a set. The guesses are later scaled by what the earlier sets really needed.
  void add(Nanoseconds guess_ns);
  /// Replaces the guess of a set that has not ended.
  void revise(std::size_t set, Nanoseconds guess_ns);
  /// Returns whether to start the next set. The first one is always tried.
  [[nodiscard]] bool fits(Nanoseconds left_ns) const;
  /// Returns the time that the next set should take.
  [[nodiscard]] Nanoseconds share(Nanoseconds left_ns) const;
  /// Ends the next set.
  void finish(Nanoseconds need_ns);
  /// Returns the need of the next set, of which there must be one, and that of all remaining sets.
  [[nodiscard]] Nanoseconds next_need() const;
  [[nodiscard]] Nanoseconds remaining_need() const;
  [[nodiscard]] std::size_t sets_left() const { return guesses_.size() - next_; }

 private:
  std::vector<Nanoseconds> guesses_;
  std::size_t next_ = 0;
  Nanoseconds guessed_ = 0;  // of the ended sets
  Nanoseconds needed_ = 0;
};

/// What a run that ran out of time leaves to a resumed one.
struct BudgetShortfall {
  std::size_t unstarted_cases = 0;  ///< The result has no record of these.
  Nanoseconds next_ns = 0;  ///< a budget that finishes at least one more set; 0 if none is left
  Nanoseconds all_ns = 0;   ///< one that finishes all
};

}  // namespace mergewise
