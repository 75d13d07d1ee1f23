// SPDX-License-Identifier: Apache-2.0
// `mergewise run CONFIG` benchmarks the cases of a config. It validates the input, and then either
// starts local ranks or runs as one rank.
#include "bench/cli/commands.hpp"
#include "bench/cli/help/usage_errors.hpp"
#include "bench/cli/options/device_option.hpp"
#include "bench/cli/options/report_option.hpp"
#include "bench/cli/own_command.hpp"
#include "bench/cli/run/launches.hpp"
#include "bench/cli/run/run_advisor.hpp"
#include "bench/cli/run/run_arguments.hpp"
#include "bench/cli/run/run_options.hpp"
#include "bench/config/config_readers.hpp"
#include "bench/core/standard_output.hpp"
#include "bench/core/terminal.hpp"
#include "bench/distributed/launch/fingerprint.hpp"
#include "bench/distributed/launch/launcher.hpp"
#include "bench/measure/dry_run/dry_run.hpp"
#include "bench/measure/session/run_session.hpp"
#include "bench/result/output_checks.hpp"
#include "bench/verdict/case_rows.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <memory>

namespace mergewise {
namespace {

ExitCode print_dry_run(const RunArguments& arguments, const ResolvedRun& run) {
  const auto [text, error] = dry_run(run.settings, arguments.launches, arguments.format);
  if (run.identity.rank == 0)
    fmt::print(standard_output(), "{}", arguments.format == "json" ? text : fit_to_terminal(text));
  if (!error.empty()) throw InputError(error);
  return ExitCode::kOk;
}

ExitCode start_local_ranks(const RunArguments& arguments, const ResolvedRun& run) {
  const std::filesystem::path& out = run.options.out;
  prepare_output_directory(out);
  const Launch launch = std::bind_front(launch_local_ranks, run.ranks);
  if (arguments.launches == 1) return launch(out, {});
  return run_launches(arguments.launches, out,
                      {.format = arguments.format,
                       .report = arguments.report,
                       .verbose = arguments.verbose,
                       .baseline = arguments.baseline},
                      launch);
}

ExitCode run_as_rank(const RunArguments& arguments, const ResolvedRun& run) {
  SessionOptions options = run.options;
  options.local_launch = become_rank();
  AdviceRequest request{.framework = arguments.framework};
  // A repetition takes no other compressor or cap.
  if (options.setup->repeats.empty()) request.command_with = own_command_with;
  options.advisor = run_advisor(request, run.owner);
  if (arguments.report && !options.is_one_of_launches) {
    options.afterwards = [&](const std::filesystem::path& result, const std::string& format) {
      write_report_page(result, format, arguments.baseline);
    };
  }
  const auto fingerprint = run_fingerprint("run", run.settings.config, run.settings.workloads);
  return run_session(run.settings, run.identity,
                     rendezvous_of(arguments.rank, run.identity, fingerprint), run.network,
                     options);
}

ExitCode run(const RunArguments& arguments) {
  if (arguments.dry_run && is_row_format(arguments.format))
    throw InputError("--dry-run measures no case, so it has no rows: take --format table or json");
  std::error_code missing;
  const bool names_output = arguments.format == "json" && arguments.config.ends_with(".json") &&
                            !std::filesystem::exists(arguments.config, missing);
  if (names_output) {
    throw InputError(fmt::format("{} does not exist, expected a config or a result: {}",
                                 arguments.config, kJsonTakesNoFile));
  }
  const ResolvedRun run = resolve_run(arguments);
  if (arguments.dry_run) return print_dry_run(arguments, run);
  note_unused_gpus(run.settings.config.device, run.identity);
  const bool starts_ranks = is_alone(run.identity) && (run.ranks > 1 || arguments.launches > 1);
  return starts_ranks ? start_local_ranks(arguments, run) : run_as_rank(arguments, run);
}

}  // namespace

void add_run_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand(
      "run", "Measure the step time and the overlap of merge strategies on real ranks");
  const auto arguments = std::make_shared<RunArguments>();
  command->add_option("CONFIG", arguments->config,
                      "Run config (YAML), one of `mergewise list configs`, or a result.json to "
                      "measure again; --model replaces a config's models");
  command->add_option(
      "-o,--out,--output", arguments->out,
      "Directory for result.json, trace.json and report.html (default: out/<name of the config>)");
  add_benchmark_options(*command, *arguments);
  command->add_option("--budget", arguments->budget,
                      "Time limit, e.g. 150s or 10m; overrides the config");
  command
      ->add_option("--samples", arguments->samples,
                   "Measure at most this many steps of each case, after an automatic warm-up. A "
                   "steady case stops after 10")
      ->check(CLI::Range(1, 1'000'000));
  command
      ->add_option("--launches", arguments->launches,
                   "Repeat the whole run this many times in new processes, and rank the "
                   "strategies over all of them")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  command
      ->add_flag("--resume", arguments->resume,
                 "Resume the run in --out, if there is one, and skip its finished cases "
                 "(docs/clusters.md)")
      ->excludes("--launches");
  command->add_flag("--dry-run", arguments->dry_run,
                    "Validate the config without ranks or GPUs, and print the cases, the memory "
                    "for each rank and the longest time");
  add_baseline_option(*command, arguments->baseline);
  add_framework_option(*command, arguments->framework);
  add_report_option(*command, arguments->report);
  add_case_format_option(*command, arguments->format);
  add_verbose_flag(*command, arguments->verbose);
  add_rank_options(*command, arguments->rank,
                   "Start this many local ranks (default: the config's largest number), or measure "
                   "each number of a list; a config's own list stays unless this is one. On named "
                   "networks, these are the sizes of the jobs",
                   detail::kMaxRanks, true);
  command->callback([&action, arguments] { action = [arguments] { return run(*arguments); }; });
}

}  // namespace mergewise
