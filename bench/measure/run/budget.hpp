// SPDX-License-Identifier: Apache-2.0
// Shares a run's time budget among its case sets. A set's need is the time to verify, warm up and
// record its plans, and to take the fewest samples that are trusted. Sets get their needs in order,
// so a small budget finishes the first ones. Only the rest of the time is shared.
#pragma once

#include "bench/measure/calibration/overlap_costs.hpp"
#include "bench/measure/run/plan_cases.hpp"
#include "bench/runtime/timing/plan_benchmark.hpp"

#include <set>

namespace mergewise {

/// The part of a set's time that all its searches may take together.
inline constexpr double kSearchShare = 1.0 / 3;

/// Returns the need of a case whose iteration takes `step_ns`.
[[nodiscard]] Nanoseconds case_need(const RunConfig& config, Nanoseconds step_ns);

/// Returns the rounds in which real layers measure the cost of overlap.
[[nodiscard]] OverlapRounds overlap_rounds(const RunConfig& config);

/// Guesses the step of a typical case of a set whose forward and backward pass take `passes_ns`.
[[nodiscard]] Nanoseconds guess_step(const RunConfig& config, const CaseSet& set,
                                     Nanoseconds passes_ns);

/// Guesses each set's need from its modeled layer times and the nominal rate of an emulated link.
[[nodiscard]] std::vector<Nanoseconds> guess_needs(const RunConfig& config,
                                                   const std::vector<CaseSet>& sets);

/// What a run that ran out of time leaves to a resumed one.
struct BudgetShortfall {
  std::size_t unstarted_cases = 0;  ///< The result has no record of these.
  Nanoseconds next_ns = 0;  ///< a budget that finishes at least one more set; 0 if none is left
  Nanoseconds all_ns = 0;   ///< one that finishes all
};

/// For each set, call start_set(), then calibrated() if it has a new number of ranks, prepared()
/// and finish_set(). After a search for batches, call searched() and start_set() again. Every rank
/// has its own clock, and only rank 0's answers count.
class Budget {
 public:
  /// `config` must outlive this object. The time runs from now.
  Budget(const RunConfig& config, std::vector<Nanoseconds> guesses,
         std::function<Stamp()> clock = now);

  [[nodiscard]] bool limited() const { return config_.budget_ns > 0; }
  /// Returns whether the next set fits. The first one always does.
  [[nodiscard]] bool start_set(bool new_ranks);
  /// These replace the guesses of the open sets, since ratios were fitted. `searches` has the
  /// indices of the sets that begin with a search for batches.
  void calibrated(const std::vector<Nanoseconds>& guesses, std::set<std::size_t> searches = {});
  void searched(const std::vector<Nanoseconds>& guesses);
  void prepared() { preparation_ns_ = since(began_); }
  /// Learns from what the set needed, and scales the guesses of the later ones by it.
  void finish_set(const PlannedSet& set, const BenchmarkResult& benchmark);

  /// The current set may use all of left(), but should end within share().
  [[nodiscard]] Nanoseconds left() const { return config_.budget_ns - since(begin_); }
  [[nodiscard]] Nanoseconds share() const;
  /// Returns the time for one of a calibration's `parts`, or 0 without a limit.
  [[nodiscard]] Nanoseconds calibration_share(std::size_t parts = 1) const;
  [[nodiscard]] const BudgetShortfall& shortfall() const { return shortfall_; }

 private:
  [[nodiscard]] Nanoseconds since(Stamp stamp) const {
    return static_cast<double>(clock_() - stamp);
  }
  [[nodiscard]] Nanoseconds next_need() const;
  [[nodiscard]] Nanoseconds next_search() const {
    return searches_.contains(next_) ? search_ns_ : 0;
  }
  [[nodiscard]] Nanoseconds remaining_need() const;
  void fall_short(Nanoseconds next_ns, Nanoseconds all_ns);

  const RunConfig& config_;
  std::vector<Nanoseconds> guesses_;
  std::function<Stamp()> clock_;
  Stamp begin_ = clock_();
  Stamp began_ = begin_;  // of the current set or calibration
  std::size_t next_ = 0;
  Nanoseconds guessed_ = 0;  // of the finished sets
  Nanoseconds needed_ = 0;
  Nanoseconds preparation_ns_ = 0;
  Nanoseconds calibration_ns_ = 0;  // of the latest number of ranks
  std::size_t calibrations_ = 0;
  std::set<std::size_t> searches_;
  Nanoseconds search_ns_ = 0;  // of the latest search, which stands for the later ones
  BudgetShortfall shortfall_;
};

}  // namespace mergewise
