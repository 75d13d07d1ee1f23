// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/rank_planners.hpp"

#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/plan_file.hpp"
#include "bench/measure/run/stop_signals.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/runtime/timing/search_evaluator.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

// A plan that could not be measured gets an infinite time.
struct MeasuredEvaluator final : PlanEvaluator {
  MeasuredEvaluator(SearchEvaluator& timer, MergePlan first)
      : timed(timer), like(std::move(first)) {}
  Nanoseconds iteration(const std::vector<std::size_t>& ends) override {
    return timed.time(plan_from_ends(like.strategy, ends, like.groups[0].collective));
  }
  [[nodiscard]] double noise() const override { return timed.noise(); }

  SearchEvaluator& timed;
  MergePlan like;
};

EvaluatorSettings search_settings(const Testbed& testbed, const CaseSet& set,
                                  const std::string& strategy, const Budget& budget) {
  const RunConfig& config = testbed.settings.config;
  EvaluatorSettings settings;
  settings.label = fmt::format("{} / {}, {}", set.title(), strategy, set.ranks_title());
  settings.schedule.block = config.iterations.block;
  settings.schedule.block_limit_ns = config.deadline_ns / 4;
  if (budget.limited()) {
    const auto searches = std::ranges::count_if(set.strategies, [](const auto& choice) {
      return make_strategy(choice.id)->times_candidates(choice.options);
    });
    settings.schedule.finish_by =
        now() + static_cast<Stamp>(kSearchShare * budget.share()) / searches;
  }
  settings.stop_requested = stop_requested;
  return settings;
}

// Follows a search, and shows how many candidates it has timed and what the best one gains.
class SearchProgress {
 public:
  SearchProgress(Testbed& testbed, const CaseSet& set, const std::string& strategy)
      : testbed_(testbed),
        where_(fmt::format("{}: searching for {}", set.title_with_ranks(), strategy)) {
    testbed.announce(where_);
  }

  void add(double against_one_bucket) {
    ++candidates_;
    best_gain_ = std::max(best_gain_, 1 - against_one_bucket);
    testbed_.progress.show_state(where_, state());
  }

  void finish(bool is_cut_short) {
    testbed_.progress.show_state(
        where_, state() + (is_cut_short ? ", and its time is up" : ", done"), true);
  }

 private:
  [[nodiscard]] std::string state() const {
    std::string text = counted(candidates_, "candidate") + " timed";
    if (candidates_ > 0 && testbed_.has_clock())
      text += fmt::format(", the best gains {} on one bucket", percent_text(best_gain_));
    return text;
  }

  Testbed& testbed_;
  std::string where_;
  std::int64_t candidates_ = 0;
  double best_gain_ = 0;
};

ReadyPlan plan_on_rank0(Testbed& testbed, const StrategyCommand& command, const Profile& profile) {
  ControlPlane& control = testbed.control;
  std::string answer;
  if (control.rank() == 0) {
    constexpr Stamp kInterval = 100'000'000;
    Stamp last = now();
    // An empty answer tells the others to go on waiting, since the command may outlast their
    // timeout.
    const auto keep_ranks_waiting = [&] {
      if (now() - last > kInterval) {
        control.broadcast("");
        last = now();
      }
      return stop_requested();
    };
    const ReadyPlan own =
        plan_by_command(command, profile, keep_ranks_waiting, [&] { testbed.progress.end_line(); });
    for (const std::string& note : own.notes) fmt::print(stderr, "mergewise: note: {}\n", note);
    answer = control.broadcast(nlohmann::json{
        {"buckets", given_buckets(own.plan).text()},
        {"failed", own.failed},
        {"reason", own.reason},
        {"stopped",
         stop_requested()}}.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
  }
  while (answer.empty()) answer = control.broadcast("");
  const auto shared = nlohmann::json::parse(answer);
  if (shared.at("stopped")) throw StoppedBySignal();
  const GivenBuckets buckets = parse_given_buckets(shared.at("buckets"));
  return ReadyPlan{command.name, buckets.plan(command.name, TimeModel(profile).collective()),
                   shared.at("reason"), shared.at("failed")};
}

}  // namespace

Planners planners_on_ranks(Testbed& testbed, const CaseSet& set, const Replay& replay,
                           const Budget& budget) {
  const auto search = [&](const Strategy& strategy, const TimeModel& model, PlannedStrategy& own) {
    if (replay.replayer) {
      replay.replayer->set_phase(fmt::format("{}, {}, {}, search",
                                             range_of(testbed.settings.config, set), own.strategy,
                                             label_of(set.compressor)));
    }
    const MergePlan single =
        plan_from_ends(own.strategy, {model.tensor_count()}, model.collective());
    SearchProgress progress(testbed, set, own.strategy);
    EvaluatorSettings settings = search_settings(testbed, set, own.strategy, budget);
    settings.observe = [&](double against_one_bucket) { progress.add(against_one_bucket); };
    settings.earlier_passes_ns = model.earlier_passes();
    settings.predict = [&](const MergePlan& plan) { return predict_iteration(model, plan); };
    settings.hash_of = [&](const MergePlan& plan) { return hash_of(set, plan); };
    SearchEvaluator timed(testbed.control, replay.replayer.get(), single, settings);
    MeasuredEvaluator evaluator(timed, single);
    MergePlan plan = strategy.search(model, own.given_options.value(), evaluator);
    if (timed.interrupted()) throw StoppedBySignal();
    progress.finish(timed.out_of_budget());
    own.probes = timed.probes();
    own.cut_short = timed.out_of_budget();

    return plan;
  };
  const auto command = [&](const StrategyCommand& given, const Profile& profile) {
    testbed.announce(fmt::format("{}: running the command of {}", set.title(), given.name));
    ReadyPlan own = plan_on_rank0(testbed, given, profile);
    if (own.failed && testbed.control.rank() == 0) {
      testbed.progress.end_line();
      fmt::print(stderr, "mergewise: {}: {}\n", set.title_with_ranks(), own.reason);
    }
    return own;
  };
  Planners planners{{}, command};
  if (testbed.settings.config.search == SearchMode::kReplay) planners.search = search;
  return planners;
}

}  // namespace mergewise
