// SPDX-License-Identifier: Apache-2.0
// GPT-2, Llama and ViT against their recordings and the papers' counts, and their times in bf16.
#include "bench/core/error.hpp"
#include "tests/support/paths.hpp"
#include "workloads/roofline.hpp"
#include "workloads/workload.hpp"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

#include <fstream>
#include <iterator>
#include <string>

namespace mergewise {
namespace {

using testing::HasSubstr;

Accelerator shipped_gpu(const std::string& id) {
  return load_accelerator(id, test::source_path("configs/accelerators"));
}

std::int64_t attention_macs(const Model& model) {
  std::int64_t sum = 0;
  for (const Layer& layer : model.layers) {
    for (const Gemm& gemm : layer.gemms)
      sum += layer.kind == LayerKind::kAttention ? gemm.macs() : 0;
  }
  return sum;
}

class RecordedTransformer : public testing::TestWithParam<std::string> {};

TEST_P(RecordedTransformer, HasTheNamesElementsAndReadyOrder) {
  const auto recorded = nlohmann::json::parse(
      std::ifstream(test::source_path("tests/golden/networks/" + GetParam() + ".json")));
  const Model model = build_model(GetParam());
  ASSERT_EQ(model.ready_order.size(), recorded.at("tensors").size());
  for (std::size_t i = 0; i < model.ready_order.size(); ++i) {
    const TensorSpec& tensor = model.tensors[model.ready_order[i]];
    EXPECT_EQ(tensor.name, recorded["tensors"][i].at("name").get<std::string>());
    EXPECT_EQ(tensor.elements(), recorded["tensors"][i].at("elements")) << tensor.name;
  }
}

INSTANTIATE_TEST_SUITE_P(Models, RecordedTransformer,
                         testing::Values("gpt2", "llama_3_2_1b", "llama_3_8b", "vit_b16"));

// A token meets each matrix once, the tied one in the head. An attention has two GEMMs of
// positions x keys x width, where a causal mask hides half of the keys.
TEST(Transformers, DoTheirRealWork) {
  const Model gpt2 = build_model("gpt2");
  EXPECT_EQ(gpt2.total_macs(), 1024LL * (12 * 12 * 768 * 768 + 50257 * 768));
  EXPECT_EQ(attention_macs(gpt2), 12LL * 2 * 1024 * 512 * 768);
  const Model small = build_model("llama_3_2_1b", {.sequence_length = 100});
  EXPECT_EQ(small.total_macs(), 100 * (1235814400LL - 33LL * 2048));
  const Model large = build_model("llama_3_8b");
  EXPECT_EQ(large.total_macs(), 8192 * (8030261248 - 65LL * 4096 - 128256LL * 4096));
  EXPECT_EQ(attention_macs(large), 32LL * 2 * 8192 * 4096 * 4096);
  // torchvision states 17.56 G for its vit_b_16, attention included.
  const Model vit = build_model("vit_b16");
  EXPECT_NEAR(static_cast<double>(vit.total_macs() + attention_macs(vit)), 17.56e9, 0.005e9);
}

TEST(Transformers, RefuseInputsThatDoNotFit) {
  EXPECT_THAT([] { static_cast<void>(build_model("gpt2", {.sequence_length = 1025})); },
              testing::ThrowsMessage<InputError>(HasSubstr("transformer.wpe")));
  EXPECT_THAT([] { static_cast<void>(build_model("vit_b16", {.image_size = 15})); },
              testing::ThrowsMessage<InputError>(HasSubstr("patch_embeddings")));
}

TEST(Bf16, IsLlamasDefaultWhereTheGpuHasIt) {
  const Model llama = build_model("llama_3_2_1b");
  const auto from = [](const Model& model, const char* gpu, const char* arithmetic) {
    return make_workload(model, 256, shipped_gpu(gpu), arithmetic).times_from;
  };
  EXPECT_EQ(from(llama, "a100", ""), "roofline a100 (bf16), not scaled");
  EXPECT_EQ(from(llama, "h100", "tf32"), "roofline h100 (tf32), not scaled");
  EXPECT_EQ(from(llama, "v100", ""), "roofline v100 (fp32), not scaled");
  EXPECT_EQ(from(build_model("gpt2"), "h100", ""), "roofline h100 (tf32), not scaled");
  EXPECT_EQ(from(build_model("resnet50"), "h100", "bf16"), "roofline h100 (bf16), not scaled")
      << "a training in tf32 is no measure for bf16";
  EXPECT_THAT([&] { from(llama, "v100", "bf16"); },
              testing::ThrowsMessage<InputError>(HasSubstr("'v100' has no bf16")));
  EXPECT_THAT([&] { from(llama, "v100", "tf32"); },
              testing::ThrowsMessage<InputError>(HasSubstr("expected fp32 or fp16")));
}

TEST(Bf16, HalvesTheIdealTrafficAddsPyTorchsAndKeepsTheGradients) {
  Accelerator device = shipped_gpu("a100");
  device.layer_overhead_ns = 0;
  device.host_per_tensor_ns = 0;
  device.peak_flops = 1e30;
  device.achieved.clear();
  const Model model = build_model("gpt2");
  const Workload wide = make_workload(model, 1, device);
  device.arithmetic = "bf16";
  const Workload narrow = make_workload(model, 1, device);
  double bytes = 0;
  ASSERT_EQ(narrow.layers.back().layer, "loss");
  for (const LayerWork& work : narrow.layers)
    bytes += static_cast<double>(work.backward_bytes + 2 * work.added_in_16_bits.backward) / 2;
  EXPECT_NEAR(narrow.backward_ns(),
              1e9 * bytes / (device.memory_bytes_per_s * device.bandwidth_fraction), 1);
  EXPECT_EQ(narrow.tensors.back().bytes, wide.tensors.back().bytes);
}

TEST(Bf16, AddsNoTrafficThatAFractionOf32BitsIncludes) {
  const auto over_ideal = [](const char* gpu) {
    const Model model = build_model("densenet121");
    const Accelerator device = shipped_gpu(gpu);
    std::vector<LayerWork> works = layer_work(model, 64);
    const LayerTimes with_traffic = roofline(model, 64, works, *device.bf16);
    const auto norm = std::ranges::find(works, LayerKind::kNorm, &LayerWork::kind);
    norm->added_in_16_bits = norm->added_in_32_bits = {};
    const auto index = static_cast<std::size_t>(norm - works.begin());
    return with_traffic.backward[index] / roofline(model, 64, works, *device.bf16).backward[index];
  };
  EXPECT_NEAR(over_ideal("a100"), 1, 1e-6);
  EXPECT_GT(over_ideal("h200"), 1.5);
}

// Those trainings also recompute activations and communicate, so they must be somewhat slower.
TEST(Bf16, GivesLlamaTheThroughputsOfTheDocumentation) {
  std::ifstream file(test::source_path("docs/validation.md"));
  const std::string text(std::istreambuf_iterator<char>(file), {});
  const auto compare = [&](const char* gpu, std::int64_t batch, double published) {
    const Workload workload = make_workload(build_model("llama_3_8b"), batch, shipped_gpu(gpu));
    const double tokens =
        8192e9 * static_cast<double>(batch) / (workload.forward_ns + workload.backward_ns());
    EXPECT_THAT(tokens / published, testing::AllOf(testing::Gt(1), testing::Lt(1.4)));
    const std::string row = fmt::format("| {} | {} | {} | {:.0f} | {:.2f} |", gpu, batch, published,
                                        tokens, tokens / published);
    EXPECT_NE(text.find(row), std::string::npos) << row;
  };
  compare("a100", 1, 2973);
  compare("h100", 2, 6667);
}

}  // namespace
}  // namespace mergewise
