// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/ceilings.hpp"

#include "bench/device/host/host_device.hpp"
#include "kernels/compute/gemm_compute.hpp"

#include <gtest/gtest.h>

#include <stdexcept>

namespace mergewise {
namespace {

std::unique_ptr<Compute> on_host(const std::vector<LayerWork>& layers) {
  return make_gemm_compute(layers, {});
}

TEST(Ceilings, SquareProductsHaveTheirFlops) {
  const std::vector<LayerWork> layers = square_gemms({2, 10});
  ASSERT_EQ(layers.size(), 2U);
  EXPECT_EQ(layers[0].forward_flops(), 16);
  EXPECT_EQ(layers[1].forward_flops(), 2000);
}

TEST(Ceilings, TheHostHasSome) {
  const auto device = make_host_device();
  EXPECT_GT(gemm_ceiling(*device, on_host, {16, 64}, 2), 0);
  EXPECT_GT(copy_ceiling(*device, 1 << 20, 2), 0);
}

TEST(Ceilings, NoRepetitionIsABug) {
  const auto device = make_host_device();
  EXPECT_THROW(static_cast<void>(copy_ceiling(*device, 1, 0)), std::logic_error);
}

}  // namespace
}  // namespace mergewise
