// SPDX-License-Identifier: Apache-2.0
// Runs the contract with the CUDA kernels as the host compiler compiled them
// (tests/emulation/simt).
#include "bench/device/cuda/cuda_device.hpp"
#include "tests/contract/blocks/device_kernels.hpp"
#include "tests/emulation/simt/executor.hpp"

namespace mergewise::test {

std::vector<std::string> tested_ways() { return {"simt"}; }

Kernels tested_kernels(const std::string& /*way*/, std::string& /*reason*/) {
  const Kernels kernels = gpu_kernels(make_cuda_device());
  return [kernels](const Job& job, const AnyCall& call, const Message& input, Message& output) {
    const simt::OrderGuard order(simt::ThreadOrder::kRandom);
    kernels(job, call, input, output);
  };
}

}  // namespace mergewise::test
