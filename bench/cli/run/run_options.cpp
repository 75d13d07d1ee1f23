// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/run_options.hpp"

#include "bench/cli/options/compressor_option.hpp"
#include "bench/cli/options/device_option.hpp"
#include "bench/cli/options/link_option.hpp"
#include "bench/cli/options/network_options.hpp"
#include "bench/cli/options/ratio_option.hpp"
#include "bench/cli/options/strategy_flags.hpp"

#include <CLI/CLI.hpp>

namespace mergewise {
namespace {

// These options choose the compressors and the strategies of each job.
void add_case_options(CLI::App& command, RunArguments& arguments) {
  add_compressor_option(command, arguments.compressors,
                        "Compressor to use instead of the config's (may be repeated)");
  command
      .add_option(
          "--strategy", arguments.strategies,
          "Strategies to measure, with any options that the config gives them, or to add to a "
          "result.json")
      ->delimiter(',');
  add_bucket_caps_option(command, arguments.caps,
                         "Measure DDP with each of these caps in MiB, as in 1,5,25, and with its "
                         "default; other strategies only if --strategy names them");
  command
      .add_option("--option", arguments.options,
                  "Option of each strategy that has it, as name=value; a list of numbers gives one "
                  "case for each; may be repeated")
      ->allow_extra_args(false);
  add_strategy_command_options(command, arguments.own);
}

}  // namespace

void add_benchmark_options(CLI::App& command, RunArguments& arguments) {
  add_case_options(command, arguments);
  add_ratio_option(command, arguments.ratios);
  add_link_option(command, arguments.link, ". `real` drops the config's link or networks");
  add_network_options(command, arguments.networks);
  add_device_option(command, arguments.device,
                    "Device to use instead of the config's; cuda (or gpu) moves a config for CPUs "
                    "to all GPUs, without its emulated link");
  command.add_option("--nvtx", arguments.nvtx,
                     "NVTX ranges for profilers: off, groups (buckets) or layers. Without a level, "
                     "and under Nsight Systems, it is groups (docs/nsight.md)");
  add_model_options(command, arguments.model, &arguments.lists);
  add_accumulation_option(command, arguments.model);
}

}  // namespace mergewise
