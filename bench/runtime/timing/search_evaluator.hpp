// SPDX-License-Identifier: Apache-2.0
// Times the candidate plans of a search, each in a paired comparison with the best plan so far.
#pragma once

#include "bench/plan/measurement.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/runtime/timing/lockstep.hpp"

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

struct EvaluatorSettings {
  std::string label;  ///< for phases and errors: "resnet50 / mergecomp, 4 ranks"
  BlockSchedule schedule;
  /// A round has a block of each plan. A candidate gets at least two, and at most this many.
  int rounds = 4;
  /// Without a budget, a search that has timed `sure_candidates` starts no other after this time.
  /// MergeComp's search for two buckets never needs more of them.
  Nanoseconds limit_ns = 120e9;
  std::size_t sure_candidates = 32;
  std::function<bool()> stop_requested;  ///< a signal arrived on this rank
  /// If it is set, every rank calls it with each candidate's time divided by the reference's.
  std::function<void(double)> observe;
};

/// Estimates how long a PairedEvaluator without a budget takes for candidates with these step
/// times, in blocks of `block` steps, if its noise() is `noise`. The time that verification spends
/// outside its step is left out.
[[nodiscard]] Nanoseconds search_time(Nanoseconds reference_ns,
                                      std::span<const Nanoseconds> candidates_ns, int block,
                                      double noise);

/// Each candidate is verified, and then runs in blocks that are interleaved with those of the
/// incumbent, the best plan so far. Its time is the median ratio of the two over the rounds, times
/// the incumbent's time. This cancels a drift in the machine's speed. The rounds end as soon as two
/// or more all put the candidate beyond the noise, on the same side. A candidate that is faster by
/// more than the noise becomes the incumbent.
/// All ranks must make the same calls, and they get the same results. The methods throw
/// VerificationError if ranks disagree about a plan, and BackendError if a rank or a collective
/// fails.
class PairedEvaluator {
 public:
  /// `reference` is the first incumbent. `hash_of` is used to check that all ranks have the same
  /// plan.
  PairedEvaluator(ControlPlane& control, Replayer* replayer, MergePlan reference,
                  std::function<std::uint64_t(const MergePlan&)> hash_of,
                  EvaluatorSettings settings);

  /// Returns the plan's iteration time. It is infinity if the budget or the limit does not suffice,
  /// a rank asked to stop, or this or an earlier plan gave wrong sums (see failure()).
  [[nodiscard]] Nanoseconds time(const MergePlan& plan);
  /// Returns two standard errors of a time ratio. It is measured once, by comparing the reference
  /// with itself.
  [[nodiscard]] double noise();

  [[nodiscard]] const std::vector<Probe>& probes() const { return probes_; }
  [[nodiscard]] bool interrupted() const { return ranks_.interrupted(); }
  [[nodiscard]] bool out_of_budget() const { return out_of_budget_; }
  /// Returns "", or the error of the first rank that saw wrong sums. After such a failure nothing
  /// more is measured, and the earlier results are not valid either.
  [[nodiscard]] const std::string& failure() const { return failure_; }

 private:
  struct Entry {
    MergePlan plan;
    PreparedPlan prepared;
    Nanoseconds time_ns = 0;
  };

  void start();
  [[nodiscard]] bool verify(Entry& entry);
  [[nodiscard]] bool can_continue();  // no stop, and the budget is not spent
  [[nodiscard]] bool is_at_limit();
  [[nodiscard]] std::vector<double> ratios(Entry& entry);
  [[nodiscard]] Nanoseconds measure(Entry entry);
  [[nodiscard]] Entry make_entry(MergePlan plan) const;

  Lockstep ranks_;
  std::function<std::uint64_t(const MergePlan&)> hash_of_;
  EvaluatorSettings settings_;
  Entry incumbent_;
  Nanoseconds reference_ns_ = 0;
  int block_ = 0;  // 0: not started
  double noise_ = 0;
  bool out_of_budget_ = false;
  std::string failure_;
  std::vector<Probe> probes_;
  Stamp began_ = now();
};

}  // namespace mergewise
