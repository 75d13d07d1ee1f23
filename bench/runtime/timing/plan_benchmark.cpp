// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/plan_benchmark.hpp"

#include "bench/core/error.hpp"
#include "bench/core/median.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/runtime/replay/spans.hpp"
#include "bench/runtime/timing/lockstep.hpp"
#include "bench/stats/random.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <numeric>
#include <optional>
#include <utility>

namespace mergewise {
namespace {

// The first one starts from a barrier and is left out.
constexpr int kSpanIterations = 4;
// From this length on, an iteration averages out short disturbances itself.
constexpr Nanoseconds kLongIteration = 100e6;
// Each round runs half a block with the graph and half a block without it.
constexpr int kLaunchRounds = 2;
// This stands for compute alone among the indices of the cases.
constexpr auto kComputeAlone = static_cast<std::size_t>(-1);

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
        random_(settings.seed),
        estimates_(cases.size(), 0.0) {
    result_.cases.resize(cases.size());
    for (std::size_t i = 0; i < cases.size(); ++i) {
      result_.cases[i].same_plan_as = cases[i].same_plan_as;
      if (!cases[i].same_plan_as) ++distinct_plans_;
    }
  }

  BenchmarkResult run() {
    compare_hashes();
    prepare();
    for (const std::size_t i : verification_order()) {
      if (!ranks_.interrupted()) verify(i);
    }
    if (!ranks_.interrupted() && ranks_.remaining() > 2 * baseline_time()) measure_compute_alone();
    for (std::size_t i = 0; i < cases_.size() && !ranks_.interrupted(); ++i) warm_up(i);
    measure();
    for (std::size_t i = 0; i < cases_.size() && !ranks_.interrupted(); ++i) {
      if (share_timeline(i)) continue;
      time_enqueueing(i);
      compare_launches(i);
      repeat_compute_alone(i);
      record_spans(i);
    }
    // This comes last, because CUPTI may keep slowing the device down after recording.
    for (std::size_t i = 0; i < cases_.size() && !ranks_.interrupted(); ++i) {
      observe_activity(i);
    }
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      count_messages(i);
      result_.cases[i].estimate_ns = estimates_[i];
    }
    result_.interrupted = ranks_.interrupted();
    return std::move(result_);
  }

 private:
  [[nodiscard]] int block_for(std::size_t i) const { return ranks_.block_of(estimates_[i]); }

  [[nodiscard]] Nanoseconds block_time(std::size_t i) const { return estimates_[i] * block_for(i); }

  // Returns the time that is kept for the baseline's first block, until it has one.
  [[nodiscard]] Nanoseconds baseline_time() const {
    const auto i = settings_.baseline;
    return i && result_.cases[*i].samples_ns.empty() ? block_time(*i) : 0;
  }

  // The baseline comes first, after the case whose verification it shares.
  [[nodiscard]] std::vector<std::size_t> verification_order() const {
    std::vector<std::size_t> order(cases_.size());
    std::iota(order.begin(), order.end(), std::size_t{0});
    if (const auto first = settings_.baseline) {
      std::stable_partition(order.begin(), order.end(), [&](std::size_t i) {
        return i == *first || i == cases_[*first].same_plan_as;
      });
    }
    return order;
  }

  // So that comparing launches takes no more than two blocks.
  [[nodiscard]] int half_block(std::size_t i) const { return (block_for(i) + 1) / 2; }

  // Finding a late rank takes six recorded iterations, which three plans have with one less each.
  [[nodiscard]] int span_iterations(std::size_t i) const {
    return kSpanIterations - (estimates_[i] >= kLongIteration && distinct_plans_ >= 3 ? 1 : 0);
  }

  [[nodiscard]] Nanoseconds span_time(std::size_t i) const {
    return estimates_[i] * span_iterations(i);
  }

  // Estimates the time of all passes that follow the measured blocks.
  [[nodiscard]] Nanoseconds closing_time(std::size_t i) const {
    return span_time(i) *
               ((settings_.watch_activity ? 2 : 1) + (settings_.interleave_compute_alone ? 1 : 0)) +
           (settings_.watches_host ? 2 * estimates_[i] : 0) +
           (settings_.graphs ? 2 * kLaunchRounds * estimates_[i] * half_block(i) : 0);
  }

  // Returns the budget to keep in reserve: every case's closing passes, with a margin for the
  // recording overhead, and a first block for each case without samples.
  [[nodiscard]] Nanoseconds reserve() const {
    Nanoseconds total = 0;
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      if (!cases_[i].same_plan_as) total += 1.25 * closing_time(i);
      if (result_.cases[i].samples_ns.empty()) total += block_time(i);
    }
    return total;
  }

  // Returns whether another block of case i fits the budget. A first block may use the reserve.
  [[nodiscard]] bool affordable(std::size_t i) const {
    const auto samples = std::ssize(result_.cases[i].samples_ns);
    return ranks_.remaining() >= block_time(i) + (samples == 0 ? 0 : reserve()) +
                                     (samples < settings_.stopping.min_iterations ? 0 : spare_ns_);
  }

  void report(std::size_t i, const char* phase, Nanoseconds time_left) {
    if (!observer_) return;
    result_.interrupted = ranks_.interrupted();
    observer_({i, phase, std::min(time_left, std::max(ranks_.remaining(), 0.0))}, result_);
  }

  [[nodiscard]] Replayer* replayer_of(std::size_t i) const {
    return cases_[i].replayer != nullptr ? cases_[i].replayer : common_;
  }

  void turn_to(std::size_t i, const char* phase, const char* range,
               std::function<void()> while_running = {}) {
    ranks_.use(replayer_of(i));
    if (Replayer* const replayer = ranks_.replayer()) {
      replayer->set_phase(cases_[i].range + ", " + range, std::move(while_running));
    }
    ranks_.control().set_phase(fmt::format("{}, {}", cases_[i].label, phase));
  }

  void turn_to_compute_alone() {
    ranks_.control().set_phase(fmt::format("{}, compute alone", settings_.title));
    ranks_.use(common_);
    if (common_ != nullptr) common_->set_phase(settings_.range + ", compute alone");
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
    plans_.resize(cases_.size());
    if (ranks_.replayer() == nullptr) return;
    alone_ = ranks_.replayer()->prepare_compute_alone();
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      plans_[i] = replayer_of(i)->prepare(cases_[i].plan);
    }
  }

  [[nodiscard]] const BenchmarkCaseResult* twin_of(std::size_t i) const {
    return cases_[i].same_plan_as ? &result_.cases[*cases_[i].same_plan_as] : nullptr;
  }

  void end_for_budget(std::size_t i) {
    result_.cases[i].stopped = "budget";
    result_.out_of_budget = true;
  }

  // Runs one iteration with known gradients, whose duration is the first estimate. A wrong sum
  // fails the case on all ranks.
  void verify(std::size_t i) {
    const Stamp begin = now();
    turn_to(i, "verifying", "verification");
    const std::string& before = cases_[i].failure;
    if (before.empty() && ranks_.remaining() <= 2 * baseline_time()) return end_for_budget(i);
    // A wrong plan is verified again, since the error names the strategy. Each case has its own
    // graph.
    const BenchmarkCaseResult* const twin = twin_of(i);
    Lockstep::Verified verified{0, before};
    if (before.empty() && twin != nullptr && twin->verified && !settings_.graphs) {
      verified.time_ns = estimates_[*cases_[i].same_plan_as];
    } else if (before.empty()) {
      verified = ranks_.verify(plans_[i]);
    }
    if (settings_.graphs && verified.failure.empty()) verified = verify_graph(plans_[i]);
    result_.cases[i].verified = verified.failure.empty();
    result_.cases[i].failure = verified.failure;
    result_.cases[i].verification_ns = static_cast<double>(now() - begin);
    // A wrong one takes no further part.
    estimates_[i] = verified.failure.empty() ? verified.time_ns : 0;
    report(i, "verifying", ranks_.remaining());
  }

  Lockstep::Verified verify_graph(PreparedPlan& plan) {
    if (ranks_.replayer() != nullptr) ranks_.replayer()->capture(plan);
    return ranks_.verify(plan);
  }

  std::vector<Nanoseconds> run_compute_alone(int iterations) {
    std::vector<Nanoseconds> block = ranks_.run_block(alone_, iterations);
    result_.compute_balances.push_back(ranks_.balance());
    return block;
  }

  void measure_compute_alone() {
    turn_to_compute_alone();
    const Nanoseconds first = ranks_.run_block(alone_, 1).front();
    if (settings_.graphs && ranks_.replayer() != nullptr) ranks_.replayer()->capture(alone_);
    result_.compute_alone_ns = run_compute_alone(ranks_.block_of(first));
  }

  void repeat_compute_alone(std::size_t i) {
    if (!settings_.interleave_compute_alone || result_.cases[i].samples_ns.empty() ||
        ranks_.remaining() < 2 * span_time(i))
      return;
    turn_to_compute_alone();
    const auto block = run_compute_alone(kSpanIterations);
    result_.compute_alone_ns.insert(result_.compute_alone_ns.end(), block.begin() + 1, block.end());
  }

  void warm_up(std::size_t i) {
    BenchmarkCaseResult& result = result_.cases[i];
    if (!result.verified) return;
    // Its own events and messages were never used, which only a short iteration would notice.
    const BenchmarkCaseResult* const twin = twin_of(i);
    if (twin != nullptr && twin->verified && twin->settled && estimates_[i] >= kLongIteration)
      return;
    turn_to(i, "warming up", "warm-up");
    // Verifying long iterations and timing their compute have warmed the device, like a first
    // block.
    WarmupRule rule = settings_.warmup;
    if (estimates_[i] >= kLongIteration) {
      --rule.min_blocks;
      --rule.max_blocks;
    }
    std::vector<double> medians;
    Warmup verdict = Warmup::kContinue;
    while (verdict == Warmup::kContinue && !ranks_.interrupted() &&
           ranks_.remaining() >= block_time(i) + reserve()) {
      const bool halved = medians.empty() && estimates_[i] >= kLongIteration;
      const auto block = ranks_.run_block(plans_[i], halved ? half_block(i) : block_for(i));
      result.warmup_ns.insert(result.warmup_ns.end(), block.begin(), block.end());
      medians.push_back(median(block));
      estimates_[i] = medians.back();
      verdict = judge_warmup(rule, medians);
      report(i, "warming up", time_left());
    }
    result.settled = verdict == Warmup::kStable;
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
        std::stable_partition(turns.begin(), turns.end(),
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

  // The block before the warm-up counts only if the budget has no time for one of these.
  void interleave_compute_alone() {
    std::vector<Nanoseconds>& samples = result_.compute_alone_ns;
    if (samples.empty()) return;
    const Nanoseconds estimate = median(samples);
    const int iterations = std::min(ranks_.block_of(estimate), settings_.stopping.max_iterations);
    if (ranks_.remaining() < estimate * iterations + reserve()) return;
    if (!std::exchange(alone_interleaved_, true)) samples.clear();
    turn_to_compute_alone();
    const auto block = run_compute_alone(iterations);
    samples.insert(samples.end(), block.begin(), block.end());
  }

  // What the link has caught up by its last collective was hidden, unless layers waited for it.
  [[nodiscard]] Nanoseconds overrun_of(std::size_t i, const LinkCounts& before,
                                       const LinkCounts& after, std::size_t iterations) const {
    const Nanoseconds each =
        static_cast<double>(after.overrun_ns - before.overrun_ns) / static_cast<double>(iterations);
    if (!after.backlog_ns || plans_[i].reaches_forward()) return each;
    return std::min(each, static_cast<double>(*after.backlog_ns));
  }

  void measure_block(std::size_t i) {
    BenchmarkCaseResult& result = result_.cases[i];
    turn_to(i, "measuring", "measurement", [i, call = settings_.while_measuring] {
      if (call) call(i);
    });
    if (Replayer* const replayer = ranks_.replayer()) replayer->mark_timed_steps(cases_[i].range);
    const LinkCounts before = link_counts(i);
    const auto wanted =
        settings_.stopping.max_iterations - static_cast<int>(result.samples_ns.size());
    const auto block = ranks_.run_block(plans_[i], std::min(block_for(i), wanted));
    const LinkCounts after = link_counts(i);
    result.link.collectives += after.collectives - before.collectives;
    result.link.overran += after.overran - before.overran;
    result.samples_ns.insert(result.samples_ns.end(), block.begin(), block.end());
    result.rounds.push_back(block.size());
    result.overruns_ns.push_back(overrun_of(i, before, after, block.size()));
    result_.order.push_back(i);
    estimates_[i] = median(result.samples_ns);
    const Stop stop = judge_stop(settings_.stopping, result.samples_ns,
                                 static_cast<std::size_t>(ranks_.block()), settings_.seed);
    if (stop != Stop::kContinue) result.stopped = name_of(stop);
    report(i, "measuring", time_left());
  }

  [[nodiscard]] LinkCounts link_counts(std::size_t i) const {
    if (cases_[i].link != nullptr) return cases_[i].link->counts();
    return settings_.link_counts ? settings_.link_counts() : LinkCounts{};
  }

  // Returns an upper estimate, which assumes that every case runs its maximum of iterations.
  [[nodiscard]] Nanoseconds time_left() const {
    Nanoseconds total = 0;
    for (std::size_t i = 0; i < cases_.size(); ++i) {
      const BenchmarkCaseResult& result = result_.cases[i];
      const auto done = static_cast<double>(result.samples_ns.size());
      const double open = result.stopped.empty() ? settings_.stopping.max_iterations - done : 0.0;
      total += estimates_[i] * std::max(0.0, open) + block_time(i);
    }
    return total;
  }

  // A disturbance only adds time. A rank's best attempt counts, and a short time needs no other.
  void time_enqueueing(std::size_t i) {
    BenchmarkCaseResult& result = result_.cases[i];
    if (!settings_.watches_host || result.samples_ns.empty()) return;
    turn_to(i, "timing the host", "enqueueing");
    std::vector<double> best{std::numeric_limits<double>::infinity()};
    const int attempts = std::min(3, static_cast<int>(result.samples_ns.size()));
    for (int attempt = 0; attempt < attempts && ranks_.remaining() >= closing_time(i); ++attempt) {
      Replayer* const replayer = ranks_.replayer();
      best[0] = replayer == nullptr ? 0 : std::min(best[0], replayer->time_enqueueing(plans_[i]));
      Nanoseconds longest = 0;
      for (const std::string& bytes : ranks_.exchange(to_bytes(best)))
        longest = std::max(longest, from_bytes<double>(bytes).at(0));
      result.enqueue_ns = longest;
      if (longest < estimates_[i] / 2) return;
    }
  }

  void compare_launches(std::size_t i) {
    BenchmarkCaseResult& result = result_.cases[i];
    if (!settings_.graphs || result.samples_ns.empty()) return;
    if (ranks_.remaining() < closing_time(i)) return;
    turn_to(i, "comparing launches", "launches");
    std::vector<Nanoseconds> graphs;
    std::vector<Nanoseconds> pieces;
    for (int round = 0; round < kLaunchRounds; ++round) {
      const auto with = ranks_.run_block(plans_[i], half_block(i));
      auto graph = std::exchange(plans_[i].graph, nullptr);
      const auto without = ranks_.run_block(plans_[i], half_block(i));
      plans_[i].graph = std::move(graph);
      graphs.insert(graphs.end(), with.begin(), with.end());
      pieces.insert(pieces.end(), without.begin(), without.end());
    }
    result.launches = LaunchTimes{median(graphs), median(pieces)};
  }

  // Returns the iteration time to compare the span pass with. That pass runs without graphs, so
  // that events can be recorded between the kernels.
  [[nodiscard]] static Nanoseconds unobserved(const BenchmarkCaseResult& result) {
    return result.launches ? result.launches->pieces_ns : median(result.samples_ns);
  }

  bool share_timeline(std::size_t i) {
    const BenchmarkCaseResult* const twin = twin_of(i);
    BenchmarkCaseResult& result = result_.cases[i];
    if (twin == nullptr || !twin->breakdown || result.samples_ns.empty()) return false;
    result.enqueue_ns = twin->enqueue_ns;
    result.launches = twin->launches;
    result.breakdown = twin->breakdown;
    result.spans = twin->spans;
    return true;
  }

  void record_spans(std::size_t i) {
    BenchmarkCaseResult& result = result_.cases[i];
    if (result.samples_ns.empty() || ranks_.remaining() < span_time(i)) return;
    turn_to(i, "recording the timeline", "timeline");
    RankStamps mine{ranks_.control().rank(), ranks_.control().sample_clock(), {}, {}};
    ranks_.control().barrier();
    if (ranks_.replayer() != nullptr) {
      mine.iterations =
          ranks_.replayer()->run_with_spans(plans_[i], span_iterations(i), settings_.watches_host);
    }
    mine.after = ranks_.control().sample_clock();
    std::vector<RankStamps> ranks;
    for (const std::string& bytes :
         ranks_.exchange(ranks_.replayer() != nullptr ? encode(mine) : std::string())) {
      if (!bytes.empty()) ranks.push_back(decode(bytes));
    }
    SpanSummary summary = summarize_spans(ranks);
    summary.breakdown.observer_ns = median(summary.iterations_ns) - unobserved(result);
    result.breakdown = summary.breakdown;
    if (ranks_.control().rank() == 0) result.spans = std::move(summary.spans);
    if (ranks_.control().rank() == 0) result.stamps = std::move(ranks);
    report(i, "recording the timeline", time_left());
  }

  // Once a rank cannot record, nobody tries again.
  void observe_activity(std::size_t i) {
    BenchmarkCaseResult& result = result_.cases[i];
    if (!settings_.watch_activity || !result.breakdown) return;
    if (ranks_.remaining() < span_time(i)) return;
    turn_to(i, "recording activity", "activity");
    const auto observed = [this](PreparedPlan& plan) {
      return observe(ranks_, settings_.watch_activity, plan, kSpanIterations);
    };
    if (!alone_observed_) alone_observed_ = observed(alone_);
    result.account =
        account_of(alone_observed_->failure.empty() ? observed(plans_[i]) : *alone_observed_,
                   *alone_observed_, *result.breakdown, cases_[i].plan.groups.size());
  }

  // Sums the message totals over the ranks. Ranks that take no part contribute nothing.
  void count_messages(std::size_t i) {
    std::vector<std::uint64_t> mine;
    if (plans_[i].messages) {
      const MessageTotals& own = plans_[i].messages->totals;
      mine = {static_cast<std::uint64_t>(own.iterations), own.bytes, own.nans, own.infinities};
    }
    for (const std::string& bytes : ranks_.control().all_gather(to_bytes(mine))) {
      const auto theirs = from_bytes<std::uint64_t>(bytes);
      if (theirs.empty()) continue;
      if (!result_.cases[i].messages) result_.cases[i].messages.emplace();
      MessageTotals& all = *result_.cases[i].messages;
      all.iterations += static_cast<std::int64_t>(theirs[0]);
      all.bytes += theirs[1];
      all.nans += theirs[2];
      all.infinities += theirs[3];
    }
  }

  Lockstep ranks_;
  Replayer* const common_;
  const std::vector<BenchmarkCase>& cases_;
  const BenchmarkSettings& settings_;
  const BenchmarkObserver& observer_;
  const Nanoseconds spare_ns_;
  int distinct_plans_ = 0;
  SplitMix64 random_;
  std::vector<Nanoseconds> estimates_;  // iteration time by case; 0 for a case that is not run
  std::vector<PreparedPlan> plans_;
  PreparedPlan alone_;
  bool alone_interleaved_ = false;
  std::optional<Observation> alone_observed_;
  BenchmarkResult result_;
};

}  // namespace

BenchmarkResult benchmark_plans(ControlPlane& control, Replayer* replayer,
                                const std::vector<BenchmarkCase>& cases,
                                const BenchmarkSettings& settings,
                                const BenchmarkObserver& observer) {
  return PlanBenchmark(control, replayer, cases, settings, observer).run();
}

}  // namespace mergewise
