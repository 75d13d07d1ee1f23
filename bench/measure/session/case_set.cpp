// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/case_set.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/untimed.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/verdict/shortlist.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

bool same_plan(const MergePlan& a, const MergePlan& b) {
  return a.groups == b.groups && a.chunking == b.chunking;
}

}  // namespace

std::string title_of(const std::string& workload, const ChoiceConfig& compressor) {
  return compressor.id == "none" ? workload : workload + " with " + label_of(compressor);
}

void compress_set(CaseSet& set, const ChoiceConfig& compressor, const CompressorCost& cost,
                  std::uint64_t run_seed) {
  set.compressor = compressor;
  set.spec = compressor_spec(compressor.id, compressor.options, run_seed);
  if (compressor.id == "none") return;
  set_compressor(set.profile, compressor.id, compressor.options);
  set.profile.compressors[compressor.id] = cost;
}

std::uint64_t hash_of(const CaseSet& set, const MergePlan& plan) {
  std::vector<Bytes> bytes;
  for (const ProfileTensor& tensor : set.profile.tensors) bytes.push_back(tensor.bytes);
  return hash(plan, bytes, WireFormat(set.spec, size_of(set.profile.grad_dtype)));
}

SkippedStrategy leave_out(const ChoiceConfig& choice, const std::string& reason) {
  PlannedStrategy strategy;
  strategy.strategy = choice.id;
  strategy.named_options = choice.named_options();
  strategy.planned.options = make_strategy(choice.id)->recorded(choice.options);
  strategy.within_optimal = make_strategy(choice.id)->within_optimal(strategy.planned.options);
  strategy.planned.options.erase("groups");  // as for a plan file that is measured
  return {std::move(strategy), reason};
}

namespace {

PlannedStrategy plan_one(const ChoiceConfig& choice, const TimeModel& model, Optima& optima,
                         const Searcher& search) {
  const auto strategy = make_strategy(choice.id);
  PlannedStrategy planned;
  planned.strategy = choice.id;
  planned.named_options = choice.named_options();
  if (!search || !strategy->searches()) {
    planned.planned = plan_case(choice.id, choice.options, model, optima);
    return planned;
  }
  SearchOutcome searched = search(*strategy, choice.options, model);
  planned.planned =
      evaluate_plan(std::move(searched.plan), strategy->recorded(choice.options), model, optima);
  planned.probes = std::move(searched.probes);
  planned.cut_short = searched.cut_short;
  planned.failure = std::move(searched.failure);
  return planned;
}

}  // namespace

void plan_strategies(CaseSet& set, const std::vector<ChoiceConfig>& strategies,
                     const Searcher& search) {
  const TimeModel model(set.profile);
  Optima optima(model);
  for (std::size_t i = 0; i < strategies.size(); ++i) {
    const ChoiceConfig& choice = strategies[i];
    try {
      PlannedStrategy planned = plan_one(choice, model, optima, search);
      planned.choice = i;
      planned.within_optimal = make_strategy(choice.id)->within_optimal(planned.planned.options);
      planned.hash = hash_of(set, planned.planned.plan);
      set.strategies.push_back(std::move(planned));
    } catch (const UnsupportedError& reason) {
      if (model.wire().dense() || !model.has_transfer_cost()) throw;
      set.left_out.push_back(leave_out(choice, reason.what()));
    }
  }
}

void add_ready_plans(CaseSet& set, const std::vector<ReadyPlan>& plans) {
  const TimeModel model(set.profile);
  Optima optima(model);
  for (const ReadyPlan& ready : plans) {
    PlannedStrategy strategy;
    strategy.strategy = ready.strategy;
    strategy.named_options = ready.named_options;
    strategy.within_optimal = ready.within_optimal;
    strategy.planned.options = ready.options;
    if (ready.plan.groups.empty()) {
      set.left_out.push_back({std::move(strategy), ready.reason, ready.failed});
      continue;
    }
    strategy.planned = evaluate_plan(ready.plan, ready.options, model, optima);
    strategy.hash = hash_of(set, ready.plan);
    set.strategies.push_back(std::move(strategy));
  }
}

void keep_best(CaseSet& set, std::size_t max_count) {
  const std::vector<PlannedStrategy>& all = set.strategies;
  std::vector<PredictedPlan> plans;
  for (const PlannedStrategy& strategy : all) {
    const MergePlan& plan = strategy.planned.plan;
    std::size_t first = 0;
    while (!same_plan(all[first].planned.plan, plan)) ++first;
    plans.push_back({strategy.strategy, strategy.planned.timeline.iteration_ns, first,
                     suits_training(plan, set.compressor.id != "none")});
  }
  const std::vector<ShortlistEntry> entries = choose_shortlist(plans, max_count);
  std::vector<PlannedStrategy> best;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (entries[i].kept) {
      best.push_back(all[i]);
      continue;
    }
    const std::size_t named = entries[i].measured_as;
    const std::string reason =
        entries[named].kept ? "the same plan as " + all[named].strategy
                            : fmt::format("not among the {} with the best predictions", max_count);
    set.left_out.push_back(
        {all[i],
         reason + (why_untimed(set.flags) ? "" : ": predicted " + human_time(plans[i].step_ns))});
  }
  set.strategies = std::move(best);
}

std::vector<Collective> collectives_of(const std::vector<ChoiceConfig>& strategies,
                                       const std::vector<ChoiceConfig>& compressors,
                                       const Workload& workload) {
  const TimeModel model(times_of(workload));
  std::vector<Collective> all{Collective::kAllReduce};
  const auto add = [&](Collective collective) {
    if (std::find(all.begin(), all.end(), collective) == all.end()) all.push_back(collective);
  };
  for (const ChoiceConfig& compressor : compressors) {
    const WireFormat wire(compressor_spec(compressor.id, compressor.options), sizeof(float));
    add(wire.collective());
    if (wire.spec().bits != 0) add(Collective::kAllGather);
    if (!wire.dense()) continue;  // Compressed messages use only the compressor's collective.
    for (const ChoiceConfig& choice : strategies) {
      for (const Collective collective :
           make_strategy(choice.id)->collectives(model, choice.options)) {
        add(collective);
      }
    }
  }
  return all;
}

std::vector<std::string> labels_of(const CaseSet& set) {
  std::vector<CaseRecord> named;
  for (const PlannedStrategy& strategy : set.strategies) {
    named.emplace_back().strategy = strategy.label();
    named.back().options = strategy.planned.options;
  }
  return labels_of(named);
}

std::vector<BenchmarkCase> benchmark_cases_of(const CaseSet& set) {
  const std::vector<std::string> labels = labels_of(set);
  std::vector<BenchmarkCase> cases;
  for (const PlannedStrategy& strategy : set.strategies) {
    cases.push_back(
        {fmt::format("{} / {}, {}", title_of(set), strategy.label(), counted(set.ranks, "rank")),
         strategy.planned.plan, strategy.hash, strategy.failure});
    cases.back().range =
        fmt::format("{}, {}, {}", set.range, labels[cases.size() - 1], label_of(set.compressor));
    const auto first = std::ranges::find_if(set.strategies, [&](const PlannedStrategy& other) {
      return same_plan(other.planned.plan, strategy.planned.plan);
    });
    if (!strategy.swept && &*first != &strategy)
      cases.back().same_plan_as = static_cast<std::size_t>(first - set.strategies.begin());
    if (!strategy.swept) continue;
    cases.back().replayer = strategy.swept->replayer;
    cases.back().link = strategy.swept->link;
  }
  return cases;
}

}  // namespace mergewise
