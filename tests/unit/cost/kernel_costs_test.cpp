// SPDX-License-Identifier: Apache-2.0
// Compares the modeled costs of the compression kernels with the times that one H200 measured.
#include "bench/cost/kernel_costs.hpp"

#include "tests/support/paths.hpp"
#include "workloads/workload.hpp"

#include <gtest/gtest.h>

#include <fstream>
#include <sstream>
#include <string>

namespace mergewise {
namespace {

CompressorSpec spec_of(const std::string& text) {
  std::istringstream words(text);
  std::string id;
  std::getline(words, id, ',');
  Options options;
  for (std::string word; std::getline(words, word, ',');) {
    const auto [option, value] = parse_assignment(word);
    options.set(option, value);
  }
  return compressor_spec(id, options);
}

TEST(KernelCosts, AreWithinAFifthOfTheTimesOfAnH200) {
  const Accelerator h200 = load_accelerator("h200", test::source_path("configs/accelerators"));
  const KernelDevice device{
      .name = h200.name,
      .bytes_per_s = h200.memory_bytes_per_s * h200.bandwidth_fraction,
      .compression_bytes_per_s = h200.memory_bytes_per_s * h200.compression_bandwidth_fraction};
  std::ifstream table(test::source_path("tests/golden/h200_kernel_times.tsv"));
  int compared = 0;
  for (std::string line; std::getline(table, line);) {
    if (line.starts_with('#')) continue;
    std::istringstream fields(line);
    std::string compressor;
    std::string stage;
    int ranks = 0;
    int other_launches = 0;
    Bytes elements = 0;
    double us = 0;
    ASSERT_TRUE(fields >> compressor >> stage >> ranks >> other_launches >> elements >> us) << line;
    const CompressorCost cost = modeled_cost(spec_of(compressor), DType::kFloat32, ranks, device);
    const CostModel& model = stage == "compress" ? cost.compress
                             : stage == "reduce" ? cost.reduce
                                                 : cost.decompress;
    EXPECT_NEAR((model(4 * elements) + other_launches * kLaunchNs) / 1e3, us, 0.2 * us) << line;
    ++compared;
  }
  EXPECT_GT(compared, 200);
}

}  // namespace
}  // namespace mergewise
