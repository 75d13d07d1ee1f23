// SPDX-License-Identifier: Apache-2.0
// Replays and calibrates int8 and int4 over Gloo, flat and on hosts of several ranks.
#include "bench/core/error.hpp"
#include "bench/measure/calibration/calibrate.hpp"
#include "bench/runtime/collective/gloo/gloo_communicator.hpp"
#include "bench/runtime/replay/gradients.hpp"
#include "bench/runtime/replay/replayer.hpp"
#include "bench/runtime/replay/two_round_reference.hpp"
#include "kernels/blocks/reference_means.hpp"
#include "tests/unit/distributed/control/rank_threads.hpp"
#include "tests/unit/runtime/replay/fakes.hpp"
#include "tests/unit/runtime/replay/far_device.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace mergewise {
namespace {

// Alone, most of these have fewer blocks than there are ranks, and one has none.
const std::vector<Bytes> kRoundTensors{40, 1, 0, 128, 129, 3000, 64};
const std::vector<std::vector<std::size_t>> kRoundPlans{{1, 2, 3, 4, 5, 6, 7}, {7}, {3, 4, 7}};

/// Passes all calls on to Gloo. It adds up the bytes for each peer, and can spoil what arrives.
class WatchedGloo : public Communicator {
 public:
  explicit WatchedGloo(ControlPlane& control) : sent_to(static_cast<std::size_t>(control.size())) {
    NetworkOptions network = on_loopback();
    network.all_pairs = true;
    gloo_ = make_gloo_communicator(control, control.size(), network);
  }
  [[nodiscard]] std::string id() const override { return gloo_->id(); }
  [[nodiscard]] std::string description() const override { return gloo_->description(); }
  [[nodiscard]] int rank() const override { return gloo_->rank(); }
  [[nodiscard]] int size() const override { return gloo_->size(); }
  void all_reduce(std::byte*, std::size_t, DType, Stream&) override { FAIL(); }
  void reduce_scatter(std::byte*, std::size_t, DType, Stream&) override { FAIL(); }
  // Only the verification calls this, for the digests of its reference.
  void all_gather(const std::byte* mine, std::size_t bytes, std::byte* all,
                  Stream& stream) override {
    gloo_->all_gather(mine, bytes, all, stream);
  }
  void all_gather_counted(const std::byte*, const std::uint64_t*, std::size_t, std::byte*,
                          std::uint64_t*, Stream&) override {
    FAIL();
  }
  void all_gather(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    gloo_->all_gather(data, count, dtype, stream);
    arrive(data, stream);
  }
  void all_to_all(const std::byte* from, std::byte* to, std::span<const PeerBytes> peers,
                  Stream& stream) override {
    for (std::size_t peer = 0; peer < peers.size(); ++peer) sent_to[peer] += peers[peer].sent.count;
    gloo_->all_to_all(from, to, peers, stream);
    arrive(to, stream);
  }

  std::vector<std::size_t> sent_to;  ///< by all-to-alls
  int calls = 0;
  int spoiled_call = -1;

 private:
  // The byte is a level, or has the sign of the first float.
  void arrive(std::byte* data, Stream& stream) {
    if (calls++ == spoiled_call) as_host(stream).enqueue([data] { data[3] ^= std::byte{0xC4}; });
  }

  std::unique_ptr<Communicator> gloo_;
};

// Changes the last bit of one element of a rank's means, on its way to the host.
class FlippingDevice : public FarDevice {
 public:
  void download(const std::byte* from, std::byte* to, Bytes size) override {
    FarDevice::download(from, to, size);
    if (flipped != nullptr && from <= flipped && flipped < from + size)
      to[flipped - from] ^= std::byte{1};
  }
  const std::byte* flipped = nullptr;
};

struct RoundsSetting {
  std::string name;
  Topology topology;

  [[nodiscard]] int ranks() const {
    return static_cast<int>(topology.senders.size() * topology.ranks_each());
  }
};
void PrintTo(const RoundsSetting& setting, std::ostream* stream) { *stream << setting.name; }

class TwoRoundReplay : public testing::TestWithParam<RoundsSetting> {
 protected:
  /// A rank's replayer with all that it needs.
  struct Rig {
    Rig(Communicator& communicator, const std::string& id, DType dtype = DType::kFloat32,
        Buffers buffers = Buffers::kSlice)
        : compressor(make_host_block_compressor(compressor_spec(id, {}, 7))),
          replayer(device, communicator, compute, bytes_of(dtype), buffers, {}, {},
                   {nullptr, {}, compressor.get(), GetParam().topology}, dtype) {}

    static std::vector<Bytes> bytes_of(DType dtype) {
      std::vector<Bytes> bytes = kRoundTensors;
      for (Bytes& size : bytes) size *= size_of(dtype);
      return bytes;
    }
    [[nodiscard]] PreparedPlan prepare(const std::vector<std::size_t>& ends) const {
      return replayer.prepare(plan_from_ends("test", ends, Collective::kAllToAll));
    }
    [[nodiscard]] std::vector<float> floats_at(const std::byte* data) {
      std::vector<float> values(replayer.elements());
      device.download(data, reinterpret_cast<std::byte*>(values.data()),
                      std::ssize(values) * size_of(DType::kFloat32));
      return values;
    }

    FlippingDevice device;
    LoggingCompute compute{nullptr};
    std::unique_ptr<BlockCompressor> compressor;
    Replayer replayer;
  };

  static void on_ranks(const std::function<void(ControlPlane&, WatchedGloo&)>& body) {
    run_ranks(GetParam().ranks(), [&](ControlPlane& control) {
      WatchedGloo gloo(control);
      body(control, gloo);
      control.barrier();
    });
  }
};

TEST_P(TwoRoundReplay, EveryPlanGivesWhatTheReferenceSays) {
  on_ranks([](ControlPlane&, WatchedGloo& gloo) {
    for (const char* id : {"int8", "int4"}) {
      for (const DType dtype : {DType::kFloat32, DType::kFloat16, DType::kBfloat16}) {
        Rig rig(gloo, id, dtype, dtype == DType::kFloat16 ? Buffers::kCopy : Buffers::kSlice);
        for (const auto& ends : kRoundPlans) {
          PreparedPlan plan = rig.prepare(ends);
          EXPECT_NO_THROW(rig.replayer.verify(plan)) << id << " of " << name_of(dtype);
        }
      }
    }
  });
}

TEST_P(TwoRoundReplay, AllRanksAndPlansGiveTheSameBitsCloseToTheExactMean) {
  std::mutex mutex;
  std::set<std::vector<float>> first_means;
  std::set<std::vector<float>> later_means;
  std::vector<double> exact;
  on_ranks([&](ControlPlane& control, WatchedGloo& gloo) {
    for (const auto& ends : kRoundPlans) {
      Rig rig(gloo, "int8");
      PreparedPlan plan = rig.prepare(ends);
      std::vector<Stamp> stamps;
      for (auto* means : {&first_means, &later_means}) {
        rig.replayer.run(plan, 2, stamps);
        const std::scoped_lock lock(mutex);
        means->insert(rig.floats_at(rig.replayer.results()));
      }
      if (ends.size() > 1) continue;
      const std::vector<float> own = rig.floats_at(rig.replayer.gradients());
      const std::scoped_lock lock(mutex);
      exact.resize(own.size());
      for (std::size_t i = 0; i < own.size(); ++i) exact[i] += double{own[i]} / control.size();
    }
  });
  ASSERT_EQ(first_means.size(), 1U);
  EXPECT_EQ(later_means.size(), 1U);
  EXPECT_NE(first_means, later_means) << "each step draws anew";
  // No gradient exceeds 0.05, and each of the two roundings is off by less than the top gap.
  for (std::size_t i = 0; i < exact.size(); ++i) {
    ASSERT_NEAR(first_means.begin()->at(i), exact[i], 2 * 0.05 * 4 / 127) << i;
  }
}

TEST_P(TwoRoundReplay, AWrongByteInAnyStageFailsTheVerification) {
  on_ranks([](ControlPlane& control, WatchedGloo& gloo) {
    Rig rig(gloo, "int4");
    PreparedPlan plan = rig.prepare({7});
    const int collectives = GetParam().topology.hierarchical() ? 4 : 2;
    for (int call = 0; call < collectives; ++call) {
      if (control.rank() == 0) gloo.spoiled_call = gloo.calls + call;
      std::string failure;
      try {
        rig.replayer.verify(plan);
      } catch (const VerificationError& error) {
        failure = error.what();
      }
      if (control.rank() == 0) {
        EXPECT_THAT(failure, testing::ContainsRegex("tensor 0 .* compressor 'int4'")) << call;
      }
    }
  });
}

TEST_P(TwoRoundReplay, OneWrongBitInAnyRanksCopyIsNamed) {
  on_ranks([](ControlPlane& control, WatchedGloo& gloo) {
    Rig rig(gloo, "int8");
    PreparedPlan plan = rig.prepare({3, 4, 7});
    const std::map<std::size_t, std::string> places{{0, "bucket 0, tensor 0 .* element 0:"},
                                                    {1798, "bucket 2, tensor 5 .* element 1500:"},
                                                    {3361, "bucket 2, tensor 6 .* element 63:"}};
    for (int victim = 0; victim < control.size(); ++victim) {
      for (const auto& [element, named] : places) {
        const bool hit = control.rank() == victim;
        rig.device.flipped = hit ? rig.replayer.results() + sizeof(float) * element : nullptr;
        if (hit) {
          EXPECT_THAT([&] { rig.replayer.verify(plan); },
                      testing::ThrowsMessage<VerificationError>(testing::ContainsRegex(named)));
        } else {
          EXPECT_NO_THROW(rig.replayer.verify(plan));
        }
      }
    }
  });
}

TEST(ReferenceMeans, ARankOf512RecomputesNoMoreThanOneOf4) {
  const std::vector<std::size_t> offsets{0, 40, 40, 70'001, 70'130, 200'000};
  const auto recomputed = [&](const Topology& topology) {
    std::size_t elements = 0;
    const auto count = [&](std::span<float> values, int, std::size_t, std::size_t) {
      elements += values.size();
    };
    const ReferenceMeans reference({compressor_spec("int8"), topology.senders, 0, count}, offsets);
    std::size_t largest = 0;
    const auto size = [&](std::size_t part) {
      return reference.begin(part + 1) - reference.begin(part);
    };
    for (std::size_t part = 0; part < reference.parts(); ++part) {
      if (size(part) > size(largest)) largest = part;
    }
    reference.compute(largest, [](std::span<float>, std::size_t) {});
    return elements;
  };
  EXPECT_EQ(recomputed(flat_topology(4)), 4 * offsets.back());
  for (const int ranks : {5, 64, 512})
    EXPECT_LE(recomputed(flat_topology(ranks)), offsets.back() * 4 / 3) << ranks;
}

TEST(ReferenceMeans, ThePartsTogetherAreTheMeansOfTheWholeTensor) {
  const CompressorSpec spec = compressor_spec("int4");
  const Topology topology{{{0, 3}, {1, 5}, {2, 4}}};
  for (const std::size_t elements : {1U, 129U, 50'001U}) {
    std::vector<float> whole(elements);
    two_round_mean(
        spec, topology, 3, 1,
        [](int rank, std::span<float> values) { fill_small_gradient(values, rank, 1); }, whole);
    const ReferenceMeans reference({spec, topology.senders, 3, &fill_small_gradient},
                                   {0, 0, elements});
    std::vector<float> joined;
    for (std::size_t part = 0; part < reference.parts(); ++part) {
      reference.compute(part, [&](std::span<float> means, std::size_t first) {
        EXPECT_EQ(first, joined.size());
        joined.insert(joined.end(), means.begin(), means.end());
      });
    }
    EXPECT_EQ(joined, whole);
  }
}

TEST_P(TwoRoundReplay, OnlySharesPassBetweenSenders) {
  on_ranks([](ControlPlane& control, WatchedGloo& gloo) {
    Rig rig(gloo, "int8");
    PreparedPlan plan = rig.prepare({7});
    std::vector<Stamp> stamps;
    rig.replayer.run(plan, 1, stamps);
    const auto ranks = static_cast<std::size_t>(control.size());
    const std::size_t blocks = (30 + ranks - 1) / ranks;  // The tensors have 30 blocks.
    const std::size_t share = (blocks * 130 + 15) / 16 * 16;
    EXPECT_EQ(plan.messages->totals.bytes, ranks * share);
    const Topology& topology = GetParam().topology;
    for (const std::vector<int>& sender : topology.senders) {
      if (std::count(sender.begin(), sender.end(), control.rank()) > 0) continue;
      std::size_t sent = 0;
      for (const int peer : sender) sent += gloo.sent_to[static_cast<std::size_t>(peer)];
      EXPECT_EQ(sent, topology.hierarchical() ? 2 * share : share);
    }
  });
}

TEST_P(TwoRoundReplay, IsCalibratedByThePartsThatThePerformanceModelAddsUp) {
  on_ranks([](ControlPlane& control, WatchedGloo& gloo) {
    FarDevice device;
    CalibrationSettings settings;
    settings.sizes = {4, 52, 40'000};
    settings.rounds = 1;
    settings.max_repetitions = 2;
    const Topology& topology = GetParam().topology;
    const auto compressor = make_host_block_compressor(compressor_spec("int4"));
    const CompressorCosts costs =
        calibrate_two_rounds(control, &device, &gloo, *compressor, topology, settings);
    std::string keys;
    for (const auto& [key, part] : costs.parts()) {
      keys += key + " ";
      EXPECT_EQ(part->variants.at(0).points.size(), 3U) << key;
    }
    EXPECT_EQ(keys, topology.hierarchical() ? "decompress rounds " : "compress decompress reduce ");
    EXPECT_EQ(gloo.calls > 0, topology.hierarchical());

    // A size is what a rank sends to all ranks together. 12,000 is a multiple of all their counts.
    settings.sizes = {12'000};
    gloo.calls = 0;
    gloo.sent_to.assign(gloo.sent_to.size(), 0);
    (void)calibrate_collective(control, &device, &gloo, Collective::kAllToAll, settings);
    ASSERT_GT(gloo.calls, 0);
    EXPECT_THAT(gloo.sent_to, testing::Each(gloo.calls * 12'000 / control.size()));
  });
}

INSTANTIATE_TEST_SUITE_P(On, TwoRoundReplay,
                         testing::Values(RoundsSetting{"one_rank", flat_topology(1)},
                                         RoundsSetting{"two_ranks", flat_topology(2)},
                                         RoundsSetting{"three_ranks", flat_topology(3)},
                                         RoundsSetting{"four_ranks", flat_topology(4)},
                                         RoundsSetting{"one_host_of_three", {{{0, 1, 2}}}},
                                         RoundsSetting{"two_hosts_of_two", {{{0, 1}, {2, 3}}}},
                                         RoundsSetting{"three_hosts_in_turn",
                                                       {{{0, 3}, {1, 5}, {2, 4}}}}),
                         [](const auto& test) { return test.param.name; });

}  // namespace
}  // namespace mergewise
