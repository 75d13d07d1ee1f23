// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/emulated_link.hpp"

#include "bench/device/host/host_device.hpp"
#include "tests/unit/distributed/control/rank_threads.hpp"
#include "tests/unit/runtime/collective/ring_network.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>

namespace mergewise {
namespace {

TEST(HeldNetwork, PricesEachCollectiveForItsOwnRanks) {
  using Kind = SentCollective::Kind;
  const HeldNetwork ring = ring_network(4, 10, 8);
  EXPECT_EQ(ring.time_of({Kind::kAllReduce, 4000}), 10'000 + 6000);
  EXPECT_EQ(ring.time_of({Kind::kReduceScatter, 4000}), 10'000 + 3000);
  EXPECT_EQ(ring.time_of({Kind::kGatherShards, 4000}), 10'000 + 3000);
  EXPECT_EQ(ring.time_of({Kind::kGatherMessages, 4000}), 10'000 + 12'000);
  EXPECT_EQ(ring.time_of({Kind::kAllToAll, 4000}), 10'000 + 3000);
  EXPECT_EQ(ring.time_of({Kind::kAllReduce, 0}), 0);
}

/// Ends once every rank has entered, as a collective must, and sums nothing.
class Rendezvousing : public Communicator {
 public:
  explicit Rendezvousing(ControlPlane& control) : control_(control) {}
  [[nodiscard]] std::string id() const override { return "fake"; }
  [[nodiscard]] std::string description() const override { return "fake"; }
  [[nodiscard]] int rank() const override { return control_.rank(); }
  [[nodiscard]] int size() const override { return control_.size(); }
  void all_reduce(std::byte*, std::size_t, DType, Stream& stream) override { meet(stream); }
  void reduce_scatter(std::byte*, std::size_t, DType, Stream& stream) override { meet(stream); }
  void all_gather(std::byte*, std::size_t, DType, Stream& stream) override { meet(stream); }
  void all_gather(const std::byte*, std::size_t, std::byte*, Stream& stream) override {
    meet(stream);
  }
  void all_gather_counted(const std::byte*, const std::uint64_t* bytes, std::size_t, std::byte*,
                          std::uint64_t* received_bytes, Stream& stream) override {
    as_host(stream).enqueue([this, bytes, received_bytes] {
      received_bytes[control_.rank()] = *bytes;
      // What the last rank gives, everybody knows.
      received_bytes[size() - 1] = kOfLast;
      control_.barrier();
    });
  }
  void all_to_all(const std::byte*, std::byte*, std::span<const PeerBytes>,
                  Stream& stream) override {
    meet(stream);
  }
  static constexpr std::uint64_t kOfLast = 2'500'000;
  Stamp delay_ns = 0;

 private:
  void meet(Stream& stream) {
    as_host(stream).enqueue([this] {
      sleep_until(now() + delay_ns);
      control_.barrier();
    });
  }

  ControlPlane& control_;
};

class EmulatedLinkOfRanks : public testing::TestWithParam<int> {};

TEST_P(EmulatedLinkOfRanks, HoldsTheLastRankForTheWholeTime) {
  const int ranks = GetParam();
  std::array<std::array<Stamp, 4>, 3> begun{};
  std::array<std::array<Stamp, 4>, 3> ended{};
  run_ranks(ranks, [&](ControlPlane& control) {
    const auto device = make_host_device();
    const auto stream = device->create_stream(StreamRole::kCommunication);
    Rendezvousing inner(control);
    const auto link =
        make_emulated_link(inner, host_hold(), ring_network(control.size(), 20'000, 1e6));
    float value = 0;
    const auto rank = static_cast<std::size_t>(control.rank());
    for (std::size_t round = 0; round < 3; ++round) {
      begun[round][rank] = now();
      link->communicator().all_reduce(&value, 1, *stream);
      stream->synchronize();
      ended[round][rank] = now();
    }
    EXPECT_EQ(link->counts().collectives, ranks > 1 ? 3 : 0);
  });
  for (std::size_t round = 0; round < 3; ++round) {
    const Stamp last = *std::max_element(begun[round].begin(), begun[round].begin() + ranks);
    // A rank may make up for an oversleep of up to 200 us.
    const Stamp held = ranks > 1 ? 19'800'000 : 0;
    EXPECT_GE(*std::max_element(ended[round].begin(), ended[round].begin() + ranks), last + held);
  }
}

TEST(EmulatedLink, CountsTheBytesOfTheType) {
  // 10 us + 8 * 2e6 bits over 1 Gbit/s for fp16, twice as many for fp32: between the two.
  run_ranks(2, [](ControlPlane& control) {
    const auto device = make_host_device();
    const auto stream = device->create_stream(StreamRole::kCommunication);
    Rendezvousing inner(control);
    const auto link = make_emulated_link(inner, host_hold(), ring_network(control.size(), 10, 1));
    const auto held = [&](DType dtype) {
      control.barrier();
      const Stamp begin = now();
      link->communicator().all_reduce(nullptr, 1'000'000, dtype, *stream);
      stream->synchronize();
      return now() - begin;
    };
    EXPECT_GE(held(DType::kFloat16), 16'000'000);
    EXPECT_GE(held(DType::kFloat32), 31'800'000);
  });
}

TEST(EmulatedLink, HoldsAnAllToAllForWhatARankSendsOrReceives) {
  run_ranks(3, [](ControlPlane& control) {
    const auto device = make_host_device();
    const auto stream = device->create_stream(StreamRole::kCommunication);
    Rendezvousing inner(control);
    const auto link = make_emulated_link(inner, host_hold(), ring_network(control.size(), 10, 4));
    // The others each send 2.5 MB to rank 0.
    constexpr Shard kPart{0, 2'500'000};
    std::array<PeerBytes, 3> peers{};
    if (control.rank() == 0) {
      peers[1].received = peers[2].received = kPart;
    } else {
      peers[0].sent = kPart;
    }
    const Stamp begin = now();
    link->communicator().all_to_all(nullptr, nullptr, peers, *stream);
    stream->synchronize();
    EXPECT_GE(now() - begin, control.rank() == 0 ? 10'010'000 : 5'010'000);
    EXPECT_EQ(link->counts().collectives, 1);
  });
}

TEST(EmulatedLink, HoldsUnequalMessagesForTheLargestOfThem) {
  run_ranks(3, [](ControlPlane& control) {
    const auto device = make_host_device();
    const auto stream = device->create_stream(StreamRole::kCommunication);
    Rendezvousing inner(control);
    const auto link = make_emulated_link(inner, host_hold(), ring_network(control.size(), 10, 4));
    const std::uint64_t bytes = control.rank() == 2 ? Rendezvousing::kOfLast : 1000;
    std::array<std::uint64_t, 3> received_bytes{};
    control.barrier();
    const Stamp begin = now();
    link->communicator().all_gather_counted(nullptr, &bytes, 3'000'000, nullptr,
                                            received_bytes.data(), *stream);
    stream->synchronize();
    EXPECT_GE(now() - begin, 10'010'000);  // 2 * 8 * 2.5e6 / 4 ns
    EXPECT_EQ(link->counts().collectives, 1);
  });
}

INSTANTIATE_TEST_SUITE_P(Ranks, EmulatedLinkOfRanks, testing::Values(1, 2, 4));

TEST(EmulatedLink, CountsThoseThatTookLongerThanTheModel) {
  run_ranks(2, [](ControlPlane& control) {
    const auto device = make_host_device();
    const auto stream = device->create_stream(StreamRole::kCommunication);
    Rendezvousing inner(control);
    const auto link = make_emulated_link(inner, host_hold(), ring_network(2, 1, 1e9));
    inner.delay_ns = 1'000'000;
    float value = 0;
    for (int round = 0; round < 5; ++round) link->communicator().all_reduce(&value, 1, *stream);
    stream->synchronize();
    EXPECT_EQ(link->counts().collectives, 5);
    EXPECT_EQ(link->counts().overran, 5);
    const Stamp late = link->counts().overrun_ns;
    EXPECT_GE(late, 5 * 799'000) << "only the allowance for an oversleep is deducted";
    // A link that idles for as long as it was late has caught up.
    sleep_until(now() + late);
    link->communicator().all_reduce(&value, 1, *stream);
    stream->synchronize();
    EXPECT_EQ(link->counts().backlog_ns, link->counts().overrun_ns - late);
  });
}

TEST(EmulatedLink, DoesNotTakeASlowTransferForAnOversleep) {
  run_ranks(1, [](ControlPlane& control) {
    constexpr int kCollectives = 20;
    const auto device = make_host_device();
    const auto stream = device->create_stream(StreamRole::kCommunication);
    Rendezvousing inner(control);
    inner.delay_ns = 100'000;
    const auto link = make_emulated_link(inner, host_hold(), ring_network(2, 1, 1e6));
    float value = 0;
    for (int i = 0; i < kCollectives; ++i) {
      link->communicator().all_reduce(&value, 1, *stream);
      stream->synchronize();
    }
    EXPECT_EQ(link->counts().overran, kCollectives);
    EXPECT_GE(link->counts().overrun_ns, kCollectives * 90'000);
  });
}

TEST(EmulatedLink, HoldsNoEmptyCollective) {
  run_ranks(2, [](ControlPlane& control) {
    const auto device = make_host_device();
    const auto stream = device->create_stream(StreamRole::kCommunication);
    Rendezvousing inner(control);
    const auto link = make_emulated_link(inner, host_hold(), ring_network(control.size(), 1e6, 1));
    link->communicator().all_reduce(nullptr, 0, *stream);
    link->communicator().all_gather(nullptr, 0, nullptr, *stream);
    const std::uint64_t nothing = 0;
    std::vector<std::uint64_t> received(2);
    link->communicator().all_gather_counted(nullptr, &nothing, 0, nullptr, received.data(),
                                            *stream);
    stream->synchronize();
    EXPECT_EQ(link->counts().collectives, 0);
    control.barrier();
  });
}

TEST(EmulatedLink, OneProcessStandsForAnyNumberOfRanks) {
  run_ranks(1, [](ControlPlane& control) {
    const auto device = make_host_device();
    const auto stream = device->create_stream(StreamRole::kCommunication);
    Rendezvousing inner(control);
    const auto link = make_emulated_link(inner, host_hold(), {});
    const auto gather = [&] {
      const Stamp begin = now();
      link->communicator().all_gather(nullptr, 100'000, nullptr, *stream);
      stream->synchronize();
      return now() - begin;
    };
    static_cast<void>(gather());
    EXPECT_EQ(link->counts().collectives, 0) << "one rank has no network";
    link->hold_to(ring_network(64, 0, 8));
    EXPECT_GE(gather(), 63 * 100'000);
    EXPECT_EQ(link->counts().collectives, 1);
  });
}

}  // namespace
}  // namespace mergewise
