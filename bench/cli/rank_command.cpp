// SPDX-License-Identifier: Apache-2.0
// `mergewise rank DIRECTORY` pools launches that were started one by one, as under a launcher.
#include "bench/cli/commands.hpp"
#include "bench/cli/options/report_option.hpp"
#include "bench/cli/run/launches.hpp"

#include <CLI/CLI.hpp>

#include <memory>

namespace mergewise {

void add_rank_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand(
      "rank", "Rank the strategies over several launches of one config, as `run --launches` does");
  const auto directory = std::make_shared<std::string>();
  const auto output = std::make_shared<LaunchesOutput>();
  command
      ->add_option("DIRECTORY", *directory,
                   "Has the runs in launch-1, launch-2 and so on, and gets launches.json and "
                   "report.html")
      ->required();
  add_baseline_option(*command, output->baseline);
  add_report_option(*command, output->report);
  add_case_format_option(*command, output->format);
  add_verbose_flag(*command, output->verbose);
  command->callback([&action, directory, output] {
    action = [directory, output] {
      rank_launches(*directory, *output);
      return ExitCode::kOk;
    };
  });
}

}  // namespace mergewise
