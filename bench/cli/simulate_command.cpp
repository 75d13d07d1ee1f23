// SPDX-License-Identifier: Apache-2.0
// `mergewise simulate` predicts the cases of a config, or those that its flags name, on simulated
// clusters. It starts no ranks.
#include "bench/cli/commands.hpp"
#include "bench/cli/options/compressor_option.hpp"
#include "bench/cli/options/config_with_flags.hpp"
#include "bench/cli/options/device_option.hpp"
#include "bench/cli/options/job_options.hpp"
#include "bench/cli/options/link_option.hpp"
#include "bench/cli/options/model_options.hpp"
#include "bench/cli/options/ratio_option.hpp"
#include "bench/cli/options/report_option.hpp"
#include "bench/cli/options/strategy_command_option.hpp"
#include "bench/cli/options/strategy_flags.hpp"
#include "bench/cli/run/predicted_run.hpp"
#include "bench/core/terminal.hpp"
#include "bench/diagnose/case_diagnosis.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/unit_notes.hpp"
#include "bench/measure/session/result_text.hpp"
#include "bench/result/environment.hpp"
#include "bench/result/result_directory.hpp"
#include "bench/tools/advice/advice_files.hpp"
#include "bench/tools/advice/simulated/advised_simulation.hpp"
#include "bench/tools/advice/simulated/simulation_text.hpp"
#include "bench/tools/plan_export/framework_rules.hpp"
#include "bench/verdict/case_rows.hpp"
#include "bench/verdict/scaling_tables.hpp"
#include "bench/verdict/step_matrix.hpp"
#include "bench/verdict/versus.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <memory>

namespace mergewise {
namespace {

// The flags that `run` declares in the same way are parsed into its arguments.
struct SimulateArguments : RunArguments {
  JobFlags flags;
};

// The user's own setting of DDP stays the first one, and takes the place of the default.
void use_bucket_caps(const SimulateArguments& arguments, SimulateConfig& config) {
  if (arguments.caps.empty()) return;
  const bool states_ddp = std::ranges::any_of(config.strategies, [](const ChoiceConfig& entry) {
    return entry.id == kDdpBaseline && !entry.options.values().empty();
  });
  if (arguments.flags.strategies.empty()) {
    std::erase_if(config.strategies,
                  [](const ChoiceConfig& entry) { return entry.options.values().empty(); });
  }
  add_bucket_caps(config.strategies, arguments.caps, !states_ddp);
}

// Returns whether --option did more than to state one setting of DDP or FSDP.
bool varies_strategies(const std::vector<ChoiceConfig>& all) {
  return std::ranges::any_of(all, [&](const ChoiceConfig& entry) {
    return std::ranges::count(all, entry.id, &ChoiceConfig::id) > 1 ||
           (entry.id != kDdpBaseline && entry.id != "fsdp" && !entry.options.values().empty());
  });
}

// An option of a framework's rule does not say that the user runs that framework.
void note_unstated_rule(const SimulateArguments& arguments, const SimulateConfig& config) {
  if (!arguments.flags.strategies.empty()) return;
  for (const ChoiceConfig& entry : config.strategies) {
    if (framework_rule(entry.id) == nullptr || entry.options.values().empty()) continue;
    return print_notes({fmt::format(
        "the advice does not start from {0}: if you run it, add --strategy {0}", entry.id)});
  }
}

SimulateConfig chosen_config(const SimulateArguments& arguments,
                             std::vector<StrategyCommand>& commands) {
  if (has_flags_of_run_only(arguments)) {
    throw InputError(
        "--link, --device and --host describe the run of a config, and no training: give its "
        "network as --network-gbps or --cluster, or give a run's config without flags such as "
        "--nodes");
  }
  JobFlags flags = arguments.flags;
  const StrategySelection selection{flags.strategies, flags.options, arguments.caps,
                                    arguments.own.parsed()};
  if (!arguments.config.empty())
    return config_with_flags(arguments.config, flags, selection, arguments.ratios, commands);
  check_file_or_flags("CONFIG", arguments.config, flags);
  flags.strategies = selection.built_in_names();
  if (flags.strategies.empty() && !selection.names.empty()) flags.strategies = {kDdpBaseline};
  SimulateConfig config = config_of(flags);
  config.workloads = with_ratios(config.workloads, arguments.ratios, !flags.batches.empty());
  note_unstated_rule(arguments, config);
  use_bucket_caps(arguments, config);
  drop_replaced_strategies(config.strategies, selection.commands);
  return config;
}

// Returns whether the tables of all strategies are printed. A cluster's ranking sums them up, and
// so does a table of strategies by models.
bool prints_tables(const SimulateArguments& arguments, const SimulateConfig& config,
                   const Result& result) {
  if (arguments.verbose) return true;
  if (config.ranks_clusters || has_step_matrix(result.cases, result.verdict) ||
      has_scaling_tables(result.cases, result.verdict))
    return false;
  return !arguments.own.commands.empty() || !arguments.config.empty() ||
         !arguments.flags.strategies.empty() || !arguments.ratios.empty() ||
         !arguments.caps.empty() || varies_strategies(config.strategies);
}

SimulatedJobs chosen_jobs(const SimulateArguments& arguments) {
  if (!arguments.config.empty()) note_split_numbers(arguments.flags);
  if (auto of_run = predicted_run(arguments, arguments.flags)) return std::move(*of_run);
  std::vector<StrategyCommand> commands = arguments.own.parsed();
  SimulateConfig config = chosen_config(arguments, commands);
  print_notes(notes_on_options(arguments.flags.options));
  if (!arguments.compressors.empty()) {
    config.compressors = parse_compressors(arguments.compressors, config.compressors);
    config.own_compressors = false;
  }
  return {.config = std::move(config), .commands = std::move(commands)};
}

ExitCode run_simulation(const SimulateArguments& arguments) {
  auto [config, commands, introduction] = chosen_jobs(arguments);
  check_case_count(config);
  for (const std::string& id : config.accelerators) print_notes(accelerator_notes(id));
  Simulation simulation = load_simulation(config, arguments.framework);
  simulation.commands = std::move(commands);
  print_notes(simulation.notes);
  const std::filesystem::path out = arguments.out.empty() ? "out/" + config.name : arguments.out;
  check_outputs_are_not_inputs(out, {"result.json"}, config.source, config.workloads);
  ResultDirectory directory(out);
  Result result = simulate_and_advise(simulation, usable_cpu_count());
  diagnose_cases(result.cases, result.profiles, result.simulated);
  StrategyVerdict with_versus = result.verdict;
  add_versus(with_versus, StepEvidence(result.cases, true), arguments.baseline);
  std::string failure;  // The ranking is printed even if the disk is full.
  std::string advice_files;
  try {
    directory.save(result);
    advice_files = write_advice_files(*result.advice, directory);
  } catch (const BackendError& error) {
    failure = error.what();
  }
  result.verdict = std::move(with_versus);
  if (arguments.format == "json") {
    fmt::print("{}\n", to_json(result).dump(2));
  } else if (is_row_format(arguments.format)) {
    fmt::print("{}", case_rows(result, result.verdict, arguments.format));
  } else {
    *result.advice = with_plan_paths(std::move(*result.advice), directory.file("result"));
    ScreenPaths paths{.files = advice_files};
    if (!directory.older().empty()) paths.files += "Older:  " + directory.older().string() + "\n";
    if (directory.saved()) {
      paths.long_form = report_argument(directory.file("result"));
      paths.files += "Result: " + directory.file("result").string() + " (simulated)\n";
    }
    if (!introduction.empty()) fmt::print("{}", fit_to_terminal(introduction + "\n\n"));
    fmt::print("{}", simulation_text(result, prints_tables(arguments, config, result), paths));
  }
  if (!failure.empty()) throw BackendError(failure);
  if (all_jobs_skipped(result.cases)) {
    throw BackendError(all_skipped_text(result, directory.saved() ? "" : directory.file("result"),
                                        remedy_for_skipped(DeviceKind::kCpu, result.cases)));
  }
  if (count_with(result.cases, CaseStatus::kOk) == 0) {
    throw UnsupportedError(fmt::format("{}: no case could be simulated: {}",
                                       arguments.config.empty() ? config.name : arguments.config,
                                       result.cases.front().outcome.reason));
  }
  if (arguments.report)
    write_report_page(directory.file("result"), arguments.format, arguments.baseline);
  const auto failed =
      std::ranges::find(result.cases, CaseStatus::kFailed,
                        [](const CaseRecord& record) { return record.outcome.status; });
  if (failed != result.cases.end()) throw BackendError(failed->outcome.reason);
  return ExitCode::kOk;
}

}  // namespace

void add_simulate_command(CLI::App& app, Action& action) {
  auto* command =
      app.add_subcommand("simulate",
                         "Predict the step and the GPU memory on given hardware, and which "
                         "buckets, compressor or settings of FSDP pay, without starting ranks");
  const auto arguments = std::make_shared<SimulateArguments>();
  command->add_option("CONFIG", arguments->config,
                      "Simulation config (YAML), or one of `mergewise list configs`");
  command->add_option(
      "-o,--out,--output", arguments->out,
      "Directory for result.json and report.html (default: out/<name of the config>)");
  add_compressor_option(*command, arguments->compressors,
                        "Compressors to use, with any options that the config gives them, and to "
                        "limit the advice to (a "
                        "list, or repeated)");
  command->add_flag("-v,--verbose,--all", arguments->verbose,
                    "Print the advice and every job's table of strategies");
  add_bucket_caps_option(*command, arguments->caps,
                         "Predict DDP with each of these caps in MiB, as in 1,5,25, and with your "
                         "present setting; other strategies only if --strategy names them");
  add_strategy_command_options(*command, arguments->own);
  add_ratio_option(*command, arguments->ratios);
  add_baseline_option(*command, arguments->baseline);
  add_framework_option(*command, arguments->framework);
  add_report_option(*command, arguments->report);
  add_case_format_option(*command, arguments->format);
  add_job_options(*command, arguments->flags);
  {
    const OptionTopic topic(*command, "The run of CONFIG");
    add_link_option(*command, arguments->link, "");
    add_device_option(*command, arguments->device, "Device of that run, instead of the config's");
    add_host_option(*command, arguments->model.host);
  }
  command->footer(
      "Beside a run's CONFIG, the flags of `run` predict that run. Flags that it lacks,\nsuch as "
      "--nodes, rank the config's strategies for a training on that hardware.\n--model, --batch, "
      "--cluster, --ranks, "
      "--nodes, --network-gbps "
      "and\n--network-latency-us take lists.\n"
      "Unless you give --grad-dtype, deepspeed alone reduces in the type of\n--arithmetic. Beside "
      "other strategies or a compressor, it uses their type.");
  const std::string heading = "Your present setting";
  command
      ->add_option("--strategy", arguments->flags.strategies,
                   "One or more of `mergewise list strategies` (default: all); a fixed rule alone, "
                   "such as horovod or fsdp, is the one that you run")
      ->delimiter(',')
      ->group(heading);
  command
      ->add_option(
          "--option", arguments->flags.options,
          "An option of DDP, FSDP or a strategy, such as bucket_cap_mb=100, for the advice "
          "to compare with; a list such as cycle_ns=1ms,5ms begins with your value")
      ->group(heading);
  command->callback(
      [&action, arguments] { action = [arguments] { return run_simulation(*arguments); }; });
}

}  // namespace mergewise
