// SPDX-License-Identifier: Apache-2.0
// Runs the contract and the C interface on a GPU, where there is one.
#include "bench/device/cuda/cuda_device.hpp"
#include "tests/contract/blocks/device_kernels.hpp"

#include <gtest/gtest.h>

namespace mergewise::test {

std::vector<std::string> tested_ways() { return {"gpu"}; }

Kernels tested_kernels(const std::string& /*way*/, std::string& reason) {
  const GpuList list = list_gpus();
  reason = list.reason;
  return list.gpus.empty() ? Kernels() : gpu_kernels(make_cuda_device());
}

namespace {

TEST(GpuBlocksCapi, GivesTheHostsBits) {
  const GpuList list = list_gpus();
  if (list.gpus.empty()) GTEST_SKIP() << list.reason;
  expect_capi_like_baseline(
      capi_kernels(make_cuda_device(), [](Stream& stream) -> void* { return as_cuda(stream); }));
}

// A grid has 65536 teams at most. An emulated GPU affords more blocks only if they are short.
TEST(GpuBlocks, GiveTheHostsBitsForMoreBlocksThanAGridHasTeams) {
  const GpuList list = list_gpus();
  if (list.gpus.empty()) GTEST_SKIP() << list.reason;
  Job job{4, {{1'250'001, 301, 18'000'000, 7}, {3, 2, 1, 0}}, 2};
  if (list.gpus.front().emulated()) {
    job = {4, {std::vector<std::uint64_t>(65'541, 1), std::vector<std::uint32_t>(65'541)}};
    std::iota(job.tensors.ids.begin(), job.tensors.ids.end(), 0U);
  }
  expect_like_baseline(gpu_kernels(make_cuda_device()), job, gradients_for(job));
}

}  // namespace
}  // namespace mergewise::test
