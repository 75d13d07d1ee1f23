// SPDX-License-Identifier: Apache-2.0
#include "workloads/eager_traffic.hpp"

#include "tests/support/paths.hpp"
#include "workloads/models/builder.hpp"
#include "workloads/workload.hpp"

#include <gmock/gmock.h>

#include <cmath>

namespace mergewise {
namespace {

// A job on one H200 in bf16 (docs/measurements/h200).
struct MeasuredJob {
  const char* model;
  std::int64_t batch;
  std::int64_t length;
  double ideal_ms;    // the replay with one ideal sweep for each layer
  double pytorch_ms;  // for each pass, the shorter of its eager time and its time as a graph
};

constexpr MeasuredJob kLargeJobs[]{
    {"resnet50", 256, 0, 37.37, 53.04},    {"bert_base", 128, 128, 31.28, 49.25},
    {"densenet121", 256, 0, 52.09, 86.31}, {"inception_v3", 256, 0, 46.55, 106.36},
    {"gpt2", 8, 1024, 27.59, 56.73},       {"vit_b16", 128, 0, 36.34, 48.68},
    {"vgg16", 128, 0, 23.38, 35.78}};

TEST(EagerTraffic, BringsTheReplayOfAnH200NearPyTorch) {
  constexpr double kBytesPerMs = 4e9;  // the rate of that GPU's sweeps
  const Accelerator gpu = load_accelerator("h200", test::source_path("configs/accelerators"));
  int within_a_tenth = 0;
  for (const MeasuredJob& job : kLargeJobs) {
    double replay_ms = job.ideal_ms;
    const Model model = build_model(job.model, {.sequence_length = job.length});
    for (const LayerWork& work : make_workload(model, job.batch, gpu).layers) {
      const PassTraffic& added = work.added_in_16_bits;
      replay_ms += static_cast<double>(added.forward + added.backward) / kBytesPerMs;
    }
    const double error = replay_ms / job.pytorch_ms - 1;
    RecordProperty(job.model, std::to_string(error));
    EXPECT_NEAR(error, 0, 0.2) << job.model;
    within_a_tenth += std::abs(error) <= 0.1 ? 1 : 0;
  }
  EXPECT_GE(within_a_tenth, 5);
}

Bytes added_by_pooling(const Window& window) {
  Builder net("net", {8, 32, 32});
  net.pool("pool", net.conv2d("conv", net.input(), 8, same(1, 1)), window);
  return layer_work(net.build(), 4).back().added_in_16_bits.forward;
}

TEST(EagerTraffic, OfPoolingGrowsWithItsWindow) {
  EXPECT_GT(added_by_pooling(same(3, 3)), 0);
  EXPECT_EQ(9 * added_by_pooling(same(5, 5)), 25 * added_by_pooling(same(3, 3)));
}

TEST(EagerTraffic, HasNoCastsIn32BitsAndNothingForAConvolutionWithoutBias) {
  Builder net("net", {8, 4, 4});
  net.linear("fc", net.conv2d("conv", net.input(), 8, same(3, 3), {.bias = false}), 16);
  const std::vector<LayerWork> works = layer_work(net.build(), 4);
  EXPECT_EQ(works.front().added_in_16_bits.forward, 0);
  EXPECT_GT(works.back().added_in_16_bits.forward, 0);
  EXPECT_EQ(works.back().added_in_32_bits.forward, 0);
}

}  // namespace
}  // namespace mergewise
