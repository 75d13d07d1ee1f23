// SPDX-License-Identifier: Apache-2.0
// The program `mergewise_steps` times the cases of a config with Google Benchmark. It takes the
// flags of `mergewise run` that describe a job, and the library's own.
#include "bench/cli/commands.hpp"
#include "bench/cli/options/device_option.hpp"
#include "bench/cli/run/run_options.hpp"
#include "bench/config/config_readers.hpp"
#include "bench/core/standard_output.hpp"
#include "bench/core/version.hpp"
#include "bench/distributed/launch/fingerprint.hpp"
#include "bench/distributed/launch/launcher.hpp"
#include "bench/result/output_checks.hpp"
#include "bench/steps/reporters.hpp"
#include "bench/steps/step_cases.hpp"
#include "bench/steps/steps_session.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <map>
#include <set>

namespace mergewise {
namespace {

constexpr const char* kStepsFooter =
    R"(Google Benchmark's own flags need '=' before their value. These are the most useful:
  --benchmark_list_tests           Print the names of the cases
  --benchmark_filter=REGEX         Time only the cases whose names match
  --benchmark_min_time=SECONDS     Time each case for at least this long
  --benchmark_repetitions=N        Repeat each case, and add statistics
  --benchmark_out=FILE             Also write the results as JSON
  --benchmark_format=json|csv      Print this in place of the table

The time is the mean step of the slowest rank, and the column CPU means nothing. The counter `hidden` is the share of the communication that overlaps with compute. See docs/google-benchmark.md.

Examples:
  # Time two strategies on two local ranks
  mergewise_steps papers --benchmark_filter='resnet50/(ddp|mg_wfbp)/none'
  # Time the GPUs of a cluster
  srun -K -N2 mergewise_steps cluster --benchmark_filter=-/ratio:)";

// These flags of `run` control its sampler and its output, whose work the library does here.
void reject_flags_of_run(const std::vector<std::string>& words) {
  static const std::map<std::string, const char*> kReplacements{
      {"-o", "--benchmark_out=FILE"},
      {"--out", "--benchmark_out=FILE"},
      {"--output", "--benchmark_out=FILE"},
      {"--format", "--benchmark_format=json"},
      {"--json", "--benchmark_format=json"},
      {"--samples", "--benchmark_min_time=SECONDS"},
      {"--budget", "--benchmark_min_time=SECONDS"},
      {"--launches", "--benchmark_repetitions=N"},
      {"--dry-run", "--benchmark_list_tests"}};
  for (const std::string& word : words) {
    const auto found = kReplacements.find(word.substr(0, word.find('=')));
    if (found == kReplacements.end()) continue;
    throw InputError(
        fmt::format("{} is a flag of `mergewise run`: use {} here", found->first, found->second));
  }
}

// Each new connection would keep its communicator and calibrate again.
void check_one_connection(const RunConfig& config) {
  if (config.ranks.size() > 1) {
    throw InputError(fmt::format(
        "{} has a list of `ranks`, expected one number: write `ranks: all` and choose with "
        "--ranks, or use `mergewise run`",
        config.source.string()));
  }
  if (!config.nccl_sweep.empty()) {
    throw InputError(fmt::format(
        "{} has `nccl_sweep`, expected one setting of NCCL: remove it, or use `mergewise run`",
        config.source.string()));
  }
}

// The library would exit on a path that it cannot open, which looks like a dead rank.
std::string output_obstacle(const std::filesystem::path& out, const RunConfig& config) {
  try {
    check_output_file(out, "--benchmark_out");
    check_not_input(out, "--benchmark_out", {config.source});
    for (const WorkloadConfig& workload : config.workloads)
      check_not_input(out, "--benchmark_out", {workload.model, workload.file, workload.profile});
  } catch (const InputError& error) {
    return error.what();
  }
  return "";
}

void note_slow_interleaving(const RunSettings& settings, const std::vector<std::size_t>& selected) {
  const std::vector<CaseSet> singles = list_single_cases(settings);
  std::set<SetKey> sets;
  for (const std::size_t i : selected) sets.insert(singles[i].key());
  if (sets.size() < 2) return;
  print_notes(
      {"random interleaving verifies a case again after each change of the model or the "
       "compressor: select one of each with --benchmark_filter to save that time"});
}

ExitCode time_steps(RunArguments arguments, const LibraryFlags& flags) {
  arguments.dry_run = flags.lists;
  arguments.uses_limits = false;  // The library's flags decide how long a case runs.
  const ResolvedRun run = resolve_run(arguments);
  check_one_connection(run.settings.config);
  const RunSettings& settings = run.settings;
  const bool is_first = run.identity.rank == 0;
  if (flags.lists) {
    if (is_first) list_steps(settings, flags);
    return ExitCode::kOk;
  }
  const std::vector<std::size_t> selected = selected_by(flags.filter, step_names(settings));
  const std::string obstacle = is_first ? output_obstacle(flags.out, settings.config) : "";
  // Under a launcher, the other ranks must learn of it, or they would wait for this one.
  if (!obstacle.empty() && is_alone(run.identity)) throw InputError(obstacle);
  if (is_first && obstacle.empty()) spoil_earlier_output(flags);
  const bool prints_notes = is_first && !local_launch();
  if (prints_notes && flags.interleaves) note_slow_interleaving(settings, selected);
  note_unused_gpus(settings.config.device, run.identity);
  if (is_alone(run.identity) && run.ranks > 1) return launch_local_ranks(run.ranks);

  const bool local = become_rank();
  const auto fingerprint = run_fingerprint("steps", settings.config, settings.workloads);
  const RankAddress address{.identity = run.identity,
                            .rendezvous = rendezvous_of(arguments.rank, run.identity, fingerprint),
                            .network = run.network,
                            .local_launch = local};
  return steps_session(settings, address, flags, obstacle);
}

ExitCode run_steps_program(const std::string& program, const std::vector<std::string>& words) {
  std::vector<std::string> library_words;
  std::vector<std::string> own_words;
  for (const std::string& word : words)
    (is_library_flag(word) ? library_words : own_words).push_back(word);
  reject_flags_of_run(own_words);
  const LibraryFlags flags = initialize_library(program, library_words);
  // NCCL prints its banner to the standard output.
  if (flags.format != ReportFormat::kConsole) reserve_standard_output();

  RunArguments arguments;
  Action action = [&] { return time_steps(arguments, flags); };
  CLI::App app{"Time whole training steps with Google Benchmark", "mergewise_steps"};
  app.set_help_flag("-h,--help", "Print this help");
  app.set_version_flag("-V,--version", MERGEWISE_VERSION, "Print the version");
  app.add_option("CONFIG", arguments.config,
                 "Run config (YAML), one of `mergewise list configs`, or a result.json whose plans "
                 "to time; --model replaces a config's models");
  add_benchmark_options(app, arguments);
  add_rank_options(app, arguments.rank, "Start this many local ranks (default: the config's)",
                   detail::kMaxRanks);
  app.footer(kStepsFooter);
  normalize_values(app);
  parse_words(app, own_words, action);
  return action();
}

}  // namespace
}  // namespace mergewise

int main(int argc, char** argv) {
  return mergewise::run_main(
      [&] { return mergewise::run_steps_program(argv[0], {argv + 1, argv + argc}); });
}
