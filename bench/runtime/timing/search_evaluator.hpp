// SPDX-License-Identifier: Apache-2.0
// Times the candidate plans of a search.
#pragma once

#include "bench/plan/measurement.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/runtime/timing/lockstep.hpp"

#include <cstdint>
#include <functional>
#include <limits>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

struct EvaluatorSettings {
  std::string label;  ///< for phases and errors: "resnet50 / mergecomp, 4 ranks"
  BlockSchedule schedule;
  /// A candidate runs only its last backward pass. This time of the passes before it is added.
  Nanoseconds earlier_passes_ns = 0;
  /// Predicts a whole step. That only decides which candidates are timed again.
  std::function<Nanoseconds(const MergePlan&)> predict;
  /// Is used to check that all ranks have the same plan.
  std::function<std::uint64_t(const MergePlan&)> hash_of;
  /// Without a budget, a search that has timed `sure_candidates` starts no other after this time.
  /// MergeComp's search for two buckets never needs more of them.
  Nanoseconds limit_ns = 120e9;
  std::size_t sure_candidates = 32;
  std::function<bool()> stop_requested;  ///< a signal arrived on this rank
  /// If it is set, every rank calls it with each candidate's time divided by the reference's.
  std::function<void(double)> observe;
};

/// Estimates how long a SearchEvaluator without a budget takes on a quiet machine, with blocks of
/// at most `block` steps. The times are those of the steps without their earlier passes.
[[nodiscard]] Nanoseconds search_time(Nanoseconds reference_ns,
                                      std::span<const Nanoseconds> candidates_ns, int block);

/// Each candidate runs one block, or five if its steps are short. A pause only adds time, and would
/// mislead the search. So a candidate runs up to three more times while it exceeds its prediction
/// by more than the plans before it did, and its shortest time counts. No candidate is verified,
/// since the chosen one is verified as a case.
/// All ranks must make the same calls, and they get the same results. The methods throw
/// VerificationError if ranks disagree about a plan, and BackendError if a rank or a collective
/// fails.
class SearchEvaluator {
 public:
  /// `reference` is timed first. All buckets of every plan must arrive within its own step.
  SearchEvaluator(ControlPlane& control, Replayer* replayer, MergePlan reference,
                  EvaluatorSettings settings);

  /// Returns the plan's step. It is infinity if the budget or the limit does not suffice, or if a
  /// rank asked to stop.
  [[nodiscard]] Nanoseconds time(const MergePlan& plan);
  /// Returns the share by which two times of the reference differ, from 0.05 to 1 %. It is 0 if the
  /// reference could not be timed.
  [[nodiscard]] double noise();

  [[nodiscard]] const std::vector<Probe>& probes() const { return probes_; }
  [[nodiscard]] bool interrupted() const { return ranks_.interrupted(); }
  [[nodiscard]] bool out_of_budget() const { return out_of_budget_; }

 private:
  void start();
  [[nodiscard]] bool can_continue();  // no stop, and the budget is not spent
  [[nodiscard]] bool is_at_limit();
  [[nodiscard]] PreparedPlan prepare(const MergePlan& plan);
  [[nodiscard]] Nanoseconds predict(const MergePlan& plan);
  [[nodiscard]] Nanoseconds run(PreparedPlan& plan);
  [[nodiscard]] Nanoseconds measure(const MergePlan& plan);

  Lockstep ranks_;
  EvaluatorSettings settings_;
  MergePlan reference_;
  Nanoseconds reference_ns_ = std::numeric_limits<double>::infinity();
  int block_ = 0;  // 0: not started
  int blocks_ = 1;
  double noise_ = 0;
  bool out_of_budget_ = false;
  std::vector<double> over_prediction_;  // the factor of each timed plan
  std::vector<Probe> probes_;
  Stamp began_ = now();
};

}  // namespace mergewise
