// SPDX-License-Identifier: Apache-2.0
// These tests link the real CUDA runtime. On a machine without a driver, the program must still
// start and report why there is no GPU.
#include "bench/core/error.hpp"
#include "bench/device/cuda/cuda_device.hpp"
#include "device_contract.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace mergewise {
namespace {

using testing::HasSubstr;
using testing::ThrowsMessage;

TEST(RealGpus, AreNoneWithAReasonWhereThereIsNoDriver) {
  const GpuList list = list_gpus();
  if (!list.gpus.empty()) GTEST_SKIP() << "there is a GPU here: " << list.gpus.front().name;
  EXPECT_THAT(list.reason, HasSubstr("cudaErrorInsufficientDriver"));
  EXPECT_THAT([] { static_cast<void>(make_cuda_device()); },
              ThrowsMessage<UnsupportedError>(HasSubstr(list.reason)));
}

TEST(RealGpus, HaveTheirFacts) {
  const GpuList list = list_gpus();
  if (list.gpus.empty()) GTEST_SKIP() << list.reason;
  EXPECT_EQ(list.reason, "");
  for (const Gpu& gpu : list.gpus) {
    EXPECT_THAT(gpu.uuid, testing::MatchesRegex("GPU(-[0-9a-f]+)+"));
    EXPECT_GT(gpu.memory, 0);
    EXPECT_GT(gpu.multiprocessors, 0);
  }
}

std::unique_ptr<Device> make_gpu() {
  if (list_gpus().gpus.empty()) return nullptr;
  return make_cuda_device();
}

}  // namespace

INSTANTIATE_TEST_SUITE_P(Gpu, DeviceContract, testing::Values(&make_gpu));

}  // namespace mergewise
