// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/timed_case.hpp"

#include "bench/core/median.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

namespace mergewise {
namespace {

// Each round runs half a block with the graph and half a block without it.
constexpr int kLaunchRounds = 2;

// More would narrow the interval of the hidden share little, and rank 0 keeps those of all ranks.
constexpr int kRecordedSamples = 10;

// Returns the step time to compare the recorded steps with. These run without graphs, so that
// events can be recorded between the kernels.
Nanoseconds unobserved_step(const BenchmarkCaseResult& result) {
  return result.launches ? result.launches->pieces_ns : median(result.samples_ns);
}

}  // namespace

bool is_cheap_to_record(std::size_t events, Nanoseconds step_ns, bool on_gpu) {
  constexpr double kShareOfStep = 0.0025;
  // A CPU's event costs about 150 ns. The time of a GPU's event is an assumption.
  const Nanoseconds event_ns = on_gpu ? 3000 : 200;
  return static_cast<double>(events) * event_ns < kShareOfStep * step_ns;
}

TimedCase::TimedCase(Lockstep& ranks, Replayer* common, const BenchmarkCase& asked,
                     const BenchmarkSettings& settings, BenchmarkCaseResult& result)
    : ranks_(ranks),
      replayer_(asked.replayer != nullptr ? asked.replayer : common),
      asked_(asked),
      settings_(settings),
      result_(result) {
  result_.same_plan_as = asked.same_plan_as;
  if (link() != nullptr) result_.link_blocks = link()->blocks();
  if (replayer_ != nullptr) plan_ = replayer_->prepare(asked.plan);
  plan_.stream = asked.stream;
  plan_.stamps_forward = settings.real_compute && !settings.graphs;
  recorded_.rank = ranks.control().rank();
}

bool TimedCase::has_long_steps() const { return result_.estimate_ns >= kLongStep; }

Nanoseconds TimedCase::launches_time() const {
  return 2 * kLaunchRounds * result_.estimate_ns * half_block();
}

void TimedCase::begin_pass(const char* phase, const char* range,
                           std::function<void()> while_running) {
  ranks_.use(replayer_);
  if (replayer_ != nullptr)
    replayer_->set_phase(asked_.range + ", " + range, std::move(while_running));
  ranks_.control().set_phase(fmt::format("{}, {}", asked_.label, phase));
}

void TimedCase::verify(const BenchmarkCaseResult* twin) {
  const Stamp begin = now();
  begin_pass("verifying", "verification");
  // A wrong plan is verified again, since the error names the strategy. Each case has its own
  // graph.
  const bool shares_verification = twin != nullptr && twin->verified && !settings_.graphs;
  Lockstep::Verified verified;
  if (shares_verification) {
    verified.time_ns = twin->estimate_ns;
  } else if (asked_.was_verified && !settings_.graphs) {
    const bool is_long = asked_.predicted_ns >= kLongStep;
    verified.time_ns = is_long ? asked_.predicted_ns : ranks_.run_block(plan_, 1).front();
  } else {
    verified = ranks_.verify(plan_);
  }
  if (settings_.graphs && verified.failure.empty()) {
    if (replayer_ != nullptr) replayer_->capture(plan_);
    verified = ranks_.verify(plan_);
  }
  result_.verified = verified.failure.empty();
  result_.failure = verified.failure;
  // The verification times a simulated compressor's real kernels, and a prediction may be wrong.
  const auto [shorter, longer] = std::minmax(verified.time_ns, asked_.predicted_ns);
  is_steady_ = shorter >= kLongStep;
  const bool is_cheap = replayer_ != nullptr && is_cheap_to_record(replayer_->span_events(plan_),
                                                                   shorter, settings_.watches_host);
  records_timed_steps_ =
      from_rank0(ranks_.control(), int{is_cheap}) != 0 && !settings_.graphs && !asked_.same_plan_as;
  if (!result_.verified) {
    result_.estimate_ns = 0;  // A wrong plan takes no further part.
  } else if (is_steady_) {
    result_.estimate_ns = longer;
  } else {
    result_.estimate_ns =
        shares_verification ? verified.time_ns : ranks_.step_time(plan_, verified);
  }
  result_.verification_ns = static_cast<double>(now() - begin);
}

void TimedCase::warm_up(const WarmupHooks& hooks) {
  result_.settled = is_steady_;
  if (is_steady_) return;
  begin_pass("warming up", "warm-up");
  std::vector<double> medians;
  Warmup verdict = Warmup::kContinue;
  while (verdict == Warmup::kContinue && !ranks_.interrupted() && hooks.has_time()) {
    const auto steps = ranks_.run_block(plan_, block());
    result_.warmup_ns.append_range(steps);
    medians.push_back(median(steps));
    result_.estimate_ns = medians.back();
    verdict = judge_warmup(settings_.warmup, medians);
    hooks.after_block();
  }
  result_.settled = verdict == Warmup::kStable;
}

LinkCounts TimedCase::link_counts() const {
  return link() != nullptr ? link()->counts() : LinkCounts{};
}

void TimedCase::add_overrun(const LinkCounts& before, std::size_t steps) {
  struct Overrun {
    Nanoseconds step_ns = 0;
    std::int64_t collectives = 0;
    std::int64_t overran = 0;
  };
  const LinkCounts after = link_counts();
  Overrun own{.step_ns = static_cast<double>(after.overrun_ns - before.overrun_ns) /
                         static_cast<double>(steps),
              .collectives = after.collectives - before.collectives,
              .overran = after.overran - before.overran};
  // What the link has caught up by its last collective was hidden, unless layers waited for it.
  if (after.backlog_ns && !plan_.reaches_forward())
    own.step_ns = std::min(own.step_ns, static_cast<double>(*after.backlog_ns));
  const auto least_of = [](const std::vector<std::string>& all) {
    std::vector<Overrun> of_ranks;
    for (const std::string& bytes : all)
      std::ranges::copy(from_bytes<Overrun>(bytes), std::back_inserter(of_ranks));
    return to_bytes(std::vector{std::ranges::min(of_ranks, {}, &Overrun::step_ns)});
  };
  const std::string mine = replayer_ != nullptr ? to_bytes(std::vector{own}) : "";
  const Overrun least = from_bytes<Overrun>(ranks_.combine(mine, least_of)).at(0);
  result_.link.collectives += least.collectives;
  result_.link.overran += least.overran;
  result_.overruns_ns.push_back(least.step_ns);
}

void TimedCase::count_overruns_without_layers() {
  begin_pass("timing the link", "link");
  if (replayer_ != nullptr) replayer_->make_ready(plan_);
  const LinkCounts before = link_counts();
  ranks_.control().barrier();
  if (replayer_ != nullptr) replayer_->run_collectives(plan_);
  add_overrun(before, 1);
}

void TimedCase::time_block(int max_steps, std::size_t index) {
  if (settings_.counts_overruns_apart && result_.overruns_ns.empty())
    count_overruns_without_layers();
  begin_pass("measuring", "measurement", [index, call = settings_.while_measuring] {
    if (call) call(index);
  });
  if (replayer_ != nullptr) replayer_->mark_timed_steps(asked_.range);
  const LinkCounts before = link_counts();
  const int count = std::min(block(), max_steps);
  const bool records = records_timed_steps_ && recorded_steps_ < kRecordedSamples;
  const auto steps = records ? record_block(count) : ranks_.run_block(plan_, count);
  result_.forward_ns.append_range(ranks_.forward_times());
  if (settings_.has_link && !settings_.counts_overruns_apart) add_overrun(before, steps.size());
  result_.samples_ns.append_range(steps);
  result_.rounds.push_back(steps.size());

  result_.estimate_ns = median(result_.samples_ns);
}

void TimedCase::clear_samples() {
  result_.samples_ns.clear();
  result_.forward_ns.clear();
  result_.rounds.clear();
  result_.overruns_ns.clear();
  recorded_.iterations.clear();
  recorded_steps_ = 0;
}

// A disturbance only adds time. A rank's best attempt counts, and a short time needs no other.
void TimedCase::time_enqueueing(Nanoseconds compute_ns, Nanoseconds reserve_ns) {
  begin_pass("timing the host", "enqueueing");
  std::vector<double> best{std::numeric_limits<double>::infinity()};
  const int attempts = std::min(3, static_cast<int>(result_.samples_ns.size()));
  for (int attempt = 0; attempt < attempts && ranks_.remaining() >= reserve_ns; ++attempt) {
    best[0] = replayer_ == nullptr ? 0 : std::min(best[0], replayer_->time_enqueueing(plan_));
    const Nanoseconds longest =
        from_bytes<double>(ranks_.combine(to_bytes(best), elementwise_max)).at(0);
    result_.enqueue_ns = longest;
    if (longest < compute_ns / 2) return;
  }
}

void TimedCase::compare_launches() {
  begin_pass("comparing launches", "launches");
  std::vector<Nanoseconds> graphs;
  std::vector<Nanoseconds> pieces;
  for (int round = 0; round < kLaunchRounds; ++round) {
    const auto with = ranks_.run_block(plan_, half_block());
    auto graph = std::exchange(plan_.graph, nullptr);
    const auto without = ranks_.run_block(plan_, half_block());
    plan_.graph = std::move(graph);
    graphs.append_range(with);
    pieces.append_range(without);
  }
  result_.launches = LaunchTimes{median(graphs), median(pieces)};
}

std::vector<Nanoseconds> TimedCase::record_block(int steps) {
  recorded_steps_ += steps;
  auto lengths = ranks_.record_block(plan_, steps, settings_.watches_host, recorded_);
  if (std::ssize(recorded_.iterations) > kRecordedSamples)
    recorded_.iterations.resize(kRecordedSamples);
  return lengths;
}

// Rank 0 alone gets the timelines of all ranks, and the others get its breakdown.
void TimedCase::finish_timeline(int least_steps) {
  begin_pass("recording the timeline", "timeline");
  result_.is_recorded_apart = recorded_steps_ < least_steps;
  while (recorded_steps_ < least_steps)
    static_cast<void>(record_block(std::min(block(), least_steps - recorded_steps_)));
  const auto on_rank0 = [&](const std::vector<std::string>& all) {
    result_.stamps.clear();
    for (const std::string& bytes : all) {
      if (!bytes.empty()) result_.stamps.push_back(decode(bytes));
    }
    SpanSummary summary = summarize_spans(result_.stamps);
    summary.breakdown.observer_ns = median(summary.iterations_ns) - unobserved_step(result_);
    result_.spans = std::move(summary.spans);
    result_.breakdown = std::move(summary.breakdown);
    return encode_breakdown(*result_.breakdown);
  };
  const std::string shared =
      ranks_.combine(replayer_ != nullptr ? encode(recorded_) : "", on_rank0);
  if (ranks_.control().rank() != 0) result_.breakdown = decode_breakdown(shared);
  plan_.recorders.clear();
}

// Once a rank cannot record, nobody tries again.
void TimedCase::observe_activity(PreparedPlan& alone, std::optional<Observation>& alone_observed) {
  begin_pass("recording activity", "activity");
  const auto observed = [this](PreparedPlan& plan) {
    return observe(ranks_, settings_.watch_activity, plan, kSpanIterations);
  };
  if (!alone_observed) alone_observed = observed(alone);
  const bool records = alone_observed->failure.empty();
  result_.account = account_of(records ? observed(plan_) : *alone_observed, *alone_observed,
                               result_.breakdown.value(), asked_.plan.groups.size());
}

// Ranks that take no part contribute nothing.
void TimedCase::count_messages() {
  std::vector<MessageTotals> mine;
  if (plan_.messages) mine = {plan_.messages->totals};
  const std::string sum =
      ranks_.control().combine(to_bytes(mine), [](const std::vector<std::string>& all) {
        std::vector<MessageTotals> totals;
        for (const std::string& bytes : all) {
          for (const MessageTotals& theirs : from_bytes<MessageTotals>(bytes)) {
            totals.resize(1);
            totals[0].iterations += theirs.iterations;
            totals[0].bytes += theirs.bytes;
            totals[0].nans += theirs.nans;
            totals[0].infinities += theirs.infinities;
          }
        }
        return to_bytes(totals);
      });
  if (!sum.empty()) result_.messages = from_bytes<MessageTotals>(sum).at(0);
}

}  // namespace mergewise
