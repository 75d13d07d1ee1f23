// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/set_preparer.hpp"

#include "bench/measure/run/rank_planners.hpp"

#include <nlohmann/json.hpp>

namespace mergewise {
namespace {

// A compressor that cannot send rules out every plan of its set.
auto refusal_for(const CaseSet& set, const RankGroup& group) {
  return [&group, of_set = group.refusal(set.compressor)](const std::vector<Collective>& needed) {
    return of_set.empty() ? group.refusal(needed) : of_set;
  };
}

}  // namespace

void SetPreparer::connect(int ranks, std::vector<CaseSet>& sets, const KeptFits& kept) {
  testbed_.connect(ranks, budget_.calibration_share());
  costs_.calibrate(sets, kept);
}

bool SetPreparer::needs_batch_search(const CaseSet& set) {
  return costs_.ratio_jobs().needs_search(*set.job);
}

std::vector<FittedJob> SetPreparer::search_batches(const CaseSet& set) {
  return costs_.ratio_jobs().search(*set.job);
}

bool SetPreparer::can_run(const CaseSet& set) {
  return !is_skipped(set.job->ratio) && set.refusal().empty() &&
         testbed_.group().refusal(set.compressor).empty();
}

Replay SetPreparer::load(const CaseSet& set) {
  if (set.job->ratio) check_budget(testbed_.settings.config, set.job->workload);
  testbed_.announce(set.title_with_ranks() + ": preparing");
  costs_.calibrate_decoding(set);
  Replay replay = testbed_.make_replay(set);
  const bool has_other_link = costs_.time_layers_once(set, replay);
  if (!has_other_link) return replay;
  // A replayer must not outlive its compute, which an assignment would replace first.
  replay.replayer.reset();
  replay = {};
  return testbed_.make_replay(set);
}

PlannedSet SetPreparer::plan(const CaseSet& set, const SetCosts& costs, const Replay& replay,
                             Search search) {
  Planners planners = planners_on_ranks(testbed_, set, replay, budget_);
  planners.refusal = refusal_for(set, testbed_.group());
  if (search == Search::kByPrediction) planners.search = {};
  return plan_cases(set, costs, planners);
}

PlannedSet SetPreparer::plan_unmeasured(const CaseSet& set) {
  const auto not_started = [&](const StrategyCommand& command, const Profile&) {
    const std::string refusal = testbed_.group().refusal(set.compressor);
    return ReadyPlan{
        .strategy = command.name,
        .reason = refusal.empty() ? "the budget ran out before its command was started" : refusal};
  };
  return plan_cases(set, costs_.known(set),
                    {.command = not_started, .refusal = refusal_for(set, testbed_.group())});
}

}  // namespace mergewise
