// SPDX-License-Identifier: Apache-2.0
// The compressors on a GPU, where there is one, give the host's bits.
#include "bench/device/cuda/cuda_device.hpp"
#include "bench/device/cuda/handles.hpp"
#include "kernels/compress/cuda_compressor.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "tests/contract/compressors/hard_selections.hpp"
#include "tests/contract/compressors/outcomes.hpp"

#include <gtest/gtest.h>

#include <cstdlib>
#include <span>
#include <string>
#include <type_traits>

namespace mergewise::test {
namespace {

/// A copy of the host's values. One of an odd number begins as badly aligned as it may, since
/// floats lie anywhere in a gradient; the others where 16 bytes can be moved at once.
template <typename T>
class OnGpu {
 public:
  OnGpu(Device& device, std::span<const T> values)
      : device_(device),
        size_(values.size()),
        begin_(size_ % 2 == 0             ? 16
               : std::is_same_v<T, float> ? sizeof(float)
                                          : 8),
        buffer_(device.allocate(static_cast<Bytes>(begin_ + values.size_bytes()))) {
    if (size_ == 0) return;
    device_.upload(std::as_bytes(values).data(), buffer_->data() + begin_, bytes());
  }
  [[nodiscard]] std::span<T> span() const {
    return {reinterpret_cast<T*>(buffer_->data() + begin_), size_};
  }
  void give_back(std::span<T> values) const {
    if (size_ == 0) return;
    device_.download(buffer_->data() + begin_, std::as_writable_bytes(values).data(), bytes());
  }

 private:
  [[nodiscard]] Bytes bytes() const { return static_cast<Bytes>(size_ * sizeof(T)); }

  Device& device_;
  std::size_t size_;
  std::size_t begin_;
  std::unique_ptr<Buffer> buffer_;
};

/// A GPU's, for spans of the host's memory.
class CopyingCompressor final : public Compressor {
 public:
  explicit CopyingCompressor(const CompressorSpec& spec)
      : Compressor(spec), compressor_(make_cuda_compressor(spec, as_cuda(*stream_))) {}

  [[nodiscard]] std::optional<DType> summed_as() const override { return compressor_->summed_as(); }
  [[nodiscard]] bool has_variable_size() const override { return compressor_->has_variable_size(); }
  [[nodiscard]] std::uint64_t message_bytes(const BucketLayout& bucket) const override {
    return compressor_->message_bytes(bucket);
  }
  [[nodiscard]] std::uint64_t scratch_bytes(const BucketLayout& bucket) const override {
    return compressor_->scratch_bytes(bucket);
  }

 private:
  void make_message(const BucketLayout& bucket, const CompressStep& step,
                    std::span<const float> gradient, std::span<float> memory,
                    std::span<std::byte> message, std::span<std::byte> scratch,
                    CompressStats& facts) override {
    const OnGpu<float> gradient_there(*device_, gradient);
    const OnGpu<float> memory_there(*device_, memory);
    const OnGpu<std::byte> message_there(*device_, message);
    // It stays unwritten, so that a kernel which relies on its content is found.
    const GpuMemory unwritten = make_gpu_memory(8 + scratch.size(), device_->gpu_rank());
    const std::span scratch_there(static_cast<std::byte*>(unwritten.get()) + 8, scratch.size());
    const OnGpu<CompressStats> facts_there(*device_, {&facts, 1});
    compressor_->compress(bucket, step, gradient_there.span(), memory_there.span(),
                          message_there.span(), scratch_there, facts_there.span().front());
    stream_->synchronize();
    memory_there.give_back(memory);
    message_there.give_back(message);
    facts_there.give_back({&facts, 1});
  }
  void make_mean(const BucketLayout& bucket, const CompressStep& step,
                 std::span<const std::byte> received, std::span<const std::uint64_t> bytes,
                 std::span<float> mean, std::uint64_t stride) const override {
    const OnGpu<std::byte> received_there(*device_, received);
    const OnGpu<std::uint64_t> bytes_there(*device_, bytes);
    const OnGpu<float> mean_there(*device_, mean);
    compressor_->decompress(bucket, step, received_there.span(), bytes_there.span(),
                            mean_there.span(), stride);
    stream_->synchronize();
    mean_there.give_back(mean);
  }

  std::unique_ptr<CudaDevice> device_ = make_cuda_device();
  std::unique_ptr<Stream> stream_ = device_->create_stream(StreamRole::kCompute);
  std::unique_ptr<Compressor> compressor_;
};

/// Up to twenty tensors of up to 2^17 elements, half of them with less than 2^8.
Group random_group(std::uint64_t seed) {
  SplitMix64 random(seed);
  Group bucket;
  for (std::uint64_t tensors = 1 + random.next() % 20; tensors > 0; --tensors) {
    const std::uint64_t below = std::uint64_t{1} << random.next() % 18;
    bucket.sizes.push_back(random.next() % below);
    bucket.vectors.push_back(random.next() % 2 == 0);
  }
  bucket.sizes.push_back(1);  // a group is not empty
  bucket.vectors.push_back(false);
  return bucket;
}

template <typename Base>
class WithGpu : public Base {
 protected:
#ifndef MERGEWISE_MOCKED_GPU  // which is always there: where it is not, the tests fail
  void SetUp() override {
    const GpuList list = list_gpus();
    if (list.gpus.empty()) GTEST_SKIP() << list.reason;
  }
#endif
};

class GpuCompressors : public WithGpu<CompressorContract> {
 protected:
  void expect_host_s_bits(const Group& bucket) const {
    const auto gpu = make();
    const auto host = make_host_compressor(gpu->spec());
    // These send a NaN as it is, and GPUs make another one of it.
    const bool nans = GetParam().id != "fp16" && GetParam().id != "bf16";
    expect_same(outcome_of(*host, bucket, nans), outcome_of(*gpu, bucket, nans));
  }
};

TEST_P(GpuCompressors, GiveTheHostsBitsForAwkwardGroups) {
  for (const Group& bucket : kGroups) {
    SCOPED_TRACE(testing::Message() << bucket.sizes.size() << " tensors");
    expect_host_s_bits(bucket);
  }
}

TEST_P(GpuCompressors, GiveTheHostsBitsForRandomGroups) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    expect_host_s_bits(random_group(seed));
  }
}

INSTANTIATE_TEST_SUITE_P(All, GpuCompressors, testing::ValuesIn(cases()), name_of_case);

class GpuCompactEntries : public GpuCompressors {};

// One rank has NaNs, and the others choose every position of the first block.
TEST_P(GpuCompactEntries, GiveTheHostsBitsForAFullBlock) {
  const auto gpu = make(1.0);
  const Group bucket{{65536 + 300}, {}};
  expect_same(outcome_of(*make_host_compressor(gpu->spec()), bucket), outcome_of(*gpu, bucket));
}

INSTANTIATE_TEST_SUITE_P(All, GpuCompactEntries,
                         testing::Values(Case{"topk", {{"entries", "compact"}}}), name_of_case);

/// Of one iteration, and of the mean of `ranks` copies of its message. The memory starts empty, or
/// with `warm` as the host's first iteration leaves it.
void expect_host_s_step(Compressor& gpu, const BucketLayout& layout, const Floats& gradient,
                        std::uint32_t ranks, bool warm = false) {
  const auto host = make_host_compressor(gpu.spec());
  const CompressStep step{warm ? 1U : 0U, 0, ranks};
  Floats expected_memory = no_memory(*host, layout);
  if (warm) (void)message_of(*host, layout, {0, 0, ranks}, gradient, expected_memory);
  Floats memory = expected_memory;
  CompressStats expected_facts;
  CompressStats facts;
  const Message expected =
      message_of(*host, layout, step, gradient, expected_memory, &expected_facts);
  EXPECT_EQ(message_of(gpu, layout, step, gradient, memory, &facts), expected);
  EXPECT_EQ(bits(memory), bits(expected_memory));
  EXPECT_EQ(facts.nans, expected_facts.nans);
  EXPECT_EQ(facts.infinities, expected_facts.infinities);
  const std::vector<Message> messages(ranks, expected);
  EXPECT_EQ(bits(mean_of(gpu, layout, step, messages)),
            bits(mean_of(*host, layout, step, messages)));
}

class GpuLargeBucket : public GpuCompressors {};

// ci/gpu_check.sh sets the sizes of real buckets. The default is one that the interpreter affords,
// and is more than one block selects from.
TEST_P(GpuLargeBucket, GivesTheHostsBits) {
  const char* const given = std::getenv("MERGEWISE_BUCKET_ELEMENTS");
  const std::size_t n = given != nullptr ? std::stoull(given) : 33'000;
  ASSERT_GE(n, 1000U);
  const std::vector<std::size_t> sizes{n / 16 + 1, 301, n - n / 16 - 309, 7};
  static const Floats kGradient = gradient_of(sizes, 3);
  expect_host_s_step(*make(0.01), BucketLayout(0, sizes, {false, true, false, true}), kGradient, 2,
                     true);
}

/// Every compressor, and the options that have kernels of their own.
std::vector<Case> large_cases() {
  std::vector<Case> all{{"topk", {{"memory", "none"}}},
                        {"topk", {{"entries", "compact"}}},
                        {"dgc", {{"clip", 0.5}}},
                        {"randk", {{"indices", "sent"}}},
                        {"qsgd", {{"bucket", std::int64_t{0}}}}};
  for (const std::string& id : one_round_ids()) all.push_back({id, {}});
  return all;
}

INSTANTIATE_TEST_SUITE_P(All, GpuLargeBucket, testing::ValuesIn(large_cases()), name_of_case);

using GpuKernels = WithGpu<testing::Test>;

TEST_F(GpuKernels, SelectFromLargeGroupsWhateverTheirSampleSays) {
  const std::vector<std::size_t> sizes{20001, 300, 14700};
  const BucketLayout layout(0, sizes, {false, true, false});
  for (const auto& [name, gradient] : hard_selections(gradient_of(sizes, 1))) {
    SCOPED_TRACE(name);
    expect_host_s_step(*make("topk", {{"density", 0.001}}), layout, gradient, 9);
    expect_host_s_step(*make("topk", {{"density", 0.01}, {"memory", "none"}}), layout, gradient, 1);
    expect_host_s_step(*make("dgc", {{"density", 0.01}}), layout, gradient, 3);
  }
}

TEST_F(GpuKernels, SelectFromTheMostThatOneBlockHoldsAndFromOneMore) {
  for (const std::size_t n : {std::size_t{16384}, std::size_t{16385}}) {
    for (const char* id : {"topk", "dgc"}) {
      for (const double density : {0.001, 1.0}) {
        SCOPED_TRACE(testing::Message() << id << " " << density << " of " << n);
        expect_host_s_step(*make(id, {{"density", density}}), BucketLayout(0, {n}),
                           gradient_of({n}, 2), 1);
      }
    }
  }
}

// Sparse ranks are added in rounds and dense ones rank after rank, 64 ranks at a time.
TEST_F(GpuKernels, AverageTheMessagesOfManyRanks) {
  const BucketLayout layout(0, {9000});
  for (const double density : {0.001, 0.05}) {
    const auto gpu = make("topk", {{"density", density}, {"memory", "none"}});
    const auto host = make_host_compressor(gpu->spec());
    const CompressStep step{.ranks = 70};
    std::vector<Message> messages;
    for (std::uint32_t rank = 0; rank < step.ranks; ++rank) {
      Floats gradient = gradient_of({9000}, rank);
      gradient[77] = gradient[8500 + rank % 3] = 100 + static_cast<float>(rank) / 7;
      Floats memory;
      messages.push_back(message_of(*host, layout, step, gradient, memory));
    }
    EXPECT_EQ(bits(mean_of(*gpu, layout, step, messages)),
              bits(mean_of(*host, layout, step, messages)));
  }
}

// A GPU has instructions of its own for fp16.
TEST_F(GpuKernels, ConvertEveryHalfAndRoundBetweenThem) {
  const auto gpu = make("fp16", {{"memory", "residual"}});
  Floats gradient;
  for (std::uint16_t half = 0; half < 0x7C00; ++half) {
    const float low = float_of(bits_from_half(half));
    const float high = half == 0x7BFF ? 65536 : float_of(bits_from_half(half + 1));
    const std::uint32_t middle = bits_of((low + high) / 2);
    gradient.insert(gradient.end(),
                    {float_of(middle), -float_of(middle + 1), float_of(middle - 1)});
  }
  expect_host_s_step(*gpu, BucketLayout(0, {gradient.size()}), gradient, 1);

  const BucketLayout all(0, {1 << 16});
  Message halves(2 << 16);
  for (std::uint32_t i = 0; i < 1 << 16; ++i)
    store(halves.data(), i, static_cast<std::uint16_t>(i));
  EXPECT_EQ(bits(mean_of(*gpu, all, {}, {halves})),
            bits(mean_of(*make_host_compressor(gpu->spec()), all, {}, {halves})));
}

}  // namespace

std::unique_ptr<Compressor> make_tested(const CompressorSpec& spec) {
  return std::make_unique<CopyingCompressor>(spec);
}

}  // namespace mergewise::test
