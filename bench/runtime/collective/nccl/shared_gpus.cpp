// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/nccl/shared_gpus.hpp"

#include "bench/core/error.hpp"
#include "bench/distributed/control/rank.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <string_view>
#include <vector>

namespace mergewise {
namespace {

bool may_share_gpus() {
  const char* const enabled = std::getenv("NCCL_MULTI_RANK_GPU_ENABLE");
  return enabled != nullptr && std::string_view(enabled) == "1";
}

}  // namespace

bool prepare_shared_gpus(std::span<const std::string> uuids, int rank) {
  std::map<std::string, std::vector<int>> ranks_of;
  for (int each = 0; const std::string& uuid : uuids) ranks_of[uuid].push_back(each++);
  const auto shared =
      std::ranges::find_if(ranks_of, [](const auto& gpu) { return gpu.second.size() > 1; });
  if (shared == ranks_of.end()) return false;
  if (!may_share_gpus()) {
    throw UnsupportedError(
        fmt::format("ranks {} use the same GPU {}, where their NCCL kernels would wait for one "
                    "another and need not run at the same time: start no more ranks on a machine "
                    "than it has GPUs, or one rank with an emulated 'link'{}",
                    fmt::join(shared->second, ", "), shared->first, slurm_binding_advice()));
  }
  // NCCL refuses a shared GPU only within one host, and NCCL_HOSTID replaces a host's identity. It
  // reads that once, for a rank's first communicator. So the first rank on each GPU keeps its true
  // host, and a smaller job of the same run, in which nobody shares, keeps its fast transport.
  const bool is_first_on_gpu = ranks_of.at(uuids[static_cast<std::size_t>(rank)]).front() == rank;
  if (!is_first_on_gpu) setenv("NCCL_HOSTID", fmt::format("mergewise-rank-{}", rank).c_str(), 1);
  // Where NVLink joins hosts, NCCL would merge them into one again.
  setenv("NCCL_MNNVL_ENABLE", "0", 1);
  return true;
}

}  // namespace mergewise
