// SPDX-License-Identifier: Apache-2.0
// Says how many CPUs a rank needs, and which ranks have too few. `check` and `run` share this rule.
#pragma once

#include <string>
#include <vector>

namespace mergewise {

/// Communication occupies one CPU, which is that of NCCL's proxy thread on GPUs. A GPU needs
/// another for the thread that launches its work and spins while it waits. Simulated compute on
/// CPUs has no `compute_threads`.
[[nodiscard]] constexpr int cpus_per_rank(bool gpu, int compute_threads = 0) {
  return 1 + (gpu ? 1 : compute_threads);
}

struct RankCpus {
  std::string machine;       ///< Containers on one machine share its CPUs.
  std::string host;          ///< The ranks of one container share its quota.
  std::vector<int> allowed;  ///< ascending; empty if the kernel did not say
  int usable = 0;            ///< fewer than `allowed` under a quota
};

struct CpuShortage {
  std::vector<int> ranks;
  std::vector<int> allowed;  ///< the CPUs to which they are confined
  int usable = 0;
};

/// Returns the sets of ranks that have fewer than `each` CPUs per rank, by their lowest ranks.
[[nodiscard]] std::vector<CpuShortage> cpu_shortages(const std::vector<RankCpus>& ranks, int each);

}  // namespace mergewise
