// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/emulated_link.hpp"

#include "bench/runtime/collective/gloo/gloo_communicator.hpp"
#include "tests/contract/communicator/communicator_contract.hpp"
#include "tests/contract/communicator/owned_link.hpp"
#include "tests/unit/runtime/collective/ring_network.hpp"

#include <utility>

namespace mergewise {
namespace {

std::unique_ptr<Communicator> connect(ControlPlane& control, int ranks, Device& /*device*/,
                                      Nanoseconds timeout_ns) {
  auto inner = make_gloo_communicator(control, ranks, all_pairs_on_loopback(timeout_ns));
  if (inner == nullptr) return nullptr;
  auto held = make_emulated_link(*inner, host_hold(), ring_network(8, 100, 100));
  return std::make_unique<OwnedLink>(std::move(held), std::move(inner));
}

CommunicatorBackend link_over_gloo() { return {"gloo", &make_host, &connect}; }

INSTANTIATE_TEST_SUITE_P(EmulatedLink, CommunicatorContract,
                         testing::Values(CommunicatorCase{link_over_gloo(), 1},
                                         CommunicatorCase{link_over_gloo(), 3},
                                         CommunicatorCase{link_over_gloo(), 4}));

INSTANTIATE_TEST_SUITE_P(EmulatedLink, PeersContract,
                         testing::Values(CommunicatorCase{link_over_gloo(), 3},
                                         CommunicatorCase{link_over_gloo(), 4}));

}  // namespace
}  // namespace mergewise
