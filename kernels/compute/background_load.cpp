// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/background_load.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>

namespace mergewise {
namespace {

struct LoadShape {
  std::int64_t edge;         // of the matrices
  std::int64_t activations;  // the floats that the memory pass reads, and again those it writes
};

// The order is that of LoadSize.
constexpr std::array<LoadShape, 2> kLoadShapes{{{8, 1 << 6}, {256, 1 << 21}}};
// An H100 needs longer for these than its host needs to launch them.
constexpr LoadShape kGpuProbe{2048, 1 << 24};
constexpr Nanoseconds kTypicalKernel = 150e3;
// A pass then lasts about 3 ms, which leaves a sleeping thread time to enqueue the next one.
constexpr std::size_t kGpuLayerPairs = 4;

BackgroundLoad load_of(const LoadShape& shape, std::size_t pairs) {
  const auto [edge, activations] = shape;
  const Bytes swept = Bytes{2} * 4 * activations;
  LayerWork product;
  product.layer = "product";
  product.kind = LayerKind::kLinear;
  product.forward = {{.m = edge, .n = edge, .k = edge}};
  product.input_elements = product.output_elements = product.parameters = edge * edge;
  LayerWork pass;
  pass.layer = "pass";
  pass.kind = LayerKind::kActivation;
  pass.input_elements = pass.output_elements = activations;
  pass.forward_bytes = pass.backward_bytes = swept;
  BackgroundLoad load{{},
                      {{}, {0}},
                      fmt::format("products of {0} x {0} x {0} and memory passes over {1}", edge,
                                  human_bytes(swept))};
  for (std::size_t i = 0; i < pairs; ++i) load.layers.insert(load.layers.end(), {product, pass});
  for (std::size_t layer = load.layers.size() - 1; layer > 0; --layer)
    load.backward_layers.front().push_back(layer);
  return load;
}

// The shortest round counts, because the first one also loads the kernel and raises the clocks.
Nanoseconds time_forward_step(Device& device, Compute& compute, std::size_t step) {
  constexpr int kRounds = 4;
  constexpr int kLaunches = 8;
  const auto begin = device.create_event();
  const auto end = device.create_event();
  const auto stream = device.create_stream(StreamRole::kCompute);
  Stamp shortest = std::numeric_limits<Stamp>::max();
  for (int round = 0; round < kRounds; ++round) {
    stream->record(*begin);
    for (int launch = 0; launch < kLaunches; ++launch) compute.forward(*stream, step);
    stream->record(*end);
    stream->synchronize();
    shortest = std::min(shortest, end->stamp() - begin->stamp());
  }
  return std::max(static_cast<double>(shortest) / kLaunches, 1.0);
}

// Returns `size` times `factor` as a multiple of `unit`, and at most twice `size`.
std::int64_t scaled_size(std::int64_t size, double factor, std::int64_t unit) {
  const double units =
      static_cast<double>(size) * std::min(factor, 2.0) / static_cast<double>(unit);
  return std::max<std::int64_t>(std::llround(units), 1) * unit;
}

}  // namespace

BackgroundLoad background_load(LoadSize size) {
  return load_of(kLoadShapes.at(static_cast<std::size_t>(size)), 1);
}

BackgroundLoad gpu_background_load(
    Device& device, const std::function<std::unique_ptr<Compute>(const BackgroundLoad&)>& make) {
  const auto probe = make(load_of(kGpuProbe, 1));
  device.anchor_clock();
  const double product = kTypicalKernel / time_forward_step(device, *probe, 0);
  const double pass = kTypicalKernel / time_forward_step(device, *probe, 1);
  return load_of({scaled_size(kGpuProbe.edge, std::cbrt(product), 128),
                  scaled_size(kGpuProbe.activations, pass, 1 << 20)},
                 kGpuLayerPairs);
}

}  // namespace mergewise
