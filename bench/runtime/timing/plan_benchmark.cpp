// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/plan_benchmark.hpp"

#include "bench/core/median.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/runtime/timing/timed_case.hpp"
#include "bench/stats/random.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <deque>
#include <numeric>
#include <optional>
#include <utility>

namespace mergewise {
namespace {

// This stands for compute alone among the indices of the cases.
constexpr auto kComputeAlone = static_cast<std::size_t>(-1);

// Decides which pass of which case runs next, and whether the budget has time for it.
class PlanBenchmark {
 public:
  PlanBenchmark(ControlPlane& control, Replayer* replayer, const std::vector<BenchmarkCase>& cases,
                const BenchmarkSettings& settings, const BenchmarkObserver& observer)
      : ranks_(control, replayer, settings.schedule, settings.stop_requested),
        common_(replayer),
        cases_(cases),
        settings_(settings),
        observer_(observer),
        spare_ns_(from_rank0(control, settings.spare_ns)),
        random_(settings.order_seed) {
    result_.cases.resize(cases.size());
  }

  BenchmarkResult run() {
    compare_hashes();
    prepare();
    for (const std::size_t i : verification_order()) {
      if (!ranks_.interrupted()) verify(i);
    }
    if (!ranks_.interrupted() && ranks_.remaining() > 2 * baseline_time()) {
      measure_compute_alone();
      if (settings_.is_paced) measure_unpaced_compute();
    }
    for (std::size_t i = 0; i < cases_.size() && !ranks_.interrupted(); ++i) warm_up(i);
    measure();
    for (std::size_t i = 0; i < cases_.size() && !ranks_.interrupted(); ++i) explain(i);
    // This comes last, because CUPTI may keep slowing the device down after recording.
    for (std::size_t i = 0; i < cases_.size() && !ranks_.interrupted(); ++i) observe_activity(i);
    for (TimedCase& timed : timed_) timed.count_messages();
    result_.interrupted = ranks_.interrupted();
    return std::move(result_);
  }

 private:
  // It is 0 for a case that is not run.
  [[nodiscard]] Nanoseconds estimate(std::size_t i) const { return result_.cases[i].estimate_ns; }

  // Returns the time that is kept for the baseline's first block, until it has one.
  [[nodiscard]] Nanoseconds baseline_time() const {
    const auto i = settings_.baseline;
    return i && result_.cases[*i].samples_ns.empty() ? timed_[*i].block_time() : 0;
  }

  // The baseline comes first, after the case whose verification it shares.
  [[nodiscard]] std::vector<std::size_t> verification_order() const {
    std::vector<std::size_t> order(cases_.size());
    std::ranges::iota(order, std::size_t{0});
    if (const auto first = settings_.baseline) {
      std::ranges::stable_partition(
          order, [&](std::size_t i) { return i == *first || i == cases_[*first].same_plan_as; });
    }
    return order;
  }

  [[nodiscard]] Nanoseconds span_time(std::size_t i) const { return estimate(i) * kSpanIterations; }

  // Returns the time of the steps that a case's timeline still lacks.
  [[nodiscard]] Nanoseconds timeline_time(std::size_t i) const {
    return estimate(i) * std::max(kTimelineSteps - timed_[i].recorded_steps(), 0);
  }

  // Estimates the time of all passes that follow the measured blocks.
  [[nodiscard]] Nanoseconds closing_time(std::size_t i) const {
    const bool records_apart = !timed_[i].records_timed_steps();
    const bool repeats_compute = records_apart && settings_.interleave_compute_alone;
    return (records_apart ? timeline_time(i) : 0) + (repeats_compute ? span_time(i) : 0) +
           (settings_.watch_activity ? span_time(i) : 0) +
           (settings_.watches_host ? 2 * estimate(i) : 0) +
           (settings_.graphs ? timed_[i].launches_time() : 0);
  }

  // Returns the budget to keep in reserve: every case's closing passes, with a margin for the
  // recording overhead, and a first block for each case without samples.
  [[nodiscard]] Nanoseconds reserve() const {
    Nanoseconds total = 0;
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      if (!cases_[i].same_plan_as) total += 1.25 * closing_time(i);
      if (result_.cases[i].samples_ns.empty()) total += timed_[i].block_time();
    }
    return total;
  }

  // Returns whether another block of case i fits the budget. A first block may use the reserve.
  [[nodiscard]] bool affordable(std::size_t i) const {
    const auto samples = std::ssize(result_.cases[i].samples_ns);
    return ranks_.remaining() >= timed_[i].block_time() + (samples == 0 ? 0 : reserve()) +
                                     (samples < settings_.stopping.min_iterations ? 0 : spare_ns_);
  }

  // Returns an upper estimate, which assumes that every case runs its maximum of iterations.
  [[nodiscard]] Nanoseconds time_left() const {
    Nanoseconds total = 0;
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      const BenchmarkCaseResult& result = result_.cases[i];
      const auto done = static_cast<double>(result.samples_ns.size());
      const double open = result.stopped.empty() ? settings_.stopping.max_iterations - done : 0.0;
      total += estimate(i) * std::max(0.0, open) + timed_[i].block_time();
    }
    return total;
  }

  void report(const char* phase, Nanoseconds time_left) {
    if (!observer_) return;
    result_.interrupted = ranks_.interrupted();
    observer_({phase, std::min(time_left, std::max(ranks_.remaining(), 0.0))}, result_);
  }

  void compare_hashes() {
    std::vector<std::uint64_t> hashes;
    std::vector<std::string> labels;
    for (const BenchmarkCase& benchmark_case : cases_) {
      hashes.push_back(benchmark_case.hash);
      labels.push_back(benchmark_case.label);
    }
    ranks_.compare_hashes(hashes, labels);
  }

  void prepare() {
    if (common_ != nullptr) alone_ = common_->prepare_compute_alone();
    alone_.stamps_forward = settings_.real_compute && !settings_.graphs;
    for (std::size_t i = 0; i < cases_.size(); ++i)
      timed_.emplace_back(ranks_, common_, cases_[i], settings_, result_.cases[i]);
  }

  [[nodiscard]] const BenchmarkCaseResult* twin_of(std::size_t i) const {
    return cases_[i].same_plan_as ? &result_.cases[*cases_[i].same_plan_as] : nullptr;
  }

  void end_for_budget(std::size_t i) {
    result_.cases[i].stopped = "budget";
    result_.out_of_budget = true;
  }

  void verify(std::size_t i) {
    if (ranks_.remaining() <= 2 * baseline_time()) return end_for_budget(i);
    timed_[i].verify(twin_of(i));
    report("verifying", ranks_.remaining());
  }

  void turn_to_compute_alone() {
    ranks_.control().set_phase(fmt::format("{}, compute alone", settings_.title));
    ranks_.use(common_);
    if (common_ != nullptr) common_->set_phase(settings_.range + ", compute alone");
  }

  std::vector<Nanoseconds> run_compute_alone(int iterations) {
    std::vector<Nanoseconds> block = ranks_.run_block(alone_, iterations);
    result_.compute_balances.push_back(ranks_.balance());
    return block;
  }

  void measure_compute_alone() {
    turn_to_compute_alone();
    const Nanoseconds first = ranks_.run_block(alone_, 1).front();
    if (first >= kLongStep && settings_.real_compute && !settings_.graphs) {
      result_.compute_alone_ns = {first};  // The steps in the rounds replace it.
      return;
    }
    if (first >= kLongStep && !settings_.real_compute) {
      // A pause only lengthens such a step, so the shorter of two is right.
      result_.compute_alone_ns = {std::min(first, ranks_.run_block(alone_, 1).front())};
      return;
    }
    if (settings_.graphs && common_ != nullptr) common_->capture(alone_);
    result_.compute_alone_ns = run_compute_alone(ranks_.block_of(first));
  }

  // A host that sets the pace hides a slower GPU, which tracking must still find.
  void measure_unpaced_compute() {
    constexpr int kSteps = 3;
    alone_.follows_host = false;
    result_.unpaced_compute_ns = ranks_.run_block(alone_, kSteps);
    alone_.follows_host = true;
  }

  void repeat_compute_alone() {
    turn_to_compute_alone();
    const auto block = run_compute_alone(kSpanIterations);
    result_.compute_alone_ns.insert(result_.compute_alone_ns.end(), block.begin() + 1, block.end());
  }

  // The block before the warm-up counts only if the budget has no time for one of these.
  void interleave_compute_alone() {
    std::vector<Nanoseconds>& samples = result_.compute_alone_ns;
    if (samples.empty()) return;
    const Nanoseconds step = median(samples);
    const int iterations = std::min(ranks_.block_of(step), settings_.stopping.max_iterations);
    if (ranks_.remaining() < step * iterations + reserve()) return;
    if (!std::exchange(alone_interleaved_, true)) samples.clear();
    turn_to_compute_alone();
    const auto block = run_compute_alone(iterations);
    samples.append_range(block);
    result_.compute_alone_rounds_ns.push_back(median(block));
    const std::vector<Nanoseconds>& forward = ranks_.forward_times();
    if (forward.empty()) return;
    result_.compute_alone_forward_ns.push_back(forward.front());
    result_.compute_alone_backward_ns.push_back(median(block) - median(forward));
  }

  void warm_up(std::size_t i) {
    if (!result_.cases[i].verified) return;
    timed_[i].warm_up(
        {.has_time = [&] { return ranks_.remaining() >= timed_[i].block_time() + reserve(); },
         .after_block = [&] { report("warming up", time_left()); }});
  }

  // Runs rounds of blocks in random order until every case has met its stopping rule.
  void measure() {
    std::vector<std::size_t> active;
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      if (result_.cases[i].verified) active.push_back(i);
    }
    while (!active.empty() && !ranks_.interrupted()) {
      std::vector<std::size_t> turns = active;
      if (settings_.real_compute) turns.push_back(kComputeAlone);
      shuffle(turns, random_);
      if (baseline_time() > 0 && ranks_.remaining() < reserve())
        std::ranges::stable_partition(turns,
                                      [&](std::size_t i) { return i == settings_.baseline; });
      for (const std::size_t i : turns) {
        if (ranks_.interrupted()) break;
        if (i == kComputeAlone) {
          interleave_compute_alone();
        } else if (affordable(i)) {
          measure_block(i);
        } else {
          end_for_budget(i);
        }
      }
      if (settings_.real_compute) keep_together(active);
      std::erase_if(active, [&](std::size_t i) { return !result_.cases[i].stopped.empty(); });
    }
    for (const std::size_t i : active) result_.cases[i].stopped = "signal";
  }

  void keep_together(const std::vector<std::size_t>& active) {
    const auto is_open = [&](std::size_t i) { return result_.cases[i].stopped.empty(); };
    if (std::ranges::none_of(active, is_open)) return;
    for (const std::size_t i : active) {
      BenchmarkCaseResult& result = result_.cases[i];
      if (result.stopped == name_of(Stop::kTarget) &&
          std::ssize(result.samples_ns) < settings_.stopping.max_iterations)
        result.stopped.clear();
    }
  }

  void measure_block(std::size_t i) {
    BenchmarkCaseResult& result = result_.cases[i];
    timed_[i].time_block(
        settings_.stopping.max_iterations - static_cast<int>(result.samples_ns.size()), i);
    result_.order.push_back(i);
    const Stop stop = judge_stop(settings_.stopping, result.samples_ns,
                                 static_cast<std::size_t>(ranks_.block()), settings_.seed);
    if (stop != Stop::kContinue) result.stopped = name_of(stop);
    report("measuring", time_left());
  }

  // Runs the passes that say where the time of the measured steps went.
  void explain(std::size_t i) {
    BenchmarkCaseResult& result = result_.cases[i];
    if (result.samples_ns.empty()) return;
    if (const BenchmarkCaseResult* const twin = twin_of(i); twin != nullptr && twin->breakdown) {
      result.enqueue_ns = twin->enqueue_ns;
      result.launches = twin->launches;
      result.breakdown = twin->breakdown;
      result.is_recorded_apart = true;
      result.spans = twin->spans;
      return;
    }
    if (settings_.watches_host) {
      const std::vector<Nanoseconds>& alone = result_.compute_alone_ns;
      timed_[i].time_enqueueing(alone.empty() ? estimate(i) : median(alone), closing_time(i));
    }
    if (settings_.graphs && ranks_.remaining() >= closing_time(i)) timed_[i].compare_launches();
    const bool records_apart = !timed_[i].records_timed_steps();
    if (records_apart && settings_.interleave_compute_alone &&
        ranks_.remaining() >= span_time(i) + timeline_time(i))
      repeat_compute_alone();
    const bool has_time = ranks_.remaining() >= timeline_time(i);
    if (records_apart && !has_time) return;
    timed_[i].finish_timeline(has_time ? kTimelineSteps : 0);
    report("recording the timeline", time_left());
  }

  void observe_activity(std::size_t i) {
    if (!settings_.watch_activity || !result_.cases[i].breakdown) return;
    if (ranks_.remaining() >= span_time(i)) timed_[i].observe_activity(alone_, alone_observed_);
  }

  Lockstep ranks_;
  Replayer* const common_;
  const std::vector<BenchmarkCase>& cases_;
  const BenchmarkSettings& settings_;
  const BenchmarkObserver& observer_;
  const Nanoseconds spare_ns_;

  SplitMix64 random_;
  BenchmarkResult result_;
  std::deque<TimedCase> timed_;  // by case; each writes to its part of `result_`
  PreparedPlan alone_;
  bool alone_interleaved_ = false;
  std::optional<Observation> alone_observed_;
};

}  // namespace

BenchmarkResult benchmark_plans(ControlPlane& control, Replayer* replayer,
                                const std::vector<BenchmarkCase>& cases,
                                const BenchmarkSettings& settings,
                                const BenchmarkObserver& observer) {
  return PlanBenchmark(control, replayer, cases, settings, observer).run();
}

}  // namespace mergewise
