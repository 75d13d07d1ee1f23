// SPDX-License-Identifier: Apache-2.0
#include "bench/steps/step_replay.hpp"

#include "bench/measure/run/benchmark_set.hpp"
#include "bench/measure/run/plan_sensitivity.hpp"
#include "bench/measure/run/stop_signals.hpp"
#include "bench/result/job_link.hpp"
#include "bench/result/untimed.hpp"
#include "bench/runtime/backend/machines.hpp"
#include "bench/steps/step_cases.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

using Kind = StepOutcome::Kind;

// The library asks for a case several times, and shows no interval. The median of three steps
// already ignores a pause.
constexpr int kOverlapSteps = 3;

void stop_if_interrupted(const Lockstep& ranks) {
  if (ranks.interrupted()) throw StoppedBySignal();
}

}  // namespace

std::string StepOutcome::text() const {
  if (kind == Kind::kFailed) return "failed: " + reason;
  if (kind == Kind::kSkipped) return "skipped: " + reason;
  return "verified, but not timed: " + reason;
}

StepReplay::LoadedCase::LoadedCase(Testbed& testbed, const PlannedSet& planned,
                                   const Replay& replay, const Budget& budget)
    : settings(benchmark_settings(testbed.settings, planned, replay, budget)),
      asked(benchmark_cases(planned, settings.range).at(0)),
      ranks(testbed.control, replay.replayer.get(), settings.schedule, settings.stop_requested),
      timed(ranks, replay.replayer.get(), asked, settings, result.cases[0]) {
  ranks.compare_hashes({asked.hash}, {asked.label});
}

StepReplay::StepReplay(Testbed& testbed)
    : testbed_(testbed),
      singles_(list_single_cases(testbed.settings)),
      budget_(testbed.settings.config, {}),
      preparer_(testbed, budget_) {
  testbed.check_memory();
  preparer_.connect(testbed.settings.config.most_running_ranks(), singles_);
  testbed.progress.erase_line();
}

StepOutcome StepReplay::time(std::size_t index, std::int64_t steps) {
  if (const auto known = without_times_.find(index); known != without_times_.end())
    return known->second;
  StepOutcome outcome = replay(index, steps);
  testbed_.progress.erase_line();
  if (outcome.kind != Kind::kTimed) without_times_.emplace(index, outcome);
  return outcome;
}

void StepReplay::unload() {
  loaded_cases_.clear();
  replay_.reset();
  loaded_set_.reset();
}

const SetCosts& StepReplay::load(const CaseSet& single) {
  const SetKey key = single.key();
  if (key != loaded_set_) {
    unload();
    replay_.emplace(preparer_.load(single));
    loaded_set_ = key;
  }
  if (!costs_.contains(key)) costs_.emplace(key, preparer_.measure_costs(single, *replay_));
  return costs_.at(key);
}

// A case is planned alone, so that a filter also spares the searches of the others.
const PlannedSet& StepReplay::plan(std::size_t index) {
  if (const auto known = plans_.find(index); known != plans_.end()) return known->second;
  const CaseSet& single = singles_.at(index);
  if (preparer_.needs_batch_search(single)) {
    unload();
    preparer_.search_batches(single);
  }
  if (!preparer_.can_run(single))
    return plans_.emplace(index, preparer_.plan_unmeasured(single)).first->second;
  const SetCosts& costs = load(single);
  PlannedSet planned = preparer_.plan(single, costs, replay_.value());
  if (testbed_.control.rank() == 0 && testbed_.has_clock()) find_other_plans(planned);
  return plans_.emplace(index, std::move(planned)).first->second;
}

StepOutcome StepReplay::replay(std::size_t index, std::int64_t steps) {
  const PlannedSet& planned = plan(index);
  if (!planned.left_out.empty()) {
    const SkippedStrategy& left_out = planned.left_out.front();
    return {.kind = left_out.failed ? Kind::kFailed : Kind::kSkipped, .reason = left_out.reason};
  }
  load(planned.asked);
  const auto [entry, is_new] =
      loaded_cases_.try_emplace(index, testbed_, planned, replay_.value(), budget_);
  LoadedCase& loaded = entry->second;
  const SetRecords records{testbed_.settings, planned,
                           testbed_.site_of(planned.asked, planned.costs.profile)};
  if (is_new) {
    loaded.timed.verify();
    stop_if_interrupted(loaded.ranks);
    const BenchmarkCaseResult& verified = loaded.result.cases[0];
    if (!verified.verified) return {.kind = Kind::kFailed, .reason = verified.failure};
    if (const auto why = why_untimed(records.site.flags))
      return {.kind = Kind::kUntimed, .reason = *why};
    loaded.timed.warm_up({});
  }
  const Samples samples = take_samples(loaded, steps);
  StepOutcome outcome{.record = records.cases(samples.benchmark, samples.clocks).at(0),
                      .is_fitted = is_fitted_anew(*planned.asked.job)};
  outcome.link_gbps = fitted_gbps(outcome.record, planned.costs.profile);
  for (const NamedNetwork& network : testbed_.settings.networks) {
    if (network.name == planned.asked.shape.network())
      outcome.link_costs = digest_of_networks({&network, 1}, 1);
  }
  return outcome;
}

// Blocks keep the ranks within their timeout, and let a signal stop a long measurement.
Samples StepReplay::take_samples(LoadedCase& loaded, std::int64_t steps) {
  BenchmarkCaseResult& measured = loaded.result.cases[0];
  loaded.timed.clear_samples();
  std::vector<GpuClocks> clocks(1);
  loaded.settings.while_measuring = [&](std::size_t) {
    clocks[0].add(testbed_.backend.read_clocks());
  };
  while (std::ssize(measured.samples_ns) < steps) {
    stop_if_interrupted(loaded.ranks);
    const std::int64_t open = steps - std::ssize(measured.samples_ns);
    loaded.timed.time_block(static_cast<int>(std::min<std::int64_t>(open, loaded.ranks.block())));
  }
  loaded.settings.while_measuring = {};
  measured.stopped = name_of(Stop::kMaximum);
  if (loaded.settings.watches_host && !measured.enqueue_ns)
    loaded.timed.time_enqueueing(measured.estimate_ns, 0);
  loaded.timed.finish_timeline(kOverlapSteps);
  stop_if_interrupted(loaded.ranks);
  Samples samples{loaded.result};
  if (testbed_.settings.on_gpus()) samples.clocks = gather_clocks(testbed_.control, clocks);
  return samples;
}

}  // namespace mergewise
