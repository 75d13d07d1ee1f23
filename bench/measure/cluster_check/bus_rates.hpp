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
  std::vector<std::size_t> hosts{};                ///< indices into a HostList
  Collective collective = Collective::kAllReduce;  ///< an all-reduce or an all-gather
  /// The whole buffer grows from a small message up to this size. It stops earlier if its transfer
  /// would take longer than `longest_ns`, so a test takes about the same time on any network.
  Bytes bytes = 0;
  Nanoseconds longest_ns = 0;
  Nanoseconds timing_ns = 0;  ///< A timing repeats the collective for about this long.
};

struct BusRate {
  Bytes bytes = 0;  ///< of the whole buffer that was timed
  double gb_per_s = 0;
};

/// Returns the bus bandwidth in GB/s of a collective on a whole buffer of `bytes`.
[[nodiscard]] double bus_gb_per_s(Collective collective, int ranks, Bytes bytes,
                                  Nanoseconds time_ns);

/// Runs tests that have no host in common at the same time, each on its own connection. Returns the
/// best of three timings of each. All ranks must call this with the same tests, and they
/// get the same result. Throws BackendError, naming the hosts, if a test fails.
[[nodiscard]] std::vector<BusRate> run_bus_tests(ControlPlane& control, Backend& backend,
                                                 const NetworkOptions& network,
                                                 const HostList& hosts,
                                                 const std::vector<BusTest>& tests);

}  // namespace mergewise
