// SPDX-License-Identifier: Apache-2.0
// `mergewise selftest` tests this installation on this host's GPUs, or else on its CPU.
#include "bench/cli/commands.hpp"
#include "bench/core/standard_output.hpp"
#include "bench/measure/run/stop_signals.hpp"
#include "bench/measure/selftest/in_child.hpp"
#include "bench/measure/selftest/selftest.hpp"
#include "bench/result/output_checks.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

namespace mergewise {
namespace {

struct SelftestArguments {
  selftest::Settings settings;
  std::string budget = "2m";
  std::string out;
  std::string format = "table";
  std::string child;
};

ExitCode run_selftest(const SelftestArguments& arguments) {
  if (!arguments.child.empty()) {
    fmt::print("\n{}\n", selftest::run_in_child(arguments.child));
    return ExitCode::kOk;
  }
  selftest::Settings settings = arguments.settings;
  settings.budget_ns = parse_duration(arguments.budget);
  settings.out = arguments.out;
  if (!settings.out.empty()) prepare_output_directory(settings.out);
  install_stop_signals();
  settings.stop_requested = stop_requested;
  settings.announce = [](const std::string& step) { fmt::print(stderr, "testing {} ...\n", step); };
  const selftest::Report report = selftest::run_steps(settings);
  fmt::print(standard_output(), "{}",
             arguments.format == "json" ? report.json_text() : "\n" + report.text());
  return report.count(selftest::Verdict::kFailed) > 0 ? ExitCode::kRunFailed : ExitCode::kOk;
}

}  // namespace

void add_selftest_command(CLI::App& app, Action& action) {
  auto* command =
      app.add_subcommand("selftest",
                         "Test this installation on this host's GPUs, or else on its CPU, and "
                         "print a block to paste into an issue. Exits with 3 if a step fails");
  const auto arguments = std::make_shared<SelftestArguments>();
  command->add_option("--only", arguments->settings.only, "Run only these steps")
      ->delimiter(',')
      ->check(CLI::IsMember(selftest::step_names()));
  command->add_option("--budget", arguments->budget, "Time limit of all steps together")
      ->capture_default_str();
  command->add_option("--python", arguments->settings.python,
                      "Python that has PyTorch (default: that of this installation, or python3)");
  command->add_option("-o,--out,--output", arguments->out,
                      "Keep the steps' logs and results in this directory; they name the host");
  command->add_option("--child", arguments->child)->group("");
  add_format_option(*command, arguments->format);
  command->callback(
      [&action, arguments] { action = [arguments] { return run_selftest(*arguments); }; });
}

}  // namespace mergewise
