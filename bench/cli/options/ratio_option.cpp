// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/ratio_option.hpp"

#include "bench/cli/own_command.hpp"
#include "bench/config/config_readers.hpp"
#include "bench/core/error.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

std::string try_with(const std::string& flag, const std::string& value) {
  return "try `" + own_command_with(flag, value) + "`";
}

void use_ratios(std::vector<WorkloadConfig>& workloads, const std::vector<double>& ratios) {
  if (ratios.empty()) return;
  if (std::set(ratios.begin(), ratios.end()).size() < ratios.size())
    throw InputError("--comm-ratio: a ratio is given twice, expected once");
  std::vector<WorkloadConfig> models;
  for (const WorkloadConfig& job : std::exchange(workloads, {})) {
    WorkloadConfig model = job;
    model.batch = 0;
    model.comm_ratio.reset();
    if (std::ranges::contains(models, model)) continue;
    models.push_back(model);
    for (const double ratio : ratios) workloads.emplace_back(job).comm_ratio = ratio;
  }
}

}  // namespace

void add_ratio_option(CLI::App& command, std::vector<double>& ratios) {
  command
      .add_option("--comm-ratio", ratios,
                  "Ratios of one all-reduce to the backward pass; each model gets one job for each "
                  "(docs/methodology.md)")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(CLI::Range(1e-3, 1e3));
}

void use_ratios_in_config(std::vector<WorkloadConfig>& workloads, const std::vector<double>& ratios,
                          const Node& root) {
  const Node entries = root.at("workloads");
  for (std::size_t i = 0; i < workloads.size() && !ratios.empty(); ++i) {
    const Node& entry = entries.as_list()[detail::entry_of_workload(entries, i)];
    if (!entry.is_map() || !entry.find("batch")) detail::use_batch_of_ratio(workloads[i]);
  }
  use_ratios(workloads, ratios);
}

std::vector<WorkloadConfig> with_ratios(const std::vector<WorkloadConfig>& models,
                                        const std::vector<double>& ratios, bool has_batch) {
  std::vector<WorkloadConfig> all;
  for (const WorkloadConfig& model : models) {
    std::vector<WorkloadConfig> jobs{model};
    if (!has_batch && !ratios.empty()) detail::use_batch_of_ratio(jobs.front());
    if (has_batch) jobs.front().batch_rule = BatchRule::kFixed;
    use_ratios(jobs, ratios);
    all.append_range(jobs);
  }
  return all;
}

std::string remedy_for_skipped(DeviceKind device, const std::vector<CaseRecord>& cases) {
  const bool on_gpus = device == DeviceKind::kCuda;
  std::set<double> reachable;
  for (const CaseRecord& record : cases) {
    if (record.job.ratio_fit && record.job.ratio_fit->reachable >= 1e-3)
      reachable.insert(std::min(record.job.ratio_fit->reachable, 1e3));
  }
  const char* const device_flag = on_gpus ? " --device cuda" : "";
  if (!reachable.empty()) {
    const std::string lower = try_with("--comm-ratio", fmt::format("{:g}", *reachable.begin()));
    return on_gpus ? lower + ", or `mergewise run papers_real --device cuda`, which slows the link"
                   : lower;
  }
  if (std::ranges::all_of(cases, [](const CaseRecord& record) { return record.job.ranks == 1; }))
    return on_gpus ? "start more ranks, or let one GPU emulate its peers with `mergewise run "
                     "papers_real --device cuda`"
                   : try_with("--ranks", "2");
  return fmt::format(
      "leave `comm_ratio` out of the config, or measure a model as it is with `mergewise run "
      "--model resnet50 --batch 32{}`",
      device_flag);
}

}  // namespace mergewise
