// SPDX-License-Identifier: Apache-2.0
// Defines the option `--comm-ratio`, and the command that a user is offered if no ratio of a config
// is within reach.
#pragma once

#include "bench/config/run_config.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/result/result.hpp"

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace mergewise {

void add_ratio_option(CLI::App& command, std::vector<double>& ratios);

/// These give each model one job for each ratio, which has batch 32 unless one was named. Without
/// ratios, nothing changes. They throw InputError for a repeated ratio.
/// `workloads` are those of the config `root`, whose jobs of one model count as one.
void use_ratios_in_config(std::vector<WorkloadConfig>& workloads, const std::vector<double>& ratios,
                          const Node& root);
[[nodiscard]] std::vector<WorkloadConfig> with_ratios(const std::vector<WorkloadConfig>& models,
                                                      const std::vector<double>& ratios,
                                                      bool has_batch);

/// Returns a clause that says how to get a job in place of these skipped ones. It has this
/// process's command line with another ratio, or with a second rank.
[[nodiscard]] std::string remedy_for_skipped(DeviceKind device,
                                             const std::vector<CaseRecord>& cases);

}  // namespace mergewise
