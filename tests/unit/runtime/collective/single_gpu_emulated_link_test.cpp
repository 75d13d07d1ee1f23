// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/cuda_link/single_gpu_emulated_link.hpp"

#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#include "tests/unit/runtime/collective/ring_network.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <numeric>

namespace mergewise {
namespace {

TEST(SingleGpuLink, HoldsTheStreamForWhatTheRanksWouldTake) {
  const auto device = make_cuda_device();
  const auto stream = device->create_stream(StreamRole::kCommunication);
  const HeldNetwork ring = ring_network(4, 50'000, 1);  // far longer than the fake needs
  const auto link = make_single_gpu_link(*device, ring, 1);
  std::array<float, 1000> data{};
  const Stamp begun = now();
  link->communicator().all_reduce(data.data(), data.size(), *stream);
  stream->synchronize();
  EXPECT_GE(static_cast<Nanoseconds>(now() - begun), ring.all_reduce(4000));
  EXPECT_EQ(link->communicator().size(), 1);
}

TEST(SingleGpuLink, HoldsAnAllToAllAsIfItsBytesWentToAllRanks) {
  const auto device = make_cuda_device();
  const auto stream = device->create_stream(StreamRole::kCommunication);
  const HeldNetwork ring = ring_network(4, 0, 0.001);
  const auto link = make_single_gpu_link(*device, ring, 1);
  const auto data = device->allocate(8000);
  const std::array<PeerBytes, 1> peers{{{{0, 4000}, {4000, 4000}}}};
  const Stamp begun = now();
  link->communicator().all_to_all(data->data(), data->data(), peers, *stream);
  stream->synchronize();
  EXPECT_GE(now() - begun, 24'000'000);  // Three quarters of the bytes leave.
  EXPECT_EQ(link->counts().collectives, 1);
}

TEST(SingleGpuLink, LeavesTheDataOfOneRankAsTheyAre) {
  const auto device = make_cuda_device();
  const auto stream = device->create_stream(StreamRole::kCommunication);
  const auto link = make_single_gpu_link(*device, ring_network(8, 0.1, 1e6), 2);
  std::array<float, 50'001> data{};  // It has one whole tile of each block, and a rest.
  std::iota(data.begin(), data.end(), 1.0F);
  const auto before = data;
  // From one that is no whole word on, and too few for any.
  for (const std::size_t count : {std::size_t{1}, std::size_t{2}, data.size() - 1}) {
    link->communicator().all_reduce(data.data() + 1, count, *stream);
    link->communicator().reduce_scatter(data.data() + 1, count, *stream);
    link->communicator().all_gather(data.data() + 1, count, *stream);
  }
  stream->synchronize();
  EXPECT_EQ(data, before);
}

TEST(SingleGpuLink, CountsCollectivesAndThoseThatTookLongerThanTheirModel) {
  const auto device = make_cuda_device();
  const auto stream = device->create_stream(StreamRole::kCommunication);
  float value = 1;
  const auto fast = make_single_gpu_link(*device, ring_network(2, 1e-3, 1e9), 2);
  const auto slow = make_single_gpu_link(*device, ring_network(2, 1e5, 1), 1);
  for (const auto* link : {&fast, &slow}) (*link)->communicator().all_reduce(&value, 1, *stream);
  fast->communicator().all_reduce(&value, 0, *stream);
  stream->synchronize();
  EXPECT_EQ(fast->counts().collectives, 1);
  EXPECT_EQ(fast->counts().overran, 1);
  EXPECT_EQ(slow->counts().overran, 0);
}

TEST(SingleGpuLink, AGroupStartsOnce) {
  const auto device = make_cuda_device();
  const auto stream = device->create_stream(StreamRole::kCommunication);
  float value = 1;
  // Only starting takes time, so that whatever does not start takes longer than its model.
  const auto link = make_single_gpu_link(*device, ring_network(2, 5e4, 1e9), 1);
  for (const std::int64_t overran : {2, 4}) {
    link->communicator().group_begin();
    for (int i = 0; i < 3; ++i) link->communicator().all_reduce(&value, 1, *stream);
    link->communicator().group_end();
    stream->synchronize();
    EXPECT_EQ(link->counts().overran, overran);
  }
}

}  // namespace
}  // namespace mergewise
