// SPDX-License-Identifier: Apache-2.0
// Measures a GPU's peak GEMM and copy rates, and compares the compressors with them. A benchmark's
// argument is the side of a square GEMM, or else the number of fp32 elements. Small sizes show the
// launch overhead. Each rate is that of the fastest repetition, timed on the GPU.
#include "bench/device/cuda/cuda_device.hpp"
#include "bench/micro/block_rig.hpp"
#include "bench/micro/compressor_rig.hpp"
#include "kernels/compute/ceilings.hpp"
#include "kernels/compute/cuda/cuda_compute.hpp"

#include <benchmark/benchmark.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

namespace mergewise {
namespace {

constexpr int kRepetitions = 20;

void gemm(benchmark::State& state, GemmPrecision precision) {
  const auto device = make_cuda_device();
  const MakeCompute make = [&](const std::vector<LayerWork>& layers) {
    return make_cuda_gemm_compute(*device, layers, {}, precision);
  };
  double rate = 0;
  for (auto _ : state) {
    rate = gemm_ceiling(*device, make, {static_cast<int>(state.range())}, kRepetitions);
  }
  state.counters["flop/s"] = rate;
}

void copy(benchmark::State& state) {
  const auto device = make_cuda_device();
  double rate = 0;
  for (auto _ : state) rate = copy_ceiling(*device, 4 * state.range(), kRepetitions);
  state.counters["bytes/s"] = rate;
}

// "bytes/s" counts the uncompressed gradient. "of copy" is the rate of the bytes that one pass must
// move, relative to the rate of a plain copy.
template <typename Rig, typename Work>
void measure(benchmark::State& state, Rig& rig, const std::string& name, std::uint64_t moved,
             const Work& work) {
  const Bytes gradient = 4 * state.range();
  const double ceiling = copy_ceiling(rig.device(), gradient, kRepetitions);
  const double turns = best_rate(rig.device(), rig.stream(), 1, kRepetitions, work);
  state.counters[name + " bytes/s"] = turns * static_cast<double>(gradient);
  state.counters[name + " of copy"] = turns * static_cast<double>(moved) / ceiling;
}

void compressor(benchmark::State& state, const std::string& id) {
  CompressorRig rig(id, static_cast<std::size_t>(state.range()));
  for (auto _ : state) {
    measure(state, rig, "compress", rig.compress_bytes(), [&] { rig.compress(); });
    measure(state, rig, "decompress", rig.decompress_bytes(), [&] { rig.decompress(); });
  }
}

void block_compressor(benchmark::State& state, const std::string& id) {
  constexpr std::uint32_t kRanks = 8;
  BlockRig rig(compressor_spec(id), static_cast<std::size_t>(state.range()), kRanks);
  for (auto _ : state) {
    for (const BlockRig::Stage& stage : rig.stages()) {
      measure(state, rig, stage.name, stage.least_bytes, stage.enqueue);
    }
  }
}

template <typename Function, typename... Arguments>
void add(const std::string& name, const std::vector<std::int64_t>& sizes, Function function,
         Arguments... arguments) {
  auto* const benchmark = benchmark::RegisterBenchmark(name.c_str(), function, arguments...);
  benchmark->Iterations(1)->Unit(benchmark::kMillisecond);
  for (const std::int64_t size : sizes) benchmark->Arg(size);
}

int run(int argc, char** argv) {
  const GpuList list = list_gpus();
  if (list.gpus.empty()) {
    std::fprintf(stderr, "micro_gpu: no GPU can be used: %s\n", list.reason.c_str());
    return 2;
  }
  constexpr std::int64_t kSmall = 1000;
  // ci/gpu_check.sh checks the compressors against a target rate from this size on.
  constexpr std::int64_t kGoalFrom = 1 << 26;
  constexpr std::int64_t kLarge = 100'000'000;  // about BERT-base's
  for (const auto precision :
       {GemmPrecision::kFp32, GemmPrecision::kTf32, GemmPrecision::kBf16, GemmPrecision::kFp16}) {
    if (!unsupported_by_gpu(list.gpus.front(), precision).empty()) continue;
    add(std::string("gemm_") + to_string(precision), {16, 8192}, gemm, precision);
  }
  add("copy", {kSmall, kLarge}, copy);
  for (const std::string& id : compressor_ids()) {
    if (id == "none") continue;
    add(id, {kSmall, kGoalFrom, kLarge},
        compressor_spec(id).bits != 0 ? block_compressor : compressor, id);
  }
  benchmark::Initialize(&argc, argv);
  if (benchmark::ReportUnrecognizedArguments(argc, argv)) return 2;
  benchmark::RunSpecifiedBenchmarks();
  benchmark::Shutdown();
  return 0;
}

}  // namespace
}  // namespace mergewise

int main(int argc, char** argv) { return mergewise::run(argc, argv); }
