// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/bus_rates.hpp"

#include "bench/core/alignment.hpp"
#include "bench/core/error.hpp"
#include "bench/measure/cluster_check/group_control_plane.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

// A collective has ended when its last rank has it. A network that is far too slow shows that in
// fewer timings.
double best_rate(ControlPlane& group, Device& device, Communicator& communicator,
                 const BusTest& test) {
  constexpr int kTimings = 3;
  constexpr Nanoseconds kEnough = 6e9;
  constexpr DType kType = DType::kFloat32;
  const std::size_t count = padded_to(
      static_cast<std::size_t>(test.bytes / size_of(kType)),
      static_cast<std::size_t>(communicator.size()) * communicator.aligned_elements(kType));
  const Bytes bytes = static_cast<Bytes>(count) * size_of(kType);
  const auto buffer = communicator.allocate(device, bytes);
  const auto stream = device.create_stream(StreamRole::kCommunication);
  double best = 0;
  Nanoseconds spent = 0;
  for (int timing = 0; timing < kTimings && spent < kEnough; ++timing) {
    // The ranks leave a small collective together.
    communicator.all_reduce(buffer->data(), 1, kType, *stream);
    stream->synchronize();
    communicator.reserve(static_cast<std::size_t>(test.repetitions));
    const Stamp begin = now();
    for (int i = 0; i < test.repetitions; ++i)
      enqueue(test.collective, communicator, buffer->data(), count, kType, *stream);
    stream->synchronize();
    const std::vector mine{static_cast<Nanoseconds>(std::max<Stamp>(now() - begin, 1))};
    const Nanoseconds took =
        from_bytes<double>(group.combine(to_bytes(mine), elementwise_max)).at(0);
    best = std::max(
        best, bus_gb_per_s(test.collective, communicator.size(), bytes, took / test.repetitions));
    spent += took;
  }
  return best;
}

}  // namespace

double bus_gb_per_s(Collective collective, int ranks, Bytes bytes, Nanoseconds time_ns) {
  const auto contributions = static_cast<double>(buffer_factor(collective, ranks));
  return bus_factor(collective, ranks) * static_cast<double>(bytes) / contributions / time_ns;
}

std::vector<double> run_bus_tests(ControlPlane& control, Backend& backend,
                                  const NetworkOptions& network, const HostList& hosts,
                                  const std::vector<BusTest>& tests) {
  const std::string scope = control.numbered("buses");
  const std::vector<std::vector<int>> ranks_of = hosts.ranks_by_host();
  // The connection is closed only when the peers are done too, and before its control plane.
  std::unique_ptr<ControlPlane> own;
  Connection connection;
  std::vector<double> rates(tests.size());
  control.set_phase("measuring the bus bandwidth");
  for (std::size_t i = 0; i < tests.size(); ++i) {
    std::vector<int> ranks;
    std::vector<std::string> names;
    for (const std::size_t host : tests[i].hosts) {
      ranks.append_range(ranks_of[host]);
      names.push_back(hosts.names[host]);
    }
    if (!std::ranges::contains(ranks, control.rank())) continue;
    // A group's own plane takes time with the square of its ranks.
    if (std::ssize(ranks) < control.size())
      own = make_group_control_plane(control, ranks, fmt::format("{}/{}", scope, i));
    ControlPlane& group = own ? *own : control;
    try {
      connection = backend.connect(group, group.size(), network, std::nullopt);
      rates[i] = best_rate(group, backend.device(), *connection.communicator(), tests[i]);
    } catch (const BackendError& error) {
      throw BackendError(fmt::format("the {} on {} failed: {}", name_of(tests[i].collective),
                                     join_names(names), error.what()));
    }
  }
  return from_bytes<double>(control.combine(to_bytes(rates), elementwise_max));
}

}  // namespace mergewise
