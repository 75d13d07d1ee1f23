// SPDX-License-Identifier: Apache-2.0
// Measures the bus bandwidth of a collective among all ranks of some hosts, as nccl-tests defines
// it.
#pragma once

#include "bench/cost/wire.hpp"
#include "bench/measure/cluster_check/host_list.hpp"
#include "bench/runtime/backend/backend.hpp"

#include <vector>

namespace mergewise {

struct BusTest {
  std::vector<std::size_t> hosts;                  ///< indices into a HostList
  Collective collective = Collective::kAllReduce;  ///< an all-reduce or an all-gather
  Bytes bytes = 0;                                 ///< of the whole buffer
  int repetitions = 1;                             ///< in one timing
};

/// Returns the bus bandwidth in GB/s of a collective on a whole buffer of `bytes`.
[[nodiscard]] double bus_gb_per_s(Collective collective, int ranks, Bytes bytes,
                                  Nanoseconds time_ns);

/// Runs tests that have no host in common at the same time, each on its own connection. Returns the
/// best of three timings of each, in GB/s. All ranks must call this with the same tests, and they
/// get the same result. Throws BackendError, naming the hosts, if a test fails.
[[nodiscard]] std::vector<double> run_bus_tests(ControlPlane& control, Backend& backend,
                                                const NetworkOptions& network,
                                                const HostList& hosts,
                                                const std::vector<BusTest>& tests);

}  // namespace mergewise
