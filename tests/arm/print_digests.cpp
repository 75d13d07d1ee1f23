// SPDX-License-Identifier: Apache-2.0
// Usage: print_digests PROFILE... Prints every strategy's plan for each profile, and digests of
// every compressor's messages and means. The output must not depend on the CPU's architecture.
#include "bench/core/compressor_table.hpp"
#include "bench/core/error.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/strategies/registry.hpp"
#include "kernels/capi/mergewise.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>
#include <cmath>
#include <cstring>
#include <limits>
#include <numeric>
#include <random>
#include <span>
#include <stdexcept>

namespace mergewise {
namespace {

constexpr std::array<std::uint64_t, 3> kTensors = {70001, 3, 4096};
constexpr std::size_t kElements = std::accumulate(kTensors.begin(), kTensors.end(), 0UL);

// The values are whole numbers of up to `bits` bits, times 2 to the power of `exponent`.
struct Gradient {
  const char* name;
  int bits;
  int exponent;
  bool overflowed = false;
};
constexpr std::array<Gradient, 6> kGradients = {{{"usual", 24, -26},
                                                 {"ties", 3, 0},
                                                 {"zero", 0, 0},
                                                 {"subnormal", 20, -149},
                                                 {"large", 24, 30},
                                                 {"overflowed", 24, -26, true}}};

std::vector<float> draw(const Gradient& gradient, std::uint32_t seed) {
  std::mt19937 random(seed);
  std::vector<float> values(kElements);
  for (float& value : values) {
    value = std::ldexp(static_cast<float>(random() % (1U << gradient.bits)), gradient.exponent);
    if (random() % 2 == 0) value = -value;
  }
  if (gradient.overflowed) values[77] = std::numeric_limits<float>::infinity();
  return values;
}

// This is FNV-1a.
std::uint64_t digest(std::span<const std::byte> bytes) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const std::byte byte : bytes)
    hash = (hash ^ std::to_integer<unsigned>(byte)) * 0x100000001b3;
  return hash;
}

// The sign and the payload of a NaN depend on the architecture, so the messages of a gradient that
// overflowed are compared only by what they decode to.
void print_kernel(const std::string& name, const Gradient& gradient,
                  std::span<const std::byte> messages, std::vector<float> mean) {
  for (float& value : mean) {
    if (std::isnan(value)) value = std::numeric_limits<float>::quiet_NaN();
  }
  fmt::print("kernel {} {}: {:x} {:x}\n", name, gradient.name,
             gradient.overflowed ? 0 : digest(messages), digest(std::as_bytes(std::span(mean))));
}

void require(int status) {
  if (status != 0) throw std::runtime_error(mw_error());
}

// The second iteration depends on the error-feedback state of the first.
void print_codec(const char* id, const Gradient& gradient) {
  const std::array<std::uint8_t, 3> vectors = {0, 1, 0};
  MwCodec* codec = nullptr;
  require(mw_open(id, 2, 0, kTensors.size(), kTensors.data(), vectors.data(), 0, &codec));
  std::array<std::vector<float>, 2> states;
  for (const std::uint32_t iteration : {0U, 1U}) {
    MwFormat format{};
    require(mw_format(codec, iteration, &format));
    std::vector<std::byte> messages(2 * format.message_bytes);
    std::vector<std::byte> scratch(format.scratch_bytes);
    std::vector<std::byte> shared(format.shared_scratch_bytes);
    std::memcpy(scratch.data(), mw_layout(codec), format.layout_bytes);
    std::vector<float> values;
    MwCall call{};
    call.scratch = scratch.data();
    call.shared_scratch = shared.data();
    call.iteration = iteration;
    for (const std::uint32_t rank : {1U, 0U}) {
      values = draw(gradient, 2 * iteration + rank);
      states.at(rank).resize(kElements * format.state_floats);
      call.values = values.data();
      call.state = states.at(rank).data();
      call.messages = &messages[rank * format.message_bytes];
      call.rank = rank;
      require(mw_compress(codec, &call));
    }
    require(mw_decompress(codec, &call));
    print_kernel(fmt::format("{} {}", id, iteration), gradient, messages, values);
  }
  mw_close(codec);
}

void print_blocks(const CompressorRow& row, const Gradient& gradient) {
  const std::array<std::uint32_t, 3> ids = {0, 1, 2};
  MwBlocks* blocks = nullptr;
  require(mw_blocks_open(row.bits, 2, kTensors.size(), kTensors.data(), ids.data(), &blocks));
  std::vector<float> values = draw(gradient, 0);
  std::vector<std::byte> shares(kElements * sizeof(float));
  std::vector<std::byte> reduced(shares.size());
  const auto run = [blocks](auto kernel, const void* input, void* output, std::uint32_t inputs) {
    MwBlocksCall call{};
    call.input = input;
    call.output = output;
    call.share_count = 2;
    call.inputs = inputs;
    call.factor = 3;
    require(kernel(blocks, &call));
  };
  run(mw_blocks_encode, values.data(), shares.data(), 1);
  run(mw_blocks_decode, shares.data(), values.data(), 1);
  print_kernel(fmt::format("{} encoded", row.id), gradient, shares, values);
  // The two shares have one size, so they can stand for two ranks' copies of the first.
  run(mw_blocks_reduce, shares.data(), reduced.data(), 2);
  run(mw_blocks_decode, reduced.data(), values.data(), 1);
  print_kernel(fmt::format("{} reduced", row.id), gradient, reduced, values);
  mw_blocks_close(blocks);
}

void print_plans(const char* file) {
  const Profile profile = load_profile(file);
  const TimeModel model(profile);
  for (const std::string& id : strategy_ids()) {
    try {
      const MergePlan plan = make_strategy(id)->plan(model, {});
      fmt::print("plan {} {}: {} {:a}\n", id, file, fmt::join(plan.ends(), ","),
                 predict_iteration(model, plan));
    } catch (const Error& error) {
      fmt::print("rejected {} {}: {}\n", id, file, error.what());
    }
  }
}

}  // namespace
}  // namespace mergewise

int main(int argc, char** argv) try {
  for (int i = 1; i < argc; ++i) mergewise::print_plans(argv[i]);
  for (const auto& row : std::span(mergewise::compressor_table()).subspan(1)) {
    for (const auto& gradient : mergewise::kGradients) {
      if (row.bits == 0) {
        mergewise::print_codec(row.id, gradient);
      } else {
        mergewise::print_blocks(row, gradient);
      }
    }
  }
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
