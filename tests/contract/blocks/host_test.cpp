// SPDX-License-Identifier: Apache-2.0
// Runs the contract with every instruction set, and checks the CPU's streams and C interface.
#include "bench/core/error.hpp"
#include "bench/device/host/host_device.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "kernels/primitives/host/host_tools.hpp"
#include "tests/contract/blocks/device_kernels.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace mergewise::test {

std::vector<std::string> tested_ways() { return {"baseline", "avx2", "avx512"}; }

Kernels tested_kernels(const std::string& way, std::string& reason) {
  for (const Isa isa : available_isas()) {
    if (way == isa_name(isa)) return host_kernels(isa);
  }
  reason = "this CPU has no " + way;
  return {};
}

namespace {

using testing::HasSubstr;

Kernels host_capi() {
  return capi_kernels(make_host_device(), [](Stream&) -> void* { return nullptr; });
}

TEST(HostBlockStreams, GiveTheSameBits) {
  const Kernels kernels = stream_kernels(make_host_device(), make_host_block_compressor);
  for (const Job& job :
       {Job{8, {{300, 7}, {1, 0}}, 2, 2}, Job{4, {{300}, {4}}, 3, 1, DType::kFloat16}}) {
    expect_like_baseline(kernels, job, gradients_for(job));
  }
}

// A tensor that is this large is written with non-temporal stores, here at every alignment.
TEST(HostBlockStores, WriteALargeBucketLikeASmallOne) {
  const Job small{4, {{1, 259, 260, 260}, {0, 1, 2, 3}}};
  Job large = small;
  large.tensors.sizes.push_back(kStreamedElements);
  large.tensors.ids.push_back(4);
  std::vector<Floats> gradient = gradients_for(small);
  const Floats expected = all_reduce(host_kernels(), small, gradient).result;
  gradient[0].resize(large.tensors.elements(), 49);
  const Message sent = sent_by(host_kernels(), large, 0, gradient);
  const Message reduced =
      output_of(host_kernels(), large, ReduceBlocks{.step = large.step}, sent, sent.size());
  for (const Isa isa : available_isas()) {
    const Floats result = decoded(host_kernels(isa), large, reduced);
    EXPECT_TRUE(std::equal(expected.begin(), expected.end(), result.begin())) << isa_name(isa);
    EXPECT_TRUE(std::ranges::equal(std::span(result).last(kStreamedElements),
                                   std::span(gradient[0]).last(kStreamedElements)));
  }
}

TEST(HostBlocksCapi, GivesTheSameBits) { expect_capi_like_baseline(host_capi()); }

TEST(HostBlocksCapi, RejectsACallThatDoesNotFit) {
  const Job job{8, {{512}, {0}}, 2};
  const auto error_of = [&](const AnyCall& call) -> std::string {
    try {
      (void)output_of(host_capi(), job, call, Message(8192), 2048);
    } catch (const std::runtime_error& error) {
      return error.what();
    }
    return "";
  };
  EXPECT_THAT(error_of(EncodeBlocks{.first_share = 1, .share_count = 2}), HasSubstr("[1, 3)"));
  EXPECT_THAT(error_of(EncodeBlocks{.first_share = 0xFFFFFFFF, .share_count = 2}),
              HasSubstr("has 2"));
  EXPECT_THAT(error_of(EncodeBlocks{.share_count = 1, .inputs = 2, .stride = 255}),
              HasSubstr("at least 256"));
  EXPECT_THAT(error_of(EncodeBlocks{.share_count = 1, .scale = 0}), HasSubstr("factor 0"));
  EXPECT_THAT(error_of(ReduceBlocks{.share = 2}), HasSubstr("[2, 3)"));
  EXPECT_THAT(error_of(ReduceBlocks{.inputs = 0}), HasSubstr("0 inputs"));
  Message memory(4096);
  EXPECT_THAT([&] { HostBlocks{}.decode(job.layout(), {&memory[8], &memory[1024]}); },
              testing::ThrowsMessage<InputError>(HasSubstr("aligned to 16")));
  MwBlocks* blocks = nullptr;
  EXPECT_EQ(mw_blocks_open(3, 1, 0, nullptr, nullptr, &blocks), 1);
  EXPECT_THAT(mw_error(), HasSubstr("expected 8 or 4"));
}

// tests/contract/compressors leaves out exactly the compressors that have `bits`.
TEST(BlockCompressors, AreInt8AndInt4AndHaveNoSingleMessage) {
  std::vector<std::string> ids;
  for (const std::string& id : compressor_ids()) {
    if (compressor_spec(id).bits == 0) continue;
    ids.push_back(id);
    EXPECT_THAT([&] { (void)make_host_compressor(compressor_spec(id)); },
                testing::ThrowsMessage<InputError>(HasSubstr("two rounds")));
    MwCodec* codec = nullptr;
    EXPECT_EQ(mw_open(id.c_str(), 2, 0, 0, nullptr, nullptr, 0, &codec), 1);
    EXPECT_THAT(mw_error(), HasSubstr("mw_blocks_open"));
    const char* complete = nullptr;
    ASSERT_EQ(mw_complete(id.c_str(), &complete), 0);
    EXPECT_THAT(complete, HasSubstr("topology=auto"));
  }
  EXPECT_THAT(ids, testing::ElementsAre("int8", "int4"));
}

}  // namespace
}  // namespace mergewise::test
