// SPDX-License-Identifier: Apache-2.0
// Declares the entry point of the `mergewise` command line and the helpers that its subcommands
// share. Each subcommand has a *_command.cpp file, which registers its options and its action. An
// action calls into another directory and prints the output.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/core/error.hpp"
#include "bench/settings/framework.hpp"

#include <functional>
#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace mergewise {

/// The work of the chosen subcommand, which runs after parsing. It returns the exit code or throws
/// Error.
using Action = std::function<ExitCode()>;

/// Each function adds a subcommand to `app`, which sets `action` if the user chooses it.
void add_list_command(CLI::App& app, Action& action);
void add_describe_command(CLI::App& app, Action& action);
void add_import_command(CLI::App& app, Action& action);
void add_plan_command(CLI::App& app, Action& action);
void add_check_command(CLI::App& app, Action& action);
void add_calibrate_command(CLI::App& app, Action& action);
void add_run_command(CLI::App& app, Action& action);
void add_rank_command(CLI::App& app, Action& action);
void add_recommend_command(CLI::App& app, Action& action);
void add_diagnose_command(CLI::App& app, Action& action);
void add_reproduce_command(CLI::App& app, Action& action);
void add_selftest_command(CLI::App& app, Action& action);
void add_simulate_command(CLI::App& app, Action& action);
void add_version_command(CLI::App& app, Action& action);

void add_report_command(CLI::App& app, Action& action);
/// Adds the names of the commands that Python implements. Python parses their arguments too.
void add_python_commands(CLI::App& app);
/// Returns an action that passes the command line to Python if it names one of those commands or
/// `import nccl-tests`. Otherwise, and for `report --format`, returns an empty action.
[[nodiscard]] Action python_action(std::vector<std::string> words);

/// Adds `--format table|json` and `--json`.
void add_format_option(CLI::App& command, std::string& format);
/// Does the same with `csv` and `markdown` too, for a command that prints cases.
void add_case_format_option(CLI::App& command, std::string& format);
/// Adds `--json` to a command that has its own `--format`.
void add_json_flag(CLI::App& command, std::string& format);
/// Adds `--verbose`, which asks for the long form of a table.
void add_verbose_flag(CLI::App& command, bool& verbose);
/// Adds `--framework`, which leaves `framework` empty unless it is given.
void add_framework_option(CLI::App& command, std::optional<Framework>& framework);

/// Makes keyword values case-insensitive, and strips leading zeros from integers, since CLI11 would
/// read 032 as octal. Call it after all options are added.
void normalize_values(CLI::App& command);
/// Parses the words after the program's name. That sets `action`, by the callback of the chosen
/// command or to print the help. Throws InputError for bad usage.
void parse_words(CLI::App& app, const std::vector<std::string>& words, Action& action);

/// Runs the whole work of a program. Any exception becomes one message on stderr and an exit code.
[[nodiscard]] int run_main(const Action& action);
/// Parses the command line of `mergewise`, and runs the subcommand in that way.
[[nodiscard]] int run_program(int argc, const char* const* argv);

/// Throws InputError if writing one of `names` into `directory` would overwrite the config or a
/// workload's file.
void check_outputs_are_not_inputs(const std::filesystem::path& directory,
                                  const std::vector<std::string>& names,
                                  const std::filesystem::path& config,
                                  const std::vector<WorkloadConfig>& workloads);

/// Prints what `mergewise list` has about an id, as a table or as JSON. Returns false if it has
/// nothing.
[[nodiscard]] bool print_listed(const std::string& id, const std::string& format);

/// Prints each note as a line on stderr.
void print_notes(const std::vector<std::string>& notes);

}  // namespace mergewise
