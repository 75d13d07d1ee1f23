// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/cuda_link/single_gpu_emulated_link.hpp"

#include "tests/contract/communicator/communicator_contract.hpp"
#include "tests/contract/communicator/owned_link.hpp"

namespace mergewise {
namespace {

CommunicatorBackend single_gpu_link() {
  return {"solo",
          [](int rank) -> std::unique_ptr<Device> { return make_cuda_device({.rank = rank}); },
          [](ControlPlane& control, int ranks, Device& device,
             Nanoseconds /*timeout_ns*/) -> std::unique_ptr<Communicator> {
            if (control.rank() >= ranks) return nullptr;
            return std::make_unique<OwnedLink>(
                make_single_gpu_link(as_cuda(device), {.name = "a ring", .ranks = 4}, 1));
          },
          false};
}

INSTANTIATE_TEST_SUITE_P(SingleGpuLink, CommunicatorContract,
                         testing::Values(CommunicatorCase{single_gpu_link(), 1}));

}  // namespace
}  // namespace mergewise
