// SPDX-License-Identifier: Apache-2.0
// Measures a GPU's peak GEMM and copy rates, and compares the compressors with them. A benchmark's
// size is the side of a square GEMM, or else the number of fp32 elements. Small sizes show the
// launch overhead. A benchmark's time is that of its fastest repetition, timed on the GPU.
#include "bench/core/child_process.hpp"
#include "bench/device/cuda/cuda_device.hpp"
#include "bench/micro/block_rig.hpp"
#include "bench/micro/compressor_rig.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "kernels/compute/ceilings.hpp"
#include "kernels/compute/cuda/cuda_compute.hpp"

#include <benchmark/benchmark.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace mergewise {
namespace {

constexpr int kRepetitions = 20;

void report_time(benchmark::State& state, double seconds) {
  for ([[maybe_unused]] auto _ : state) state.SetIterationTime(seconds);
}

void gemm(benchmark::State& state, GemmPrecision precision, std::int64_t side) {
  const auto device = make_cuda_device();
  const MakeCompute make = [&](const std::vector<LayerWork>& layers) {
    return make_cuda_gemm_compute(*device, layers, {}, precision);
  };
  const std::vector<int> sizes{static_cast<int>(side)};
  const double rate = gemm_ceiling(*device, make, sizes, kRepetitions);
  const double flops = square_gemms(sizes).front().forward_flops();
  report_time(state, flops / rate);
  state.SetItemsProcessed(state.iterations() * static_cast<std::int64_t>(flops));
  state.counters["flop/s"] = rate;
}

// Its bytes are those that are read and those that are written.
void copy(benchmark::State& state, std::int64_t elements) {
  const auto device = make_cuda_device();
  const Bytes size = 4 * elements;
  const double rate = copy_ceiling(*device, size, kRepetitions);
  report_time(state, 2 * static_cast<double>(size) / rate);
  state.SetBytesProcessed(state.iterations() * 2 * size);
  state.counters["bytes/s"] = rate;
}

// Messages that are gathered are also decompressed for more ranks than one.
const std::map<std::string, std::uint32_t> kDecodedRanks{
    {"decompress", 1}, {"decompress_8", 8}, {"decompress_64", 64}};

std::vector<std::string> stages_of(const CompressorSpec& spec) {
  if (spec.bits != 0) return {"compress", "reduce", "decompress"};
  if (make_host_compressor(spec)->summed_as()) return {"compress", "decompress"};
  return {"compress", "decompress", "decompress_8", "decompress_64"};
}

// A compressor whose buffers are set up.
class ReadyCompressor {
 public:
  ReadyCompressor(const std::string& id, std::int64_t elements) : id_(id), elements_(elements) {
    constexpr std::uint32_t kRanks = 8;
    const auto count = static_cast<std::size_t>(elements);
    if (compressor_spec(id).bits != 0) {
      blocks_ = std::make_unique<BlockRig>(compressor_spec(id), count, kRanks);
      for (const BlockRig::Stage& stage : blocks_->stages()) stage.enqueue();
    } else {
      messages_ = std::make_unique<CompressorRig>(compressor_spec(id, {}, 1), count);
    }
  }

  [[nodiscard]] bool is(const std::string& id, std::int64_t elements) const {
    return id == id_ && elements == elements_;
  }

  // The bytes are those of the uncompressed gradient. "of copy" is the rate of the bytes that the
  // algorithm must move, relative to the rate of a plain copy.
  void measure(benchmark::State& state, const std::string& name) {
    const BlockRig::Stage stage = prepare(name);
    stage.enqueue();
    stream().synchronize();
    const Bytes gradient = 4 * elements_;
    const double ceiling = copy_ceiling(device(), gradient, kRepetitions);
    const double turns = best_rate(device(), stream(), 1, kRepetitions, stage.enqueue);
    report_time(state, 1 / turns);
    state.SetBytesProcessed(state.iterations() * gradient);
    state.counters[name + " bytes/s"] = turns * static_cast<double>(gradient);
    state.counters[name + " of copy"] = turns * static_cast<double>(stage.least_bytes) / ceiling;
  }

 private:
  BlockRig::Stage prepare(const std::string& name) {
    if (blocks_) {
      const std::vector<BlockRig::Stage> stages = blocks_->stages();
      return *std::ranges::find(stages, name, &BlockRig::Stage::name);
    }
    if (name == "compress") {
      return {"compress", messages_->compress_bytes(), [this] { messages_->compress(); }};
    }
    messages_->gather(kDecodedRanks.at(name), CompressorRig::Sent::kSuccessive);
    return {"decompress", messages_->decompress_bytes(), [this] { messages_->decompress(); }};
  }

  Device& device() { return blocks_ ? blocks_->device() : messages_->device(); }
  Stream& stream() { return blocks_ ? blocks_->stream() : messages_->stream(); }

  std::string id_;
  std::int64_t elements_;
  std::unique_ptr<BlockRig> blocks_;
  std::unique_ptr<CompressorRig> messages_;
};

// A name is ID/SIZE/iterations:1[/STAGE]. Users' filters expect the number of iterations before the
// stage, where the library would not write it.
void add(const std::string& id, std::int64_t size, const std::string& stage,
         std::function<void(benchmark::State&)> function) {
  const std::string name =
      id + "/" + std::to_string(size) + "/iterations:1" + (stage.empty() ? "" : "/" + stage);
  benchmark::RegisterBenchmark(name.c_str(), std::move(function))
      ->UseManualTime()
      ->Unit(benchmark::kMillisecond);
}

// The stages of one compressor and size share `latest`, because its set-up takes far longer than
// they do.
void add_compressor(const std::string& id, std::int64_t elements,
                    std::unique_ptr<ReadyCompressor>& latest) {
  for (const std::string& stage : stages_of(compressor_spec(id))) {
    add(id, elements, stage, [=, &latest](benchmark::State& state) {
      if (!latest || !latest->is(id, elements)) {
        latest.reset();
        latest = std::make_unique<ReadyCompressor>(id, elements);
      }
      latest->measure(state, stage);
    });
  }
}

void add_all(const GpuList& list, std::unique_ptr<ReadyCompressor>& latest) {
  constexpr std::int64_t kSmall = 1000;
  // ci/gpu_check.sh checks the compressors against a target rate from this size on.
  constexpr std::int64_t kGoalFrom = 1 << 26;
  constexpr std::int64_t kLarge = 100'000'000;  // about BERT-base's
  for (const auto precision :
       {GemmPrecision::kFp32, GemmPrecision::kTf32, GemmPrecision::kBf16, GemmPrecision::kFp16}) {
    if (!unsupported_by_gpu(list.gpus.front(), precision).empty()) continue;
    for (const std::int64_t side : {16, 8192}) {
      add(std::string("gemm_") + to_string(precision), side, "",
          [=](benchmark::State& state) { gemm(state, precision, side); });
    }
  }
  for (const std::int64_t elements : {kSmall, kLarge})
    add("copy", elements, "", [=](benchmark::State& state) { copy(state, elements); });
  for (const std::string& id : compressor_ids()) {
    if (id == "none") continue;
    for (const std::int64_t elements : {kSmall, kGoalFrom, kLarge})
      add_compressor(id, elements, latest);
  }
}

// Lets a filter that ends a name with '$' select all stages of that name.
std::string with_optional_stages(const std::string& filter) {
  std::string widened;
  for (const char c : filter) {
    if (c == '$') widened += "(/compress|/reduce|/decompress(_8|_64)?)?(/manual_time)?";
    widened += c;
  }
  return widened;
}

// Returns the flag with which every benchmark has one iteration. Version 1.8 added both
// SkipWithMessage() and the units of that flag.
template <typename State = benchmark::State>
const char* one_iteration_flag() {
  const bool has_units = requires(State& state) { state.SkipWithMessage(""); };
  return has_units ? "--benchmark_min_time=1x" : "--benchmark_min_time=0";
}

int run(std::vector<std::string> words) {
  const GpuList list = list_gpus();
  if (list.gpus.empty()) {
    std::fprintf(stderr, "micro_gpu: no GPU can be used: %s\n", list.reason.c_str());
    return 2;
  }
  std::unique_ptr<ReadyCompressor> latest;
  add_all(list, latest);
  words.emplace_back(one_iteration_flag());
  std::vector<char*> argv = argv_of(words);
  auto argc = static_cast<int>(words.size());
  benchmark::Initialize(&argc, argv.data());
  if (benchmark::ReportUnrecognizedArguments(argc, argv.data())) return 2;
  benchmark::RunSpecifiedBenchmarks(with_optional_stages(benchmark::GetBenchmarkFilter()));
  benchmark::Shutdown();
  return 0;
}

}  // namespace
}  // namespace mergewise

int main(int argc, char** argv) { return mergewise::run({argv, argv + argc}); }
