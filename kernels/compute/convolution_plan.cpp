// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/convolution_plan.hpp"

#include "kernels/compute/operand_places.hpp"

#include <algorithm>

namespace mergewise {
namespace {

// Winograd and FFT algorithms keep transformed copies, of a few times the tensors' size.
constexpr Bytes kWorkspacePerElement = 16;
constexpr Bytes kMinWorkspace = Bytes{32} << 20;
constexpr Bytes kMaxWorkspace = Bytes{1} << 30;

// Tensor cores need channels in multiples of eight, so cuDNN's fast algorithms pad a copy of any
// other tensor, such as an image. Without room for it, cuDNN falls back to a far slower one.
Bytes padded_copies(const Convolution& shape) {
  const auto padded = [](std::int64_t elements, std::int64_t channels) -> Bytes {
    constexpr Bytes kWidestElement = 4;
    return channels % 8 == 0 ? 0 : kWidestElement * (elements / channels) * (channels / 8 + 1) * 8;
  };
  return padded(shape.inputs(), shape.in_channels) + padded(shape.outputs(), shape.out_channels);
}

// The kernel moves vectors of up to 8 elements. A short period, such as the output of a loss,
// would leave most threads idle. It is lengthened to a size that still stays in the L2 cache.
MemorySweep in_vectors(const MemorySweep& sweep) {
  constexpr std::int64_t kMinPeriod = std::int64_t{1} << 20;
  const auto whole = [&](std::int64_t elements) {
    return (std::min(std::max(elements, kMinPeriod), sweep.floats) + 7) / 8 * 8;
  };
  return {.floats = whole(sweep.floats),
          .read_period = whole(sweep.read_period),
          .written_period = whole(sweep.written_period),
          .saved_floats = sweep.saved_floats / 8 * 8};
}

// A sweep wraps around, so a longer one needs no more memory. That of a GEMM passes over its
// output.
MemorySweep lengthened(MemorySweep sweep, std::int64_t moved_elements, const LayerWork& work) {
  constexpr std::int64_t kBeyondAnyCache = std::int64_t{1} << 27;
  if (sweep.floats == 0)
    sweep.read_period = sweep.written_period = std::min(work.output_elements, kBeyondAnyCache);
  sweep.floats += moved_elements / 2;
  return sweep;
}

}  // namespace

Bytes convolution_workspace(const Convolution& shape) {
  const std::int64_t elements = shape.inputs() + shape.weights() + shape.outputs();
  return std::max(std::clamp(kWorkspacePerElement * elements, kMinWorkspace, kMaxWorkspace),
                  kMinWorkspace + padded_copies(shape));
}

GemmPlan make_gpu_plan(const std::vector<LayerWork>& layers, bool cudnn, DType stored,
                       Bytes cache_bytes, std::int64_t min_rows) {
  GemmPlan plan = unplaced_plan(layers, min_rows);
  for (std::size_t i = 0; i < layers.size(); ++i) {
    const LayerWork& work = layers[i];
    const PassTraffic& added =
        stored == DType::kFloat32 ? work.added_in_32_bits : work.added_in_16_bits;
    for (const auto& [pass, bytes] :
         {std::pair(&plan.forward[i], added.forward), {&plan.backward[i], added.backward}})
      pass->sweep = in_vectors(lengthened(pass->sweep, bytes / size_of(stored), work));
  }
  place_operands(plan, layers, {.cache_bytes = cache_bytes, .stored = stored, .cudnn = cudnn});
  for (const LayerWork& work : layers) {
    if (cudnn && work.convolution)
      plan.workspace = std::max(plan.workspace, convolution_workspace(*work.convolution));
  }
  return plan;
}

}  // namespace mergewise
