// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/commands.hpp"

#include "bench/cli/help/completion.hpp"
#include "bench/cli/help/help.hpp"
#include "bench/cli/help/help_commands.hpp"
#include "bench/cli/help/usage_errors.hpp"
#include "bench/config/choices.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/run_modes.hpp"
#include "bench/core/standard_output.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/core/version.hpp"
#include "bench/distributed/launch/launcher.hpp"
#include "bench/loaders/resolve_model.hpp"
#include "bench/loaders/shipped_configs.hpp"
#include "bench/result/output_checks.hpp"

#include <CLI/CLI.hpp>

#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <set>

namespace mergewise {
namespace {

constexpr const char* kDescription =
    "Mergewise benchmarks how well gradient merging overlaps communication with compute. It "
    "replays the layers of ResNet, Inception, DenseNet, BERT or your own model, and measures the "
    "step time and the overlap of each merge strategy";

// A file's name can hold control characters, which the terminal must show and not obey.
std::string without_escapes(std::string_view message) {
  std::string shown;
  for (std::size_t i = 0; i < message.size(); ++i) {
    const auto byte = static_cast<unsigned char>(message[i]);
    const bool c1 = byte >= 0x80 && byte < 0xA0 && i > 0 && message[i - 1] == '\xC2';
    if (c1) shown.pop_back();
    const bool control = c1 || byte == 0x7F || (byte < 0x20 && byte != '\n' && byte != '\t');
    shown += control ? excerpt(message.substr(i, 1)) : message.substr(i, 1);
  }
  return shown;
}

void print_message(std::string_view message) {
  std::fputs(fit_to_standard_error("mergewise: " + without_escapes(message) + "\n").c_str(),
             stderr);
}

ExitCode report_error(const char* message, ExitCode code) {
  print_message(message);
  return code;
}

// Everything that an action may throw becomes one message and one exit code here.
ExitCode run_action(const Action& action) {
  try {
    const ExitCode code = action();
    // Buffered output may still fail to be written, for example on a full disk.
    if (std::fflush(standard_output()) != 0 || std::ferror(standard_output()) != 0) {
      return report_error("cannot write to standard output: is the disk full, or nobody reading?",
                          ExitCode::kRunFailed);
    }
    return code;
  } catch (const Error& error) {
    return report_error(error.what(), error.code());
  } catch (const std::bad_alloc&) {
    return report_error("out of memory: use a smaller model, batch or number of ranks",
                        ExitCode::kRunFailed);
  } catch (const std::exception& error) {
    return report_error(error.what(), ExitCode::kRunFailed);
  }
}

// A flag whose name ends in a unit, such as --network-gbps, also takes a value in another unit.
void accept_units(CLI::Option& option) {
  const KeyUnit unit = unit_of_key(as_id(option.get_name()));
  if (unit == KeyUnit::kNone) return;
  option.transform([unit](const std::string& text) {
    // NaN would pass every check of a range.
    if (std::isnan(std::strtod(text.c_str(), nullptr)))
      throw CLI::ValidationError(text + " is not a number");
    try {
      const std::optional<double> number = parse_quantity(text, unit);
      return number && may_have_unit(text) ? fmt::format("{}", *number) : text;
    } catch (const InputError& error) {
      throw CLI::ValidationError(error.what());
    }
  });
}

void add_commands(CLI::App& app, Action& action) {
  app.set_help_flag("-h,--help", "Print this help");
  app.set_version_flag("-V,--version", MERGEWISE_VERSION, "Print the version");
  app.require_subcommand(1);
  for (const auto add :
       {add_run_command, add_recommend_command, add_check_command, add_calibrate_command,
        add_simulate_command, add_plan_command, add_import_command, add_reproduce_command,
        add_diagnose_command, add_describe_command, add_list_command, add_version_command,
        add_selftest_command, add_rank_command, add_report_command}) {
    add(app, action);
  }
  add_python_commands(app);
  add_help_commands(app, action);
  normalize_values(app);
}

// These commands load libraries that may print, so they write their JSON or rows to
// standard_output().
bool needs_reserved_output(const CLI::App& command) {
  const std::set<std::string> names{"calibrate", "check", "describe", "list",
                                    "recommend", "run",   "selftest", "version"};
  if (!names.contains(command.get_name())) return false;
  const CLI::Option* const format = command.get_option("--format");
  return command.count("--json") > 0 || (!format->empty() && format->as<std::string>() != "table" &&
                                         format->as<std::string>() != "yaml");
}

// A comma separates the values of these flags, but nobody means 1 and 24 by "1,024".
void reject_thousands_separators(const std::vector<std::string>& words) {
  const std::set<std::string> lists{"--ranks",         "--nodes",        "--batch",
                                    "--bucket-cap-mb", "--network-gbps", "--network-latency-us"};
  for (std::size_t i = 1; i < words.size(); ++i) {
    const std::string& word = words[i];
    const std::string flag = word.starts_with("--") ? word.substr(0, word.find('=')) : words[i - 1];
    if (!lists.contains(flag)) continue;
    const std::string typed = word.substr(word.find('=') + 1);
    std::string meant = typed;
    for (auto at = meant.find(",0"); at != std::string::npos; at = meant.find(",0", at + 1)) {
      if (meant[at + 2] >= '0' && meant[at + 2] <= '9') meant.erase(at, 1);
    }
    if (meant == typed) continue;
    throw InputError(
        fmt::format("{}: '{}' is a list, expected no item with a leading zero: write {}", flag,
                    excerpt(typed), excerpt(meant)));
  }
}

bool names_a_config(const std::string& word) {
  if (std::ranges::contains(mode_names<RangeLevel>(), as_id(word))) return false;
  if (word.ends_with(".yaml") || word.ends_with(".yml") || word.ends_with(".json")) return true;
  try {
    static_cast<void>(find_config(word));
    return true;
  } catch (const InputError&) {
    return false;
  }
}

// The parser would take any next word for the level. A mistyped level still gets its error.
std::vector<std::string> with_nvtx_level(std::vector<std::string> words) {
  for (std::size_t i = 0; i < words.size(); ++i) {
    if (words[i] != "--nvtx") continue;
    const bool is_bare =
        i + 1 == words.size() || words[i + 1].starts_with('-') || names_a_config(words[i + 1]);
    if (is_bare) words[i] = "--nvtx=groups";
  }
  return words;
}

ExitCode run_words(const std::vector<std::string>& words) {
  Action action = python_action(words);
  if (action) return action();
  CLI::App app{kDescription, "mergewise"};
  add_commands(app, action);
  if (words.empty()) {
    action = print_action(help_text(app), ExitCode::kBadInput);
  } else if (words[0] == kCompleteCommand) {
    action = print_action(join(completions(app, std::span(words).subspan(1)), "\n") + "\n");
  } else {
    parse_words(app, words, action);
  }
  if (!action) throw InputError("expected the command as the first word: see `mergewise --help`");
  return action();
}

}  // namespace

void normalize_values(CLI::App& command) {
  const std::set<std::string> words{"KIND",      "paper",         "--format",   "--device",
                                    "--buffers", "--collectives", "--variants", "--nvtx",
                                    "--export",  "--grad-dtype",  "SHELL",      "--arithmetic",
                                    "--only",    "--transport",   "--node-link"};
  for (CLI::Option* option : command.get_options()) {
    if (words.contains(option->get_name()))
      option->transform([](const std::string& word) { return as_id(word); });
    const std::string type = option->get_type_name();
    if (type.starts_with("FLOAT")) accept_units(*option);
    if (!type.starts_with("INT") && !type.starts_with("UINT")) continue;
    option->transform([](std::string text) {
      const std::size_t first = std::min(text.find_first_not_of(" \t+-"), text.size());
      while (text[first] == '0' && text[first + 1] >= '0' && text[first + 1] <= '9')
        text.erase(first, 1);
      return text;
    });
  }
  for (CLI::App* below : command.get_subcommands({})) normalize_values(*below);
}

void parse_words(CLI::App& app, const std::vector<std::string>& words, Action& action) {
  if (const std::string unknown = unknown_command(app, words); !unknown.empty()) {
    throw InputError(unknown);
  }
  reject_thousands_separators(words);
  try {
    const std::vector<std::string> plain = with_nvtx_level(words);
    app.parse(std::vector(plain.rbegin(), plain.rend()));
    if (needs_reserved_output(chosen_command(app))) reserve_standard_output();
  } catch (const CLI::CallForHelp&) {
    action = print_action(help_text(chosen_command(app)));
  } catch (const CLI::CallForVersion&) {
    action = print_action(MERGEWISE_VERSION "\n");
  } catch (const CLI::ParseError& error) {
    throw InputError(usage_error(chosen_command(app), error));
  }
}

void add_format_option(CLI::App& command, std::string& format) {
  command.add_option("--format", format, "Output format")
      ->check(CLI::IsMember({"table", "json"}))
      ->capture_default_str();
  add_json_flag(command, format);
}

void add_case_format_option(CLI::App& command, std::string& format) {
  command
      .add_option("--format", format, "Output format; csv and markdown have a row for each case")
      ->check(CLI::IsMember({"table", "json", "csv", "markdown"}))
      ->capture_default_str();
  add_json_flag(command, format);
}

void add_verbose_flag(CLI::App& command, bool& verbose) {
  command.add_flag("-v,--verbose", verbose,
                   "Also print the predictions, the bounds, the table of each job and all advice");
}

void add_framework_option(CLI::App& command, std::optional<Framework>& framework) {
  command.add_option_function<std::string>(
      "--framework", [&framework](const std::string& id) { framework = parse_framework(id); },
      "Give the advice and its code for pytorch (the default), trainer, accelerate or lightning");
}

void add_json_flag(CLI::App& command, std::string& format) {
  command.add_flag_callback(
             "--json", [&format] { format = "json"; }, "Short for --format json")
      ->excludes("--format");
}

void check_outputs_are_not_inputs(const std::filesystem::path& directory,
                                  const std::vector<std::string>& names,
                                  const std::filesystem::path& config,
                                  const std::vector<WorkloadConfig>& workloads) {
  for (const std::string& name : names) {
    for (const WorkloadConfig& workload : workloads) {
      check_not_input(directory / name, "--out:",
                      {config, names_a_file(workload.model) ? workload.model : "", workload.file,
                       workload.profile});
    }
  }
}

void print_notes(const std::vector<std::string>& notes) {
  for (const std::string& note : notes) print_message("note: " + note);
}

int run_main(const Action& action) {
  set_terminal_columns(detect_terminal_columns());
  set_model_note_handler([](const std::string& note) {
    if (!local_launch()) print_notes({note});
  });
  return static_cast<int>(run_action(action));
}

int run_program(int argc, const char* const* argv) {
  return run_main([&] { return run_words(normalize_help_request({argv + 1, argv + argc})); });
}

}  // namespace mergewise
