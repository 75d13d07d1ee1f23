// SPDX-License-Identifier: Apache-2.0
// Tells jobs apart, in a config, in a result and between its launches. A job is one model on one
// set of ranks, and cases are compared only within a job.
#pragma once

#include "bench/plan/comm_ratio.hpp"

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

namespace mergewise {

struct JobKey {
  std::string model{};
  std::int64_t batch = 0;  ///< 0 if it is fitted to a ratio, since launches may fit different ones
  std::optional<double> requested_ratio{};
  std::string counted_compressor{};
  int ranks = 1;
  std::string accelerator{};  ///< Only a simulated job has it.
  /// A simulated job has these, and so does a measured one on a named network.
  std::string cluster{};
  double gbps = 0;
  std::optional<double> latency_us{};

  friend auto operator<=>(const JobKey&, const JobKey&) = default;
};

/// A job with the label of one compressor.
using SetKey = std::pair<JobKey, std::string>;

/// Returns the key of a job on real ranks.
[[nodiscard]] inline JobKey job_key(std::string model, std::int64_t batch,
                                    const std::optional<RatioFit>& ratio, int ranks) {
  return {.model = std::move(model),
          .batch = ratio && ratio->by_batch ? 0 : batch,
          .requested_ratio = requested_ratio(ratio),
          .counted_compressor = counted_compressor(ratio),
          .ranks = ranks};
}

/// Returns what the jobs of one entry in a config's `workloads` have in common.
[[nodiscard]] inline JobKey of_workload_entry(const JobKey& job) {
  return {.model = job.model, .batch = job.batch, .requested_ratio = job.requested_ratio};
}

}  // namespace mergewise
