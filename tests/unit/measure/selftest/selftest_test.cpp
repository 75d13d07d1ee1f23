// SPDX-License-Identifier: Apache-2.0
// Plants faults that emulated GPUs cannot have, because their streams never run at once and their
// kernels read no leftovers.
#include "bench/core/error.hpp"
#include "bench/device/host/host_device.hpp"
#include "bench/measure/selftest/kernel_check.hpp"
#include "bench/measure/selftest/steps.hpp"
#include "bench/measure/selftest/stream_checks.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <cmath>
#include <cstring>
#include <utility>

namespace mergewise::selftest {
namespace {

// Each record has happened when the call returns, as under CUDA_LAUNCH_BLOCKING.
class BlockingStream final : public Stream {
 public:
  explicit BlockingStream(std::unique_ptr<Stream> stream) : stream_(std::move(stream)) {}
  void record(Event& event) override {
    stream_->record(event);
    stream_->synchronize();
  }
  void wait(Event&) override {}
  void synchronize() override {}

 private:
  std::unique_ptr<Stream> stream_;
};

// Its streams block, and its copies are lost.
class FaultyDevice final : public Device {
 public:
  [[nodiscard]] std::string id() const override { return host_->id(); }
  [[nodiscard]] std::string description() const override { return host_->description(); }
  std::unique_ptr<Stream> create_stream(StreamRole role) override {
    return std::make_unique<BlockingStream>(host_->create_stream(role));
  }
  std::unique_ptr<Event> create_event(EventUse use) override { return host_->create_event(use); }
  std::unique_ptr<Buffer> allocate(Bytes size) override { return host_->allocate(size); }
  void hold(Stream&, Event&, Nanoseconds) override {}
  void copy(Stream&, const std::byte*, std::byte*, Bytes) override {}
  void upload(const std::byte* from, std::byte* to, Bytes size) override {
    host_->upload(from, to, size);
  }
  void download(const std::byte* from, std::byte* to, Bytes size) override {
    host_->download(from, to, size);
  }
  void anchor_clock() override {}

 private:
  std::unique_ptr<Device> host_ = make_host_device();
};

TEST(Selftest, StreamsThatLoseDataOrRunInTurnFail) {
  FaultyDevice device;
  EXPECT_THAT([&] { check_stream_order(device); }, testing::ThrowsMessage<VerificationError>(
                                                       testing::HasSubstr("did not get the data")));
  EXPECT_THAT([&] { check_stream_concurrency(device); },
              testing::ThrowsMessage<VerificationError>(testing::HasSubstr("nothing can overlap")));
}

enum class KernelFault { kNone, kRoundsToIntegers, kReadsOwnLeftover, kReadsCallersScratch };

// The CPU's compressor, with a fault in the last gradient of the large bucket that small integers
// and zeroed memory would both hide.
class FaultyCompressor final : public StreamCompressor {
 public:
  FaultyCompressor(std::unique_ptr<StreamCompressor> right, KernelFault fault)
      : right_(std::move(right)), fault_(fault) {}

  [[nodiscard]] const Compressor& format() const override { return right_->format(); }
  void compress(MessageBuffers& bucket, const CompressStep& step, CompressStats& stats,
                Stream& stream) override {
    stream.synchronize();
    if (bucket.gradient.size() > 1000) spoil(const_cast<float&>(bucket.gradient.back()), bucket);
    right_->compress(bucket, step, stats, stream);
  }
  void arrive(MessageBuffers& bucket, Stream& stream) override { right_->arrive(bucket, stream); }
  void decompress(MessageBuffers& bucket, const CompressStep& step, Stream& stream) override {
    right_->decompress(bucket, step, stream);
  }

 private:
  void spoil(float& value, const MessageBuffers& bucket) {
    float leftover = 0;
    if (fault_ == KernelFault::kRoundsToIntegers) value = std::round(value);
    if (fault_ == KernelFault::kReadsOwnLeftover) leftover = std::exchange(leftover_, value);
    if (fault_ == KernelFault::kReadsCallersScratch)
      std::memcpy(&leftover, bucket.scratch.data(), sizeof leftover);
    if (leftover > 7) value = leftover;
  }

  std::unique_ptr<StreamCompressor> right_;
  KernelFault fault_;
  float leftover_ = 0;
};

void check_dgc_with(KernelFault fault) {
  const auto host = make_host_backend();
  const CompressorSpec spec = compressor_spec("dgc");
  FaultyCompressor compressor(host->make_compressor(spec), fault);
  check_compressor(*host, spec, {.compressor = &compressor}, 5003);
}

TEST(Selftest, KernelsThatAreRightOnlyOnIntegersOrInCleanMemoryFail) {
  EXPECT_NO_THROW(check_dgc_with(KernelFault::kNone));
  for (const KernelFault fault : {KernelFault::kRoundsToIntegers, KernelFault::kReadsOwnLeftover,
                                  KernelFault::kReadsCallersScratch}) {
    EXPECT_THAT([&] { check_dgc_with(fault); },
                testing::ThrowsMessage<VerificationError>(
                    testing::HasSubstr("compressor 'dgc' on normal gradients")));
  }
}

TEST(Selftest, AReplayMustHideSomething) {
  auto result = nlohmann::json::parse(R"({"cases": [{"status": "ok", "verified": true,
      "summary": {"median_ns": 2e7}, "breakdown": {"busy_ns": 4e6, "hidden_ns": 3e6},
      "clocks": {"throttled_by": ["sw_power_cap"], "readings": 1}}]})");
  EXPECT_THAT(
      judge_result(result, true),
      testing::FieldsAre(
          Verdict::kPassed,
          testing::EndsWith("75 % of its communication is hidden, throttled by sw_power_cap")));
  result["cases"][0]["breakdown"]["hidden_ns"] = 0;
  EXPECT_EQ(judge_result(result, true).verdict, Verdict::kFailed);
  result["cases"][0]["breakdown"] = nullptr;
  EXPECT_EQ(judge_result(result, true).verdict, Verdict::kFailed);
}

}  // namespace
}  // namespace mergewise::selftest
