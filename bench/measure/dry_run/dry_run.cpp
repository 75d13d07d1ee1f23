// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/dry_run/dry_run.hpp"

#include "bench/core/table.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/loaders/resized_workload.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/measure/run/budget.hpp"
#include "bench/measure/run/expected_time.hpp"
#include "bench/measure/run/memory_need.hpp"
#include "bench/plan/min_latency.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/result/json_values.hpp"
#include "bench/runtime/timing/search_evaluator.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <optional>

namespace mergewise {
namespace {

struct DrySet {
  CaseSet asked;
  std::vector<std::string> strategies{};
  std::vector<std::string> skipped{};
  std::string first_skip_reason{};
  std::size_t cases = 0;  // the strategies times the NCCL settings
  Bytes memory = 0;
  Nanoseconds need_ns = 0;
  Nanoseconds search_ns = 0;
  Nanoseconds passes_ns = 0;
  std::string out_of_reach{};  // why the whole job is skipped
};

struct DryRun {
  std::vector<DrySet> sets;
  std::size_t cases = 0;
  Bytes memory = 0;
  std::optional<Nanoseconds> longest_ns;
  std::optional<Nanoseconds> compute_ns;  // of all samples; unknown for real GEMMs
  Nanoseconds needed_ns = 0;              // of one launch
  Nanoseconds search_ns = 0;              // the part of it in which searches time their candidates
  std::size_t fitting_cases = 0;
};

double assumed_gbps(const RunSettings& settings) { return settings.on_gpus() ? 100 : 10; }

// Replaces a GPU's modeled layer times. No batch gives a shorter backward pass than one example.
void use_cpu_times(Workload& workload, RatioRule& rule) {
  const auto batch = static_cast<double>(workload.batch);
  const Nanoseconds passes = batch * example_time_on_cpu(workload, kAssumedCpuFlops);
  const Nanoseconds modeled = workload.forward_ns + workload.backward_ns();
  if (passes <= 0 || modeled <= 0) return;
  scale_layer_times(workload, passes / modeled);
  if (rule.min_backward_ns > 0)
    rule.min_backward_ns = std::max(rule.min_backward_ns, workload.backward_ns() / batch);
}

// Whether a strategy can be planned depends on which costs exist, and not on their values. So
// nominal costs can stand in for those that a run calibrates. `job` becomes the job of the result.
PlannedSet plan_without_calibrating(const RunSettings& settings, CaseSet set, LoadedWorkload& job) {
  const RunConfig::Link assumed{.a_us = 50, .gbps = assumed_gbps(settings)};
  set.job = &job;
  RatioRule rule = settings.config.ratio_rule;
  if (settings.real_compute && !settings.on_gpus()) use_cpu_times(job.workload, rule);
  const int ranks = set.ranks();
  SetCosts costs = costs_of(settings, set, job.workload,
                            ranks > 1 ? nominal_costs(assumed, ranks) : CollectiveCosts());
  if (job.ratio && !set.stored()) {
    const RatioFit fit = predicted_fit(
        *job.ratio, costs.profile, rule,
        {.batch_rule = settings.real_compute ? job.source.batch_rule : BatchRule::kSearched,
         .link_follows_batch = settings.link_follows_batch()});
    // A real network may be slower than the assumed one, and then reach the ratio.
    if (set.shape.held || job.costs.all_reduce || ranks == 1) job.ratio->skipped = fit.skipped;
    job.ratio->slowed = fit.slowed;
    add_waits(costs.profile, set);
    if (const auto ratio = ratio_terms(costs.profile, fit.of_compressed()).ratio())
      scale_layer_times(costs.profile, *ratio / fit.requested);
  }
  // No command is started, so one bucket stands in for its plan.
  const auto one_bucket = [](const StrategyCommand& command, const Profile& profile) {
    return ReadyPlan{command.name, plan_from_ends(command.name, {profile.tensors.size()},
                                                  TimeModel(profile).collective())};
  };
  return plan_cases(set, std::move(costs), {.command = one_bucket});
}

// Predicts the candidates of a search, and leads it as a quiet measurement would.
class CandidateList final : public PlanEvaluator {
 public:
  CandidateList(const TimeModel& model, double noise) : model_(model), noise_(noise) {}

  Nanoseconds iteration(const std::vector<std::size_t>& ends) override {
    const Nanoseconds time = predict_iteration(model_, ends);
    // One bucket is the reference.
    if (ends.size() > 1) times_.push_back(time - model_.earlier_passes());
    return time;
  }
  [[nodiscard]] double noise() const override { return noise_; }
  [[nodiscard]] const std::vector<Nanoseconds>& times() const { return times_; }

 private:
  const TimeModel& model_;
  double noise_;
  std::vector<Nanoseconds> times_;
};

// Returns the time of all searches of a set that time their candidates.
Nanoseconds searches_time(const RunConfig& config, const PlannedSet& set) {
  constexpr double kTimerNoise = 0.002;
  constexpr double kRealNoise = 0.01;
  if (config.search != SearchMode::kReplay) return 0;
  const TimeModel model(as_replayed(set.costs.profile));
  Nanoseconds total = 0;
  for (const PlannedStrategy& own : set.strategies) {
    if (!own.given_options) continue;
    const auto strategy = make_strategy(own.strategy);
    if (!strategy->times_candidates(*own.given_options)) continue;
    CandidateList candidates(model,
                             config.compute.mode == ComputeMode::kGemm ? kRealNoise : kTimerNoise);
    static_cast<void>(strategy->search(model, *own.given_options, candidates));
    const std::vector<std::size_t> one_bucket{model.tensor_count()};
    total += search_time(predict_iteration(model, one_bucket) - model.earlier_passes(),
                         candidates.times(), config.iterations.block);
  }
  return total;
}

DrySet dry_set(const RunSettings& settings, const CaseSet& asked) {
  const RunConfig& config = settings.config;
  LoadedWorkload job = *asked.job;
  const PlannedSet set = plan_without_calibrating(settings, asked, job);
  const TimeModel model(set.costs.profile);
  const std::int64_t repeats = swept_settings(config, asked.ranks());
  DrySet dry{asked};
  for (const PlannedStrategy& own : set.strategies) {
    dry.strategies.push_back(own.strategy);
    dry.need_ns +=
        static_cast<double>(repeats) * case_need(config, own.planned.timeline.iteration_ns);
  }
  for (const SkippedStrategy& left : set.left_out) dry.skipped.push_back(left.strategy.strategy);
  if (!set.left_out.empty()) dry.first_skip_reason = set.left_out.front().reason;
  if (is_skipped(job.ratio)) {
    dry.out_of_reach = job.ratio->skipped;
    return dry;
  }
  dry.cases = dry.strategies.size() * static_cast<std::size_t>(repeats);
  dry.search_ns = searches_time(config, set);
  dry.passes_ns = model.forward() + model.ready(model.tensor_count() - 1);
  if (settings.real_compute)
    dry.need_ns += real_layers_need(config, asked, dry.passes_ns,
                                    guess_step(config, set.asked, dry.passes_ns));
  dry.memory = set_memory(settings, asked);
  return dry;
}

DryRun work_out(const RunSettings& settings, int launches) {
  const RunConfig& config = settings.config;
  // Calibrating takes about a tenth of a run, unless the costs are pinned.
  const bool calibrates = std::ranges::any_of(
      settings.workloads, [](const auto& job) { return !job.costs.all_reduce; });
  DryRun run;
  Nanoseconds passes_ns = 0;
  Nanoseconds needed = 0;
  std::size_t fitting = 0;
  for (const CaseSet& asked : list_sets(settings)) {
    const DrySet& set = run.sets.emplace_back(dry_set(settings, asked));
    run.cases += set.cases;
    run.memory = std::max(run.memory, set.memory);
    passes_ns += static_cast<double>(set.cases) * set.passes_ns;
    run.search_ns += set.search_ns;
    needed += set.need_ns * (calibrates ? 1.1 : 1);
    if (config.budget_ns <= 0 || needed <= config.budget_ns) fitting += set.cases;
  }
  if (config.budget_ns > 0) run.longest_ns = config.budget_ns * launches;
  if (!settings.real_compute)
    run.compute_ns = passes_ns * config.accumulation * config.iterations.max * launches;
  // A budget shortens the searches, so they keep no case from fitting.
  run.needed_ns = needed + run.search_ns;
  run.fitting_cases = fitting;
  return run;
}

std::string minutes_text(Nanoseconds time) {
  return time < 120e9 ? human_time(time) : fixed(time / 60e9, 1) + " min";
}

std::string longest_time_text(const DryRun& run) {
  if (run.longest_ns) {
    return minutes_text(*run.longest_ns) + " by the budget, plus the rendezvous and the report";
  }
  const std::string text = "no limit, so set one with --budget";
  if (!run.compute_ns) return text;
  return text + "; the simulated compute of all samples alone takes up to " +
         minutes_text(*run.compute_ns);
}

std::string fitting_text(const RunSettings& settings, const DryRun& run) {
  const RunConfig& config = settings.config;
  std::string layers;
  if (settings.real_compute) {
    layers = settings.on_gpus()
                 ? "the layer times of " + config.compute.accelerator + " and "
                 : fmt::format("{:.0f} GFLOP/s for each rank and ", kAssumedCpuFlops / 1e9);
  }
  std::string text = fmt::format(
      "{} {}; together they need about {}, assuming {}{}",
      run.fitting_cases == run.cases ? "all" : fmt::format("about {} of", run.fitting_cases),
      counted(static_cast<std::int64_t>(run.cases), "case"), minutes_text(run.needed_ns), layers,
      config.holds_collectives() ? (config.link ? "the emulated link" : "the named networks")
                                 : fmt::format("{} Gbit/s for a network that is not yet measured",
                                               assumed_gbps(settings)));
  if (run.search_ns > 0) {
    text += fmt::format("; {} of that is for searches that time their candidate plans",
                        minutes_text(run.search_ns));
    if (config.budget_ns > 0 && run.search_ns > kSearchShare * config.budget_ns)
      text += ", which the budget will cut short";
  }
  return run.fitting_cases == run.cases ? text : text + ": raise --budget, or go on with --resume";
}

// A sweep of options has one strategy several times, as in "ddp (3 plans), wfbp".
std::string strategies_text(const std::vector<std::string>& strategies) {
  std::vector<std::string> names;
  for (auto own = strategies.begin(); own != strategies.end(); ++own) {
    if (std::find(strategies.begin(), own, *own) != own) continue;
    const auto plans = std::ranges::count(strategies, *own);
    names.push_back(plans == 1 ? *own : fmt::format("{} ({} plans)", *own, plans));
  }
  return join(names);
}

std::string dry_run_text(const RunSettings& settings, const DryRun& run) {
  std::vector<std::vector<std::string>> rows;
  std::string skipped;
  for (const DrySet& set : run.sets) {
    const LoadedWorkload& job = *set.asked.job;
    std::string strategies = strategies_text(set.strategies);
    if (!set.out_of_reach.empty()) {
      strategies = "(skipped)";
      const std::string line = fmt::format("Skipped:      {}, {}: {}\n", job.workload.name,
                                           counted(set.asked.ranks(), "rank"), set.out_of_reach);
      if (!skipped.ends_with(line)) skipped += line;
    } else if (!set.skipped.empty()) {
      strategies += " (skipped: " + strategies_text(set.skipped) + ")";
    }
    const bool keeps_batch = settings.config.ratio_rule.keeps(job.source.batch_rule);
    const bool chosen = job.ratio && job.ratio->by_batch && !keeps_batch;
    const std::string batch = chosen ? "" : fmt::format(", batch {}", job.workload.batch);
    const std::string network =
        set.asked.shape.has_named_network() ? ", " + set.asked.shape.network().title() : "";
    rows.push_back({job.workload.name + batch + requested_ratio_text(job.ratio) + network,
                    label_of(set.asked.compressor), strategies, std::to_string(set.asked.ranks()),
                    std::to_string(set.cases), human_bytes(set.memory)});
  }
  const bool gpu = settings.on_gpus();
  const RunConfig& config = settings.config;
  if (const int most = std::ranges::max(config.ranks); most > config.most_running_ranks())
    skipped +=
        fmt::format("Processes:    {}, for up to {} ranks\n", config.most_running_ranks(), most);
  return fmt::format(
      "Device: {}; collective library: {}\n\n{}\n{}Cases:        {}\n"
      "Memory:       at least {} {}\nLongest time: {}\nWill fit:     {}\n"
      "{}Nothing was started{}.\n",
      name_of(settings.config.device), gpu ? "NCCL" : "Gloo",
      format_table({"workload", "compressor", "strategies", "ranks", "cases", "memory"}, rows, 3),
      skipped, run.cases, human_bytes(run.memory),
      gpu ? "on each rank's GPU, plus that of CUDA and NCCL" : "for each rank",
      longest_time_text(run), fitting_text(settings, run),
      run.cases > 0 ? "The config is valid. " : "", gpu ? ", and no GPU was checked" : "");
}

nlohmann::json dry_run_json(const RunConfig& config, const DryRun& run) {
  nlohmann::json groups = nlohmann::json::array();
  for (const DrySet& set : run.sets) {
    const LoadedWorkload& job = *set.asked.job;
    groups.push_back({{"workload", job.workload.name},
                      {"batch", job.workload.batch},
                      {"ranks", set.asked.ranks()},
                      {"compressor", label_of(set.asked.compressor)},
                      {"strategies", set.strategies},
                      {"skipped", set.skipped},
                      {"cases", set.cases},
                      {"memory_bytes", set.memory}});
    groups.back()["running_ranks"] = set.asked.shape.running_ranks;
    if (set.asked.shape.has_named_network())
      groups.back()["network"] = set.asked.shape.network().title();
    if (!set.out_of_reach.empty()) groups.back()["reason"] = set.out_of_reach;
    if (job.ratio) groups.back()["requested_comm_ratio"] = job.ratio->requested;
  }
  return {{"schema", "mergewise/dry_run/1"},
          {"config", to_json(config)},
          {"groups", groups},
          {"cases", run.cases},
          {"memory_bytes", run.memory},
          {"longest_ns", or_null(run.longest_ns)},
          {"needed_ns", run.needed_ns},
          {"search_ns", run.search_ns},
          {"fitting_cases", run.fitting_cases},
          {"simulated_compute_ns", or_null(run.compute_ns)}};
}

std::string why_nothing_is_measured(const RunConfig& config, const DryRun& run) {
  if (run.cases > 0) return "";
  std::string cause;
  if (!run.sets.empty()) {
    const DrySet& first = run.sets.front();
    cause = fmt::format(" ({}: {})", first.asked.title_with_ranks(), first.first_skip_reason);
  }
  return fmt::format(
      "{}: a run would measure nothing, since every case is skipped{}; change the config or the "
      "flags",
      config.name, cause);
}

}  // namespace

DryRunReport dry_run(const RunSettings& settings, int launches, const std::string& format) {
  const DryRun run = work_out(settings, launches);
  constexpr auto kReplace = nlohmann::json::error_handler_t::replace;
  return {.text = format == "json"
                      ? dry_run_json(settings.config, run).dump(2, ' ', false, kReplace) + "\n"
                      : dry_run_text(settings, run),
          .error = why_nothing_is_measured(settings.config, run)};
}

}  // namespace mergewise
