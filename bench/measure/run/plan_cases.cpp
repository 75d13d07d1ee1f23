// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/plan_cases.hpp"

#include "bench/core/error.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/verdict/rows.hpp"

#include <fmt/format.h>

#include <map>

namespace mergewise {
namespace {

// The performance model of a set on each stream, with its optima.
class StreamModels {
 public:
  struct Model {
    explicit Model(const Profile& profile) : times(profile), optima(times) {}
    Model(const Model&) = delete;
    Model& operator=(const Model&) = delete;

    TimeModel times;
    Optima optima;
  };

  explicit StreamModels(const Profile& profile) : profile_(as_replayed(profile)) {}

  Model& of(CommunicationStream stream) {
    if (!models_.contains(stream)) models_.emplace(stream, on_stream(profile_, stream));
    return models_.at(stream);
  }

 private:
  Profile profile_;
  std::map<CommunicationStream, Model> models_;
};

// A compressor that cannot send rules out every plan of its set.
std::string refusal(const CaseSet& set, const Planners& planners,
                    const std::vector<Collective>& collectives) {
  std::string why = set.refusal();
  for (const Collective collective : collectives) {
    if (why.empty()) why = set.refusal(collective);
  }
  return why.empty() && planners.refusal ? planners.refusal(collectives) : why;
}

void add_strategy(PlannedSet& set, const ChoiceConfig& choice, StreamModels& models,
                  const Planners& planners) {
  const auto strategy = make_strategy(choice.id);
  const Options recorded = strategy->recorded(choice.options);
  PlannedStrategy own{choice.id, {}, choice.named_options(), strategy->within_optimal(recorded)};
  own.given_options = choice.options;
  own.stream = set.asked.streams.of(strategy->id());
  auto& [model, optima] = models.of(own.stream);
  const auto leave_out = [&](const std::string& reason) {
    own.planned.options = recorded;
    own.planned.options.erase("groups");  // as for a plan file that is measured
    set.left_out.push_back({own, reason});
  };
  if (const auto& ratio = set.asked.job->ratio; is_skipped(ratio)) return leave_out(ratio->skipped);
  if (const std::string obstacle = strategy->replay_obstacle(choice.options, &model);
      !obstacle.empty())
    return leave_out(fmt::format("a replay of '{}' {}", choice.id, obstacle));
  try {
    if (const std::string why =
            refusal(set.asked, planners, strategy->collectives(model, choice.options));
        !why.empty())
      return leave_out(why);
    // A profile may have the cost of a collective that the library refuses. A strategy that can do
    // without it then sends only its buckets.
    const bool is_reduced = !refusal(set.asked, planners, strategy->optional_collectives()).empty();
    own.planned =
        planners.search && strategy->times_candidates(choice.options)
            ? evaluate_plan(planners.search(*strategy, model, own), recorded, model, optima)
            : (is_reduced ? plan_case_for_export : plan_case)(choice.id, choice.options, model,
                                                              optima);
  } catch (const UnsupportedError& reason) {
    if (model.wire().dense() || !model.has_transfer_cost()) throw;
    return leave_out(reason.what());
  }
  own.hash = hash_of(set.asked, own.planned.plan);
  set.strategies.push_back(std::move(own));
}

void add_ready_plan(PlannedSet& set, const ReadyPlan& ready, StreamModels& models,
                    const Planners& planners) {
  PlannedStrategy own{ready.strategy, {}, ready.named_options, ready.within_optimal};
  own.planned.options = ready.options;
  own.stream = set.asked.streams.of(ready.strategy);
  auto& [model, optima] = models.of(own.stream);
  if (ready.plan.groups.empty()) return set.left_out.push_back({own, ready.reason, ready.failed});
  std::vector<Collective> collectives = model.transfer_collectives();
  for (const Group& group : ready.plan.groups) collectives.push_back(group.collective);
  if (const std::string why = refusal(set.asked, planners, collectives); !why.empty())
    return set.left_out.push_back({own, why});
  own.planned = evaluate_plan(ready.plan, ready.options, model, optima);
  own.hash = hash_of(set.asked, ready.plan);
  set.strategies.push_back(std::move(own));
}

}  // namespace

std::vector<std::string> PlannedSet::labels() const {
  std::vector<CaseChoice> choices;
  for (const PlannedStrategy& strategy : strategies) choices.push_back(strategy.choice());
  std::vector<std::string> labels = labels_of(choices);
  for (std::size_t i = 0; i < labels.size(); ++i) {
    if (const auto& swept = strategies[i].swept) labels[i] += " " + swept->changes;
  }
  return labels;
}

PlannedSet plan_cases(const CaseSet& set, SetCosts costs, const Planners& planners) {
  PlannedSet planned{set, std::move(costs)};
  StreamModels models(planned.costs.profile);
  for (const ChoiceConfig& choice : set.strategies) add_strategy(planned, choice, models, planners);
  std::vector<ReadyPlan> ready = set.stored_plans;
  for (const StrategyCommand& command : set.commands) {
    ready.push_back(is_skipped(set.job->ratio)
                        ? ReadyPlan{command.name, {}, set.job->ratio->skipped}
                        : planners.command(command, planned.costs.profile));
  }
  for (const ReadyPlan& plan : ready) add_ready_plan(planned, plan, models, planners);
  return planned;
}

std::uint64_t hash_of(const CaseSet& set, const MergePlan& plan) {
  return hash(plan, set.job->tensor_bytes(),
              WireFormat(set.spec, size_of(set.job->workload.grad_dtype)));
}

}  // namespace mergewise
