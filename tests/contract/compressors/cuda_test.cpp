// SPDX-License-Identifier: Apache-2.0
// Checks that nvcc's build of the CUDA compressors is complete, and starts without a driver.
#include "bench/core/error.hpp"
#include "kernels/compress/cuda_compressor.hpp"
#include "tests/contract/compressors/ranks.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

namespace mergewise::test {

std::unique_ptr<Compressor> make_tested(const CompressorSpec& spec) {
  return make_cuda_compressor(spec, nullptr);
}

namespace {

TEST(CudaCompressors, AreMadeOfAllKinds) {
  for (const std::string& id : compressor_ids()) {
    if (id == "none" || compressor_spec(id).bits != 0) {
      EXPECT_THROW((void)make(id), InputError);
    } else {
      EXPECT_EQ(make(id)->spec().id, id);
    }
  }
}

TEST(CudaCompressors, SayThatThereIsNoDevice) {
  ASSERT_EQ(setenv("CUDA_VISIBLE_DEVICES", "", 1), 0);  // before CUDA first looks
  const auto compressor = make("topk");
  const BucketLayout bucket(0, {8});
  Floats memory = no_memory(*compressor, bucket);
  EXPECT_THAT([&] { (void)message_of(*compressor, bucket, {0, 0, 1}, Floats(8), memory); },
              testing::ThrowsMessage<BackendError>(testing::HasSubstr("check the device")));
}

}  // namespace
}  // namespace mergewise::test
