// SPDX-License-Identifier: Apache-2.0
// Runs the passes of one case on all ranks: its verification, its warm-up, its timed blocks and its
// timeline. The caller decides when each of them runs, and how many steps are timed.
#pragma once

#include "bench/runtime/timing/benchmark_case.hpp"

#include <functional>

namespace mergewise {

/// From this length on, a step averages out short disturbances itself.
inline constexpr Nanoseconds kLongStep = 100e6;
/// The steps of a pass that checks a timeline, of which the first is left out.
inline constexpr int kSpanIterations = 4;
/// So many steps give the hidden share an interval.
inline constexpr int kTimelineSteps = 5;

/// Returns whether so many events cost under 0.25 % of a step, so that timed steps may record them.
[[nodiscard]] bool is_cheap_to_record(std::size_t events, Nanoseconds step_ns, bool on_gpu);

/// All ranks must make the same calls. The passes throw BackendError if a rank or a collective
/// fails. All but verify() and count_messages() need a verified case.
class TimedCase {
 public:
  /// Prepares the plan on the case's own replayer, or else on `common`, which is null on ranks that
  /// only follow. The passes write to `result`. All references must outlive this object.
  TimedCase(Lockstep& ranks, Replayer* common, const BenchmarkCase& asked,
            const BenchmarkSettings& settings, BenchmarkCaseResult& result);

  /// Runs one step on known gradients, whose duration is the first estimate. A wrong sum fails the
  /// case on all ranks. `twin` is the result of an earlier case with the same plan, or null.
  void verify(const BenchmarkCaseResult* twin = nullptr);

  struct WarmupHooks {
    std::function<bool()> has_time = [] { return true; };  ///< for another block
    std::function<void()> after_block = [] {};
  };
  /// Runs blocks until their medians agree, as `settings.warmup` says. Long steps need none.
  void warm_up(const WarmupHooks& hooks);
  /// Runs a block of at most `max_steps` steps, and adds them to the samples. Profilers get `index`
  /// through `settings.while_measuring`. The first ten steps record their timelines, where that is
  /// cheap.
  void time_block(int max_steps, std::size_t index = 0);
  /// Forgets the timed steps and their timelines.
  void clear_samples();
  /// Times how long the host needs to enqueue a step. It tries again if that is near `compute_ns`,
  /// and gives up once less than `reserve_ns` of the budget is left.
  void time_enqueueing(Nanoseconds compute_ns, Nanoseconds reserve_ns);
  /// Times steps with the plan's graph and without it.
  void compare_launches();
  /// Makes the breakdown and the timeline. If fewer than `least_steps` timed steps were recorded,
  /// it records further ones, which are no samples. It needs samples, and one recorded step.
  void finish_timeline(int least_steps);
  /// Checks the breakdown against what the device itself records. `alone` is the plan of compute
  /// alone, which the first call observes into `alone_observed`.
  void observe_activity(PreparedPlan& alone, std::optional<Observation>& alone_observed);
  /// Sums what the compressor has sent since the verification over the ranks.
  void count_messages();

  [[nodiscard]] bool has_long_steps() const;
  [[nodiscard]] bool records_timed_steps() const { return records_timed_steps_; }
  [[nodiscard]] int recorded_steps() const { return recorded_steps_; }
  [[nodiscard]] Nanoseconds block_time() const { return result_.estimate_ns * block(); }
  /// Estimates the time of compare_launches().
  [[nodiscard]] Nanoseconds launches_time() const;

 private:
  [[nodiscard]] int block() const { return ranks_.block_of(result_.estimate_ns); }
  [[nodiscard]] int half_block() const { return (block() + 1) / 2; }
  void begin_pass(const char* phase, const char* range, std::function<void()> while_running = {});
  [[nodiscard]] const EmulatedLink* link() const {
    return asked_.link != nullptr ? asked_.link : settings_.link;
  }
  [[nodiscard]] LinkCounts link_counts() const;
  [[nodiscard]] std::vector<Nanoseconds> record_block(int steps);
  void count_overruns_without_layers();
  void add_overrun(const LinkCounts& before, std::size_t steps);

  Lockstep& ranks_;
  Replayer* const replayer_;
  const BenchmarkCase& asked_;
  const BenchmarkSettings& settings_;
  BenchmarkCaseResult& result_;
  PreparedPlan plan_;
  bool is_steady_ = false;  // Its steps are long, so the verified one has warmed it up.
  bool records_timed_steps_ = false;
  int recorded_steps_ = 0;
  RankStamps recorded_;  // on this rank
};

}  // namespace mergewise
