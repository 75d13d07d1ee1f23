// SPDX-License-Identifier: Apache-2.0
// Records which algorithm and protocol NCCL chose for each collective. NCCL reports that only to
// profiler plug-ins, so this code acts as one.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace mergewise {

/// One choice, with NCCL's names such as "AllReduce", "ncclFloat32", "RING" and "SIMPLE". NCCL
/// counts all-gathers and broadcasts in bytes. It does not report collectives on symmetric memory
/// or on copy engines.
struct NcclChoice {
  int ranks = 0;
  std::string collective;
  std::size_t count = 0;  ///< elements, as the call has them
  std::string type;
  std::string algorithm;
  std::string protocol;
  int channels = 0;
};

inline constexpr const char* kNcclProfilerVariable = "NCCL_PROFILER_PLUGIN";
/// Registers the plug-in by setting kNcclProfilerVariable. Call it before the first communicator is
/// created, while no other thread reads the environment. Returns false if the variable already
/// names a plug-in, which then stays in use.
bool record_nccl_choices();
/// Returns the distinct choices of this process so far. The list is empty before NCCL 2.28.
[[nodiscard]] std::vector<NcclChoice> nccl_choices();

}  // namespace mergewise
