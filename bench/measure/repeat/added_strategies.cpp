// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/repeat/added_strategies.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/loaders/stream_choice.hpp"
#include "bench/plan/time_model.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

void add_to_set(StoredSet& set, const ChoiceConfig& strategy, const std::optional<RatioFit>& ratio,
                const RunConfig& config) {
  const auto planner = make_strategy(strategy.id);
  const ChoiceConfig choice = cases_of(set.profile, {strategy}, {}).strategies.at(0);
  const Options options = (is_gpu(config.device) ? with_nccl_defaults(choice) : choice).options;
  ReadyPlan added{strategy.id};
  added.options = planner->recorded(options);
  added.within_optimal = planner->within_optimal(added.options);
  const auto stored = std::ranges::find_if(set.plans, [&](const ReadyPlan& plan) {
    return plan.strategy == strategy.id &&
           (plan.named_options ? *plan.named_options == strategy.options
                               : plan.options == planner->recorded(choice.options));
  });
  if (stored != set.plans.end() && !stored->plan.groups.empty()) return;
  if (is_skipped(ratio)) {
    added.reason = ratio.value().skipped;
  } else {
    const CommunicationStream stream = StreamChoice(config).of(planner->id());
    try {
      added.plan = planner->plan(TimeModel(on_stream(as_replayed(set.profile), stream)), options);
    } catch (const UnsupportedError& reason) {
      added.reason = reason.what();
    }
  }
  if (stored == set.plans.end()) {
    set.plans.push_back(std::move(added));
  } else {
    *stored = std::move(added);
  }
}

}  // namespace

std::optional<Collective> missing_cost(const StoredRun& run, const ChoiceConfig& strategy) {
  for (const LoadedWorkload& loaded : run.workloads) {
    for (const auto& [key, set] : loaded.stored) {
      Profile dense = set.profile;
      set_compressor(dense, "none", {});
      const TimeModel model(dense);
      for (const Collective collective :
           make_strategy(strategy.id)->collectives(model, strategy.options)) {
        if (!model.has_cost(collective)) return collective;
      }
    }
  }
  return std::nullopt;
}

void add_strategies(StoredRun& run, const std::vector<ChoiceConfig>& strategies, bool is_all) {
  const auto refusal = [&](const ChoiceConfig& strategy, const std::string& why) {
    return InputError(fmt::format("cannot add strategy '{}' to {}: {}", strategy.id,
                                  run.config.source.string(), why));
  };
  for (const ChoiceConfig& strategy : strategies) {
    if (!make_strategy(strategy.id)->replay_obstacle(strategy.options).empty())
      throw refusal(strategy,
                    "its plans cannot be replayed, so predict them with `mergewise simulate`");
    if (const auto collective = missing_cost(run, strategy)) {
      const std::string why = fmt::format("the result has no cost of {}", name_of(*collective));
      if (!is_all) throw refusal(strategy, why + ", so run a config with that strategy");
      run.notes.push_back(fmt::format("strategy '{}' is left out: {}", strategy.id, why));
      continue;
    }
    for (LoadedWorkload& loaded : run.workloads) {
      for (auto& [key, set] : loaded.stored) add_to_set(set, strategy, loaded.ratio, run.config);
    }
    const auto name_in = [&](std::vector<ChoiceConfig>& list) { add_if_new(list, strategy); };
    name_in(run.config.strategies);
    for (auto& [compressor, list] : run.config.strategies_by_compressor) name_in(list);
  }
}

}  // namespace mergewise
