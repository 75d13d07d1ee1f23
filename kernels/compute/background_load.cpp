// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/background_load.hpp"

#include <fmt/format.h>

#include <array>

namespace mergewise {
namespace {

struct LoadShape {
  std::int64_t edge;         // of the matrices
  std::int64_t activations;  // the floats that the memory pass reads, and again those it writes
};

// The order is that of LoadSize. A GPU's pass exceeds the L2 cache of an H100.
constexpr std::array<LoadShape, 3> kLoadShapes{{{8, 1 << 6}, {256, 1 << 21}, {4096, 1 << 24}}};

}  // namespace

BackgroundLoad background_load(LoadSize size) {
  const auto [edge, activations] = kLoadShapes.at(static_cast<std::size_t>(size));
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
  return {{product, pass},
          {{1}, {0}},
          fmt::format("products of {0} x {0} x {0} and memory passes over {1}", edge,
                      human_bytes(swept))};
}

}  // namespace mergewise
