// SPDX-License-Identifier: Apache-2.0
// Declares the test suite that every communicator must pass. Each backend instantiates it in its
// own file, with its factories and numbers of ranks.
#pragma once

#include "bench/device/device.hpp"
#include "bench/device/host/host_device.hpp"
#include "bench/distributed/control/control_plane.hpp"
#include "bench/runtime/collective/communicator.hpp"

#include <gtest/gtest.h>

#include <memory>
#include <string>

namespace mergewise {

struct CommunicatorBackend {
  std::string id;
  std::unique_ptr<Device> (*make_device)(int rank);
  /// Over the first `ranks` ranks of the control plane, with a deadline.
  std::unique_ptr<Communicator> (*connect)(ControlPlane& control, int ranks, Device& device,
                                           Nanoseconds timeout_ns);
  bool rejects_sizes = true;  ///< beyond the capacity of a counted all-gather; else it tells them
};
inline std::unique_ptr<Device> make_host(int /*rank*/) { return make_host_device(); }

inline NetworkOptions all_pairs_on_loopback(Nanoseconds timeout_ns) {
  NetworkOptions network{"", "127.0.0.1", timeout_ns};
  network.all_pairs = true;
  return network;
}

struct CommunicatorCase {
  CommunicatorBackend backend;
  int ranks;
};

inline void PrintTo(const CommunicatorCase& item, std::ostream* stream) {
  *stream << item.backend.id << " with " << item.ranks << " ranks";
}

class CommunicatorContract : public testing::TestWithParam<CommunicatorCase> {};
/// What concerns the others: for two ranks and more.
class PeersContract : public testing::TestWithParam<CommunicatorCase> {};

}  // namespace mergewise
