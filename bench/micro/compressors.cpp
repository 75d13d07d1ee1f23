// SPDX-License-Identifier: Apache-2.0
// Benchmarks the CPU compressors and top_k() on 25 M elements, with one and two threads and each
// instruction set. A copy, a triad and std::nth_element serve as references. Rates count only the
// bytes that must be moved.
#include "bench/core/compressor_spec.hpp"
#include "bench/core/median.hpp"
#include "kernels/blocks/host_blocks.hpp"
#include "kernels/compress/host_compressor.hpp"
#include "kernels/primitives/host/top_k.hpp"

#include <benchmark/benchmark.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <span>
#include <string>
#include <vector>

namespace mergewise {
namespace {

constexpr std::int64_t kElements = 25'000'000;
constexpr std::int64_t kSelected = kElements / 1000;

void count_bytes(benchmark::State& state, std::int64_t bytes_per_element) {
  state.SetBytesProcessed(state.iterations() * kElements * bytes_per_element);
}

std::vector<std::size_t> resnet_50_sizes();

// Has as many elements as ResNet-50's gradients, which is slightly more than kElements.
const std::vector<float>& gradient() {
  static const std::vector<float> kValues = [] {
    std::mt19937_64 random(1);
    std::normal_distribution<float> normal;
    const std::vector<std::size_t> sizes = resnet_50_sizes();
    std::vector<float> made(std::ranges::fold_left(sizes, std::size_t{0}, std::plus()));
    for (float& value : made) value = normal(random);
    return made;
  }();
  return kValues;
}

const std::vector<float>& normal_values() {
  static const std::vector<float> kValues(gradient().begin(), gradient().begin() + kElements);
  return kValues;
}

const std::vector<float>& zeros() {
  static const std::vector<float> kValues(kElements);
  return kValues;
}

void copy(benchmark::State& state) {
  const std::vector<float>& from = normal_values();
  std::vector<float> to(kElements);
  for (auto _ : state) {
    std::ranges::copy(from, to.begin());
    benchmark::ClobberMemory();
  }
  count_bytes(state, 8);
}

struct Triad {
  const std::vector<float>& b = normal_values();
  std::vector<float> c = std::vector<float>(kElements, 1.0F);
  std::vector<float> a = std::vector<float>(kElements);

  void run() {
    for (std::size_t i = 0; i < a.size(); ++i) a[i] = b[i] + 3.0F * c[i];
    benchmark::ClobberMemory();
  }
};

void triad(benchmark::State& state) {
  Triad triad;
  for (auto _ : state) triad.run();
  count_bytes(state, 12);
}

template <typename Work>
double seconds_of(const Work& work) {
  const auto start = std::chrono::steady_clock::now();
  work();
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}

// Measures the triad's current rate in bytes per second, as the median of five runs.
double triad_rate() {
  static Triad triad;
  triad.run();
  std::array<double, 5> seconds{};
  for (double& took : seconds) took = seconds_of([] { triad.run(); });
  return 12.0 * static_cast<double>(kElements) / median(seconds);
}

// The time includes making the copy of the magnitudes.
void nth_element(benchmark::State& state) {
  const std::vector<float>& values = normal_values();
  std::vector<float> magnitudes(kElements);
  for (auto _ : state) {
    std::ranges::transform(values, magnitudes.begin(),
                           [](float value) { return std::fabs(value); });
    std::nth_element(magnitudes.begin(), magnitudes.begin() + (kSelected - 1), magnitudes.end(),
                     std::greater<>());
    benchmark::DoNotOptimize(magnitudes[kSelected - 1]);
  }
  count_bytes(state, 4);
}

void select(benchmark::State& state, const std::vector<float>& values, std::int64_t k,
            HostRun how) {
  std::vector<std::int32_t> indices(static_cast<std::size_t>(k));
  std::vector<float> selected(indices.size());
  TopKScratch<std::int32_t> scratch;
  for (auto _ : state) {
    benchmark::DoNotOptimize(
        top_k<std::int32_t>(values, k, indices, selected, scratch, how).selected);
  }
  count_bytes(state, 4);
  state.counters["scratch"] =
      benchmark::Counter(static_cast<double>(TopKScratch<std::int32_t>::bytes(
                             kElements, k, how.pool != nullptr ? how.pool->size() : 1)),
                         benchmark::Counter::kDefaults, benchmark::Counter::kIs1024);
}

using Values = const std::vector<float>& (*)();

void register_top_k(const std::string& name, Values values, std::int64_t k) {
  for (const Isa isa : available_isas()) {
    for (const int threads : {1, 2}) {
      const std::string full = name + "/" + isa_name(isa) + "/threads:" + std::to_string(threads);
      benchmark::RegisterBenchmark(full.c_str(),
                                   [values, k, isa, threads](benchmark::State& state) {
                                     ThreadPool pool(threads);
                                     select(state, values(), k, {isa, &pool});
                                   })
          ->Unit(benchmark::kMillisecond)
          ->UseRealTime();
    }
  }
}

// Convolutions, each with two vectors for its normalisation, and a classifier.
std::vector<std::size_t> resnet_50_sizes() {
  std::vector<std::size_t> sizes;
  const auto convolution = [&sizes](std::size_t in, std::size_t out, std::size_t kernel) {
    for (const std::size_t size : {in * out * kernel * kernel, out, out}) sizes.push_back(size);
  };
  convolution(3, 64, 7);
  std::size_t in = 64;
  std::size_t width = 64;
  for (const int blocks : {3, 4, 6, 3}) {
    for (int block = 0; block < blocks; ++block) {
      convolution(in, width, 1);
      convolution(width, width, 3);
      convolution(width, 4 * width, 1);
      if (block == 0) convolution(in, 4 * width, 1);
      in = 4 * width;
    }
    width *= 2;
  }
  for (const std::size_t size : {in * 1000, std::size_t{1000}}) sizes.push_back(size);
  return sizes;
}

constexpr std::uint32_t kRanks = 4;

// What must move for each element, in bytes: every input is read once and every output written
// once. Where a scale must be known before the first code, the gradient (and the residual) are read
// twice; QSGD's buckets stay in a cache meanwhile. What is sent of k elements is left out.
struct CompressorCase {
  const char* id;
  const char* memory;
  double compress;
  double decompress;   // kRanks messages, or their sum
  double density = 0;  // 0: the default, if it has one
};

constexpr double kBit = 1.0 / 8;
constexpr std::array kCompressorCases{
    CompressorCase{"fp16", "none", 4 + 2, 2 + 4},
    CompressorCase{"fp16", "residual", 8 + 4 + 2, 2 + 4},
    CompressorCase{"bf16", "none", 4 + 2, 2 + 4},
    CompressorCase{"signsgd", "none", 4 + kBit, kRanks * kBit + 4},
    CompressorCase{"signum", "momentum", 8 + 4 + kBit, kRanks * kBit + 4},
    CompressorCase{"ef_signsgd", "residual", 2 * 8 + 4 + kBit, kRanks * kBit + 4},
    CompressorCase{"onebit", "residual", 2 * 8 + 4 + kBit, kRanks * kBit + 4},
    CompressorCase{"qsgd", "none", 4 + 1, kRanks + 4},
    CompressorCase{"qsgd", "residual", 8 + 4 + 1, kRanks + 4},
    CompressorCase{"terngrad", "none", 2 * 4 + 2 * kBit, 2 * kRanks * kBit + 4},
    CompressorCase{"terngrad", "residual", 2 * 8 + 4 + 2 * kBit, 2 * kRanks * kBit + 4},
    CompressorCase{"topk", "none", 4, 4},
    CompressorCase{"topk", "residual", 8 + 4, 4},
    CompressorCase{"dgc", "velocity", 4 + 8 + 8, 4},
    CompressorCase{"randk", "residual", 8 + 4, 4},
    CompressorCase{"topk", "none", 4, 4, 0.01},
    CompressorCase{"topk", "residual", 8 + 4, 4, 0.01},
    CompressorCase{"dgc", "velocity", 4 + 8 + 8, 4, 0.01},
    CompressorCase{"randk", "residual", 8 + 4, 4, 0.01},
};

CompressorSpec spec_of(const CompressorCase& variant) {
  std::map<std::string, OptionValue> given{{"memory", std::string(variant.memory)}};
  if (variant.density > 0) given["density"] = variant.density;
  return compressor_spec(variant.id, Options(given), 1);
}

// All that a compressor works on.
struct Work {
  Work(const CompressorCase& variant, const std::vector<std::size_t>& sizes, HostRun run)
      : group(0, sizes),
        compressor(make_host_compressor(spec_of(variant), run)),
        memory(compressor->state_floats() * group.elements()),
        message(compressor->message_bytes(group)),
        messages(message.size() * (compressor->summed_as() ? 1 : kRanks)),
        scratch(compressor->scratch_bytes(group) / sizeof(double) + 1),
        mean(group.elements()) {}

  void compress(std::uint32_t iteration) { compress({iteration, 0, kRanks}, gradient()); }
  // Fills the receive buffer with a different message for each rank, so that majority votes have
  // ties.
  void receive() {
    const std::size_t one = message.size();
    received.assign(compressor->has_variable_size() ? kRanks : 0, facts.bytes);
    std::vector<float> other = gradient();
    for (std::uint16_t rank = 0; rank * one < messages.size(); ++rank) {
      compress({0, rank, kRanks}, other);
      std::copy_n(message.begin(), one, messages.begin() + static_cast<std::ptrdiff_t>(rank * one));
      if (compressor->has_variable_size()) received[rank] = facts.bytes;
      std::rotate(other.begin(), other.begin() + 8191, other.end());
    }
  }
  void decompress(std::uint32_t iteration) {
    compressor->decompress(group, {iteration, 0, kRanks}, messages, received, mean);
  }

  void compress(const CompressStep& step, const std::vector<float>& values) {
    compressor->compress(group, step, values, memory, message,
                         std::as_writable_bytes(std::span(scratch)), facts);
  }

  BucketLayout group;
  std::unique_ptr<Compressor> compressor;
  std::vector<float> memory;
  std::vector<std::byte> message;
  std::vector<std::byte> messages;
  std::vector<double> scratch;
  std::vector<float> mean;
  std::vector<std::uint64_t> received;  // bytes of each message, where they vary
  CompressStats facts;
};

void measure(benchmark::State& state, const CompressorCase& variant, bool compresses,
             const std::vector<std::size_t>& sizes, HostRun run) {
  Work work(variant, sizes, run);
  const double bytes = (compresses ? variant.compress : variant.decompress) *
                       static_cast<double>(work.group.elements());
  const double triad = triad_rate();
  std::uint32_t iteration = 0;
  work.compress(iteration);
  work.receive();
  work.decompress(iteration);
  const auto start = std::chrono::steady_clock::now();
  for (auto _ : state) {
    if (compresses) {
      work.compress(++iteration);
    } else {
      work.decompress(++iteration);
    }
    benchmark::ClobberMemory();
  }
  const double took =
      std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
  const double moved = bytes * static_cast<double>(state.iterations());
  state.SetBytesProcessed(static_cast<std::int64_t>(moved));
  state.counters["of_triad"] = moved / took / triad;
}

void register_compressors(const std::string& layout, const std::vector<std::size_t>& sizes) {
  for (const CompressorCase& variant : kCompressorCases) {
    const std::string density =
        variant.density > 0 ? "/density:" + to_string(OptionValue(variant.density)) : "";
    for (const bool compresses : {true, false}) {
      for (const Isa isa : available_isas()) {
        for (const int threads : {1, 2}) {
          const std::string name = std::string(variant.id) + "_" + variant.memory + "/" +
                                   (compresses ? "compress/" : "decompress/") + layout + "/" +
                                   isa_name(isa) + density + "/threads:" + std::to_string(threads);
          benchmark::RegisterBenchmark(name.c_str(),
                                       [=, &variant](benchmark::State& state) {
                                         ThreadPool pool(threads);
                                         measure(state, variant, compresses, sizes, {isa, &pool});
                                       })
              ->Unit(benchmark::kMillisecond)
              ->UseRealTime();
        }
      }
    }
  }
}

// A triad runs before each call, which also evicts the message from the caches. The rank's own
// shares stand in for those that it would receive.
void measure_blocks(benchmark::State& state, std::uint32_t bits, const std::string& stage,
                    Isa isa) {
  const std::vector<std::size_t> sizes = resnet_50_sizes();
  const BlockLayout layout(bits, kRanks, std::vector<std::uint64_t>(sizes.begin(), sizes.end()));
  const HostBlocks host{.isa = isa};
  std::vector<std::byte> message(layout.message_bytes());
  std::vector<float> output(stage == "reduce" ? layout.share_bytes() / 4 : layout.elements());
  const EncodeBlocks encode{
      .input = gradient().data(), .output = message.data(), .share_count = kRanks};
  const ReduceBlocks reduce{
      message.data(), reinterpret_cast<std::byte*>(output.data()), 0, 0, kRanks, kRanks};
  host.encode(layout, encode);
  const std::size_t moved = message.size() + sizeof(float) * output.size();
  static Triad triad;
  std::vector<double> ratios;
  for (auto _ : state) {
    const double of_triad = 12.0 * kElements / seconds_of([] { triad.run(); });
    const double took = seconds_of([&] {
      if (stage == "encode") host.encode(layout, encode);
      if (stage == "reduce") host.reduce(layout, reduce);
      if (stage == "decode") host.decode(layout, {message.data(), output.data()});
    });
    state.SetIterationTime(took);
    ratios.push_back(static_cast<double>(moved) / took / of_triad);
  }
  state.SetBytesProcessed(state.iterations() * static_cast<std::int64_t>(moved));
  state.counters["of_triad"] = median(ratios);
}

void register_blocks() {
  for (const std::uint32_t bits : {8U, 4U}) {
    for (const std::string stage : {"encode", "reduce", "decode"}) {
      for (const Isa isa : available_isas()) {
        const std::string name = "int" + std::to_string(bits) + "/" + stage + "/" + isa_name(isa);
        benchmark::RegisterBenchmark(name.c_str(), measure_blocks, bits, stage, isa)
            ->Unit(benchmark::kMillisecond)
            ->UseManualTime()
            ->Iterations(15);
      }
    }
  }
}

// compare_compressors.py gives PyTorch the same bucket.
void add_sizes_to_context(const std::string& layout, const std::vector<std::size_t>& sizes) {
  std::string text;
  for (const std::size_t size : sizes) text += (text.empty() ? "" : " ") + std::to_string(size);
  benchmark::AddCustomContext(layout + "_tensors", text);
}

BENCHMARK(copy)->Unit(benchmark::kMillisecond)->UseRealTime();
BENCHMARK(triad)->Unit(benchmark::kMillisecond)->UseRealTime();
BENCHMARK(nth_element)->Unit(benchmark::kMillisecond)->UseRealTime();

}  // namespace
}  // namespace mergewise

int main(int argc, char** argv) {
  // At density 0.001 top-k reads the input once. At density 0.5, or with equal values, it reads it
  // three times.
  mergewise::register_top_k("top_k", mergewise::normal_values, mergewise::kSelected);
  mergewise::register_top_k("top_k_half", mergewise::normal_values, mergewise::kElements / 2);
  mergewise::register_top_k("top_k_zeros", mergewise::zeros, mergewise::kSelected);
  mergewise::register_compressors("resnet50", mergewise::resnet_50_sizes());
  mergewise::register_compressors("one", {mergewise::gradient().size()});
  mergewise::register_blocks();
  mergewise::add_sizes_to_context("resnet50", mergewise::resnet_50_sizes());
  benchmark::Initialize(&argc, argv);
  if (benchmark::ReportUnrecognizedArguments(argc, argv)) return 2;
  benchmark::RunSpecifiedBenchmarks();
  benchmark::Shutdown();
  return 0;
}
