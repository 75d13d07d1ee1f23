// SPDX-License-Identifier: Apache-2.0
// Runs the device contract on the mock CUDA runtime. The mock always has a GPU, so the suite fails
// if none is found.
#include "bench/device/cuda/cuda_device.hpp"

#include "device_contract.hpp"

namespace mergewise {
namespace {

std::unique_ptr<Device> make_mocked_gpu() { return make_cuda_device(); }

}  // namespace

INSTANTIATE_TEST_SUITE_P(Cuda, DeviceContract, testing::Values(&make_mocked_gpu));

}  // namespace mergewise
