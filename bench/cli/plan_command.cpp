// SPDX-License-Identifier: Apache-2.0
// `mergewise plan` buckets a model's gradients with one strategy, and predicts the iteration time
// without measuring anything.
#include "bench/cli/commands.hpp"
#include "bench/cli/options/compressor_option.hpp"
#include "bench/cli/options/job_options.hpp"
#include "bench/cli/options/strategy_command_option.hpp"
#include "bench/cli/options/strategy_flags.hpp"
#include "bench/cli/plan/measured_case.hpp"
#include "bench/cli/plan/plan_output.hpp"
#include "bench/config/choices.hpp"
#include "bench/core/error.hpp"
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/profile.hpp"
#include "bench/cost/two_rounds.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/plan_file.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/loaders/profile_cases.hpp"
#include "bench/loaders/unit_notes.hpp"
#include "bench/result/memory_flags.hpp"
#include "bench/result/output_checks.hpp"
#include "bench/result/result.hpp"
#include "bench/result/result_reader.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/strategies/deepspeed.hpp"
#include "bench/strategies/given_plan.hpp"
#include "bench/strategies/horovod.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/tools/advice/simulated/advised_simulation.hpp"
#include "bench/tools/advice/simulated/measured_advice.hpp"
#include "bench/tools/plan_export/ddp_reducer.hpp"
#include "bench/tools/plan_export/export_ddp.hpp"
#include "bench/tools/plan_export/export_horovod.hpp"
#include "bench/tools/plan_export/export_size.hpp"
#include "bench/tools/simulator/assumptions.hpp"
#include "bench/tools/simulator/simulation.hpp"
#include "bench/tools/simulator/simulation_notes.hpp"
#include "bench/verdict/decide.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <memory>

namespace mergewise {
namespace {

std::vector<ChoiceConfig> named_compressor(const std::vector<std::string>& given) {
  if (given.empty()) return {};
  if (given.size() > 1 || given.front() == "all") {
    throw InputError(
        "--compressor: a plan is made for one compressor, expected one ID[,OPTION=VALUE...]");
  }
  return {parse_compressor(given.front())};
}

/// Returns whether to plan the buckets as DDP builds them, which may reorder the tensors.
bool plans_for_ddp(const PlanArguments& arguments, const Profile& profile, const Options& options) {
  if (arguments.export_for == "horovod") {
    if (!arguments.find_unused) return false;
    throw InputError("--find-unused-parameters is an argument of DDP: leave it out for Horovod");
  }
  if (arguments.export_for == "ddp" || arguments.find_unused) return true;
  return as_id(arguments.strategy) == kDdpBaseline &&
         TimeModel(profile).collective() == Collective::kAllReduce &&
         (options.contains(kFindUnused) || has_several_types(profile));
}

void print_ddp_plan(const PlanArguments& arguments, const Profile& profile,
                    const Options& options) {
  if (arguments.explain && has_several_types(profile)) {
    throw InputError(
        "--explain describes the boundaries in one sequence of tensors, but DDP buckets each of "
        "this "
        "profile's types separately: leave it out");
  }
  const DdpPlan plan = plan_for_ddp(profile, arguments.strategy, options, arguments.find_unused);
  print_notes(plan.notes);
  print_plan(arguments, plan.given, plan.planned, TimeModel(plan.profile), plan.profile,
             arguments.export_for.empty() ? nlohmann::json() : ddp_document(plan));
}

/// Exports of a single bucket size (Megatron, DeepSpeed) imply their strategy.
PlanArguments with_size_strategy(PlanArguments arguments) {
  const std::string& framework = arguments.export_for;
  if (arguments.find_unused) {
    throw InputError("--find-unused-parameters is an argument of DDP: leave it out for " +
                     framework);
  }
  if (!arguments.strategy.empty() && make_strategy(arguments.strategy)->id() != framework) {
    print_notes({fmt::format("{} makes its own buckets from one size, so --strategy {} is not used",
                             framework, arguments.strategy)});
  }
  arguments.strategy = framework;
  return arguments;
}

/// Returns the strategy that only these options can mean, or "".
std::string implied_strategy(const Options& options) {
  if (options.contains(kHorovodCycle) || options.contains(kHorovodFusion)) return Horovod().id();
  return options.contains("caps") ? kDdpBaseline : "";
}

/// A profile needs --strategy, and --model gets the plan of `robust`, because its layer times are
/// estimates.
PlanArguments with_strategy(PlanArguments arguments) {
  if (!arguments.ratios.empty())
    throw InputError(
        "--comm-ratio chooses a job of a result: give its result.json, or leave the flag out");
  check_file_or_flags("--profile", arguments.profile, arguments.flags);
  const std::string& framework = arguments.export_for;
  if (const auto commands = arguments.own.parsed(); !commands.empty()) {
    if (commands.size() > 1 || !arguments.options.empty() || exports_a_size(framework) ||
        (!arguments.strategy.empty() && arguments.strategy != commands[0].name)) {
      throw InputError(
          "--strategy-command makes the one plan: give it once, and without --strategy, --option, "
          "or --export megatron or deepspeed");
    }
    arguments.strategy = "single";  // It stands in while the profile is made.
    return arguments;
  }
  if (!exports_a_size(framework)) {
    if (arguments.strategy.empty())
      arguments.strategy = implied_strategy(parse_strategy_options(arguments.options));
    if (arguments.strategy.empty() && arguments.profile.empty())
      arguments.strategy = kRobustStrategy;
    if (!arguments.strategy.empty()) return arguments;
    throw InputError("--strategy is required: see `mergewise list strategies`");
  }
  return with_size_strategy(arguments);
}

/// Returns the profile that `simulate` makes from the same flags, and notes what it assumes.
Profile simulated_profile(const PlanArguments& arguments, const Options& options) {
  const JobFlags& flags = arguments.flags;
  if (flags.models.size() > 1 || flags.batches.size() > 1 || flags.config.clusters.size() > 1 ||
      flags.config.ranks.size() > 1 || flags.nodes.size() > 1 ||
      flags.config.bandwidths_gbps.size() > 1 || flags.config.latencies_us.size() > 1) {
    throw InputError(
        "a plan is made for one model, batch, cluster and number of ranks: give one of each, or "
        "compare several with `mergewise simulate`");
  }
  SimulateConfig config = config_of(flags);
  check_not_input(arguments.output, "--output",
                  {config.workloads[0].file, names_a_file(flags.models[0]) ? flags.models[0] : "",
                   config.clusters.empty() ? "" : config.clusters[0], config.accelerators[0]});
  if (!arguments.compressor.empty()) config.compressors = named_compressor(arguments.compressor);
  config.own_compressors = false;
  for (const std::string& id : config.accelerators) print_notes(accelerator_notes(id));
  if (as_id(arguments.strategy) == Deepspeed().id() && !config.measured.step_ms &&
      (arguments.export_for.empty() || exports_a_size(arguments.export_for)))
    config.strategies = {{Deepspeed().id(), options}};  // It decides the gradients' type.
  Simulation simulation = load_simulation(config);
  // The measured times are those of the present setting, whatever is planned.
  simulation.strategies = {{make_strategy(arguments.strategy)->id(), options}};
  print_notes(simulation.notes);
  const Result result = simulate(simulation, 1);
  const CaseRecord& record = result.cases.front();
  if (record.outcome.status != CaseStatus::kOk) throw UnsupportedError(record.outcome.reason);
  // Only the advice knows whether any setting has room for that batch, and it throws if none has.
  if (simulation.workloads.front().has_default_batch && exceeds_memory(record))
    static_cast<void>(simulate_and_advise(simulation, 1));
  const Job job = resolve_job(simulation, {simulation.workloads.data(), nullptr,
                                           simulation.networks.data(), record.job.ranks, nullptr});
  const std::string& finding = simulation.fit.finding;
  std::vector<std::string> assumed{finding.empty() ? "" : finding + ".",
                                   assumptions_of(job, simulation.fit),
                                   job.training.is_running ? present_setting_text(job) : ""};
  std::erase(assumed, "");
  fmt::print(stderr, "{}{}", simulated_assumptions(as_described(record, job, simulation.fit)),
             wrapped_line(join(assumed, " ")));
  const std::string doubt = doubt_of(simulation, simulation.workloads[0]);
  if (!doubt.empty()) fmt::print(stderr, "{}", wrapped_line(doubt));
  if (const std::string text = implausible_text(simulation.fit); !text.empty()) print_notes({text});
  return result.profiles.at(record.set.profile);
}

// Only a plan of the built-in `horovod` has a cycle. A command may have taken its name.
nlohmann::json for_horovod(const MergePlan& plan, const Options& options, const Profile& profile) {
  return options.contains(kHorovodCycle) ? horovod_cycle_document(options, plan.tuned, profile)
                                         : horovod_document(plan, profile);
}

void print_ready_plan(const PlanArguments& arguments, const ReadyPlan& own, const Profile& profile,
                      bool for_ddp) {
  const bool exports = !arguments.export_for.empty();
  if (for_ddp) {
    DdpPlan plan =
        plan_for_ddp(profile, kGivenPlan, given_plan_options("", given_buckets(own.plan)),
                     arguments.find_unused);
    plan.planned.plan.strategy = own.strategy;
    plan.planned.options = own.options;
    print_notes(plan.notes);
    return print_plan(arguments, {}, plan.planned, TimeModel(plan.profile), plan.profile,
                      exports ? ddp_document(plan) : nlohmann::json());
  }
  const TimeModel model(profile);
  Optima optima(model);
  print_plan(arguments, {}, evaluate_plan(own.plan, own.options, model, optima), model, profile,
             exports ? for_horovod(own.plan, own.options, profile) : nlohmann::json());
}

void print_own_plan(const PlanArguments& arguments, const Profile& profile) {
  const bool for_ddp = plans_for_ddp(arguments, profile, {});
  const ReadyPlan own =
      plan_by_command(arguments.own.parsed().front(),
                      for_ddp ? in_ddp_order(profile, arguments.find_unused) : profile);
  print_notes(own.notes);
  if (own.failed) throw BackendError(own.reason);
  if (own.plan.groups.empty()) throw UnsupportedError(own.reason);
  print_ready_plan(arguments, own, profile, for_ddp);
}

// A DDP without that argument would fail in the second step of such a model.
void follow_unused_parameters(PlanArguments& arguments, const Profile& profile,
                              const Options& options) {
  const bool is_for_ddp =
      arguments.export_for == "ddp" ||
      (arguments.export_for.empty() && as_id(arguments.strategy) == kDdpBaseline);
  if (!profile.find_unused_parameters || !is_for_ddp || arguments.find_unused ||
      options.contains(kFindUnused))
    return;
  print_notes({"some parameters get no gradient, so this plans for find_unused_parameters=True"});
  arguments.find_unused = true;
}

void export_measured_size(const PlanArguments& arguments, const CaseRecord& record,
                          const Profile& profile) {
  Options options = record.choice.options;
  for (const auto& [name, value] : record.planned.tuned.values()) options.set(name, value);
  const SizeExport own = export_size(arguments.export_for, profile, options, true);
  print_notes(own.notes);
  print_plan(arguments, own.options, own.planned, TimeModel(profile), profile, *own.document);
}

ExitCode plan_of_result(PlanArguments arguments) {
  if (!arguments.profile.empty() || arguments.explain || !arguments.own.commands.empty())
    throw InputError(
        "RESULT has its plans already: leave out --profile, --explain and --strategy-command");
  if (!std::filesystem::exists(arguments.result))
    throw InputError(
        fmt::format("{} does not exist, expected the result.json of a run", arguments.result));
  const auto file = as_result_file(arguments.result);
  if (!file) {
    throw InputError(
        fmt::format("{} is no result, expected the result.json of one run: give a profile with "
                    "--profile, and a "
                    "model with --model",
                    arguments.result));
  }
  check_not_input(arguments.output, "--output", {*file});
  check_output_file(arguments.output, "--output");
  const Options options = parse_strategy_options(arguments.options);
  if (exports_a_size(arguments.export_for)) arguments = with_size_strategy(arguments);
  if (arguments.strategy.empty()) arguments.strategy = implied_strategy(options);
  const Result result = read_with_verdict(*file);
  const CaseRecord& record = measured_case(
      result,
      {arguments.strategy, options, arguments.compressor, arguments.ratios, arguments.flags},
      file->string());
  const Profile& profile = result.profiles.at(record.set.profile);
  if (record.outcome.status == CaseStatus::kFailed)
    print_notes({"this case failed: " + record.outcome.reason});
  if (record.job.ratio_fit && record.job.ratio_fit->is_artificial())
    print_notes({"this plan is for a slowed link or scaled layer times, which no training has"});
  if (record.outcome.flags.has(Flag::kTooLargeToTrain))
    print_notes(
        {"this plan is for a batch that would not fit into the GPU's memory in a training"});
  if (exports_a_size(arguments.export_for)) {
    export_measured_size(arguments, record, profile);
    return ExitCode::kOk;
  }
  const bool for_ddp = arguments.export_for == "ddp";
  const MergePlan plan =
      arguments.export_for.empty() ? record.planned.plan : without_zero_waits(record.planned.plan);
  if (for_ddp && !suits_training(plan, record.set.compressor != "none")) {
    throw InputError(
        fmt::format("the plan of '{}' cannot be given to DDP, whose buckets are sent whole when "
                    "they are ready: "
                    "take a plan like that of 'optimal'",
                    record.choice.strategy));
  }
  const bool finds_unused = record.choice.options.is_word(kFindUnused, "true");
  if (!finds_unused && (arguments.find_unused || (for_ddp && profile.find_unused_parameters))) {
    throw InputError(
        fmt::format("this plan of '{}' was not made for find_unused_parameters=True, with which "
                    "DDP builds other "
                    "buckets: make one with --model and --find-unused-parameters",
                    record.choice.strategy));
  }
  arguments.find_unused = finds_unused;
  ReadyPlan own{record.choice.strategy, plan};
  own.options = record.choice.options;
  own.plan.tuned = record.planned.tuned;
  print_ready_plan(arguments, own, profile, for_ddp);
  return ExitCode::kOk;
}

ExitCode plan(PlanArguments arguments) {
  check_not_input(arguments.output, "--output", {arguments.profile});
  check_output_file(arguments.output, "--output");
  const Options options = parse_strategy_options(arguments.options);
  print_notes(notes_on_options(arguments.options));
  check_not_input(arguments.output, "--output", {plan_file_of({arguments.strategy, options})});
  Profile profile = arguments.profile.empty() ? simulated_profile(arguments, options)
                                              : load_profile(arguments.profile);
  follow_unused_parameters(arguments, profile, options);
  ProfileCases cases =
      cases_of(profile, {{arguments.strategy, options}}, named_compressor(arguments.compressor));
  if (arguments.profile.empty()) use_nccl_defaults(cases.strategies);
  set_compressor(profile, cases.compressors[0].id, cases.compressors[0].options);
  print_notes(topology_notes(profile));
  if (!arguments.own.commands.empty()) {
    print_own_plan(arguments, profile);
    return ExitCode::kOk;
  }
  if (exports_a_size(arguments.export_for)) {
    const SizeExport best = export_size(arguments.export_for, profile, cases.strategies[0].options);
    print_notes(cases.notes);
    print_notes(best.notes);
    print_plan(arguments, best.options, best.planned, TimeModel(profile), profile, *best.document);
    return ExitCode::kOk;
  }
  if (plans_for_ddp(arguments, profile, cases.strategies[0].options)) {
    print_notes(cases.notes);
    print_ddp_plan(arguments, profile, cases.strategies[0].options);
    return ExitCode::kOk;
  }
  const TimeModel model(profile);
  Optima optima(model);
  const PlannedCase planned = (arguments.export_for.empty() ? plan_case : plan_case_for_export)(
      arguments.strategy, cases.strategies[0].options, model, optima);
  print_notes(cases.notes);
  print_plan(arguments, cases.strategies[0].options, planned, model, profile,
             arguments.export_for.empty() ? nlohmann::json()
                                          : for_horovod(planned.plan, planned.options, profile));
  return ExitCode::kOk;
}

}  // namespace

void add_plan_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand("plan",
                                     "Bucket a model's gradients with one strategy, and predict "
                                     "the iteration time without measuring anything");
  const auto arguments = std::make_shared<PlanArguments>();
  command->add_option(
      "RESULT", arguments->result,
      "A result.json or its directory, to get the plan that was measured; the flags "
      "for a job then choose one of its cases");
  command
      ->add_option("--comm-ratio", arguments->ratios,
                   "With RESULT: the ratio of the job, or 0 for the job without one")
      ->expected(1)
      ->allow_extra_args(false);
  command->add_option("--profile", arguments->profile,
                      "Profile of a model and its ranks, as `calibrate` writes it");
  command->add_option("--strategy", arguments->strategy,
                      "Strategy id, see `mergewise list strategies` (default with --model: "
                      "robust); --profile needs it, except with --export megatron or deepspeed");
  command->add_option("--option", arguments->options,
                      "Strategy option as name=value; may be repeated; overrides the profile");
  add_compressor_option(*command, arguments->compressor,
                        "Compressor to use instead of the profile's");
  add_format_option(*command, arguments->format);
  command->add_flag("--explain", arguments->explain,
                    "Explain each bucket boundary, and show the gap to the optimal plan");
  command->add_option("-o,--out,--output", arguments->output,
                      "Also write the plan as JSON to this file, for mergewise_torch");
  command
      ->add_option("--export", arguments->export_for,
                   "Print the buckets for a framework instead of the plan: ddp gives PyTorch's "
                   "bucket_cap_mb_list, horovod gives tensor groups, or the variables of "
                   "--strategy horovod, and megatron and deepspeed give the best bucket size")
      ->check(CLI::IsMember({"ddp", "horovod", "megatron", "deepspeed"}));
  command->add_flag("--find-unused-parameters", arguments->find_unused,
                    "Plan for DDP with find_unused_parameters=True, which buckets the tensors in "
                    "reverse order of registration");
  add_strategy_command_options(*command, arguments->own);
  add_job_options(*command, arguments->flags);
  command->callback([&action, arguments] {
    action = [arguments] {
      return arguments->result.empty() ? plan(with_strategy(*arguments))
                                       : plan_of_result(*arguments);
    };
  });
}

}  // namespace mergewise
