// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/bus_rates.hpp"

#include "bench/core/alignment.hpp"
#include "bench/core/error.hpp"
#include "bench/measure/cluster_check/group_control_plane.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <ranges>

namespace mergewise {
namespace {

constexpr DType kType = DType::kFloat32;
constexpr Bytes kSmallMessage = 4096;

// Times one collective among the ranks of a group, which all get the same times.
class BusTimer {
 public:
  BusTimer(ControlPlane& group, Device& device, Communicator& communicator, Collective collective)
      : group_(group),
        device_(device),
        communicator_(communicator),
        collective_(collective),
        stream_(device.create_stream(StreamRole::kCommunication)) {}

  void resize(Bytes bytes) {
    count_ = padded_to(
        static_cast<std::size_t>(bytes / size_of(kType)),
        static_cast<std::size_t>(communicator_.size()) * communicator_.aligned_elements(kType));
    buffer_.reset();
    buffer_ = communicator_.allocate(device_, this->bytes());
  }
  [[nodiscard]] Bytes bytes() const { return static_cast<Bytes>(count_) * size_of(kType); }

  // Returns the mean of the repetitions. A collective has ended when its last rank has it.
  Nanoseconds time(int repetitions) {
    // The ranks leave a small collective together.
    communicator_.all_reduce(buffer_->data(), 1, kType, *stream_);
    stream_->synchronize();
    communicator_.reserve(static_cast<std::size_t>(repetitions));
    const Stamp begin = now();
    for (int i = 0; i < repetitions; ++i)
      enqueue(collective_, communicator_, buffer_->data(), count_, kType, *stream_);
    stream_->synchronize();
    const std::vector mine{static_cast<Nanoseconds>(std::max<Stamp>(now() - begin, 1))};
    return from_bytes<double>(group_.combine(to_bytes(mine), elementwise_max)).at(0) / repetitions;
  }

 private:
  ControlPlane& group_;
  Device& device_;
  Communicator& communicator_;
  Collective collective_;
  std::size_t count_ = 0;
  std::unique_ptr<Buffer> buffer_;
  std::unique_ptr<Stream> stream_;  // It is destroyed before the buffer that it uses.
};

// Gives the timer its final size, and returns the time of one such collective. On its way it uses
// up the burst that a rate limit lets pass.
Nanoseconds grow_buffer(BusTimer& timer, const BusTest& test) {
  Bytes size = std::min(kSmallMessage, test.bytes);
  timer.resize(size);
  (void)timer.time(1);  // NCCL connects when it is first used.
  Nanoseconds latency = timer.time(1);
  Nanoseconds time = latency;
  while (size < test.bytes) {
    const Bytes next = std::min(4 * size, test.bytes);
    const auto is_next_too_long = [&] {
      return (time - latency) * static_cast<double>(next) >
             test.longest_ns * static_cast<double>(size);
    };
    // One pause, or a channel that connects late, must not end the growth.
    if (is_next_too_long()) time = std::min(time, timer.time(1));
    if (is_next_too_long()) break;
    timer.resize(size = next);
    time = timer.time(1);
    latency = std::min(latency, time);
  }
  return time;
}

BusRate best_rate(BusTimer& timer, const BusTest& test, int ranks) {
  constexpr int kTimings = 3;
  constexpr double kMostRepetitions = 50;
  const double repetitions =
      std::clamp(std::round(test.timing_ns / grow_buffer(timer, test)), 1.0, kMostRepetitions);
  Nanoseconds best = timer.time(static_cast<int>(repetitions));
  const bool is_overlong = best * repetitions > kTimings * test.longest_ns;
  for (int timing = 1; timing < kTimings && !is_overlong; ++timing)
    best = std::min(best, timer.time(static_cast<int>(repetitions)));
  return {.bytes = timer.bytes(),
          .gb_per_s = bus_gb_per_s(test.collective, ranks, timer.bytes(), best)};
}

}  // namespace

double bus_gb_per_s(Collective collective, int ranks, Bytes bytes, Nanoseconds time_ns) {
  const auto contributions = static_cast<double>(buffer_factor(collective, ranks));
  return bus_factor(collective, ranks) * static_cast<double>(bytes) / contributions / time_ns;
}

std::vector<BusRate> run_bus_tests(ControlPlane& control, Backend& backend,
                                   const NetworkOptions& network, const HostList& hosts,
                                   const std::vector<BusTest>& tests) {
  const std::string scope = control.numbered("buses");
  const std::vector<std::vector<int>> ranks_of = hosts.ranks_by_host();
  // The connection is closed only when the peers are done too, and before its control plane.
  std::unique_ptr<ControlPlane> own;
  Connection connection;
  std::vector<double> mine(2 * tests.size());  // the bytes and the rate of each test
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
      BusTimer timer(group, backend.device(), *connection.communicator(), tests[i].collective);
      const BusRate rate = best_rate(timer, tests[i], group.size());
      mine[2 * i] = static_cast<double>(rate.bytes);
      mine[(2 * i) + 1] = rate.gb_per_s;
    } catch (const BackendError& error) {
      throw BackendError(fmt::format("the {} on {} failed: {}", name_of(tests[i].collective),
                                     join_names(names), error.what()));
    }
  }
  const auto all = from_bytes<double>(control.combine(to_bytes(mine), elementwise_max));
  std::vector<BusRate> rates;
  for (const auto of_test : all | std::views::chunk(2))
    rates.push_back({.bytes = static_cast<Bytes>(of_test[0]), .gb_per_s = of_test[1]});
  return rates;
}

}  // namespace mergewise
