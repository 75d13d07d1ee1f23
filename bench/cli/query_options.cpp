// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/query_options.hpp"

#include "bench/cli/model_options.hpp"
#include "bench/core/error.hpp"

#include <CLI/CLI.hpp>

namespace mergewise {

void add_query_options(CLI::App& command, SimulationQuery& query, const std::string& heading) {
  const std::string usual = command.option_defaults()->get_group();
  command.option_defaults()->group(heading);
  command.add_option("--model", query.models, "One of `mergewise list models`, or a model file")
      ->delimiter(',');
  command
      .add_option("--cluster", query.clusters,
                  "One of `mergewise list clusters`, or a cluster file")
      ->delimiter(',');
  command.add_option("--ranks", query.ranks, "Number of GPUs")
      ->delimiter(',')
      ->check(CLI::Range(1, 1 << 16));
  command.add_option("--batch", query.batch, "Batch size per rank (default: 1)")
      ->check(CLI::Range(std::int64_t{1}, std::int64_t{1} << 20));
  command.add_option("--accelerator", query.accelerator,
                     "GPU whose layer times are modeled, see `mergewise list accelerators` "
                     "(default: the cluster's, else v100)");
  add_grad_dtype_option(command, query.grad_dtype);
  command.option_defaults()->group(usual);
}

void check_file_or_query(const std::string& name, const std::string& file,
                         const SimulationQuery& query) {
  if (file.empty() != query.empty()) return;
  throw InputError(file.empty() ? name + " is required, or else --model, --cluster and --ranks"
                                : "expected either " + name +
                                      " or the flags --model, --cluster, --ranks, --batch, "
                                      "--accelerator and --grad-dtype: leave one out");
}

}  // namespace mergewise
