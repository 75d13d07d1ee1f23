// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/convolution_plan.hpp"

#include <algorithm>

namespace mergewise {
namespace {

// Winograd and FFT algorithms keep transformed copies, of a few times the tensors' size.
constexpr Bytes kWorkspacePerElement = 16;
constexpr Bytes kMinWorkspace = Bytes{32} << 20;
constexpr Bytes kMaxWorkspace = Bytes{1} << 30;

// The kernel moves vectors of up to 8 elements. A short period, such as the output of a loss,
// would leave most threads idle. It is lengthened to a size that still stays in the L2 cache.
MemorySweep in_vectors(const MemorySweep& sweep) {
  constexpr std::int64_t kMinPeriod = std::int64_t{1} << 20;
  const auto whole = [&](std::int64_t elements) {
    return (std::min(std::max(elements, kMinPeriod), sweep.floats) + 7) / 8 * 8;
  };
  return {whole(sweep.floats), whole(sweep.read_period), whole(sweep.written_period)};
}

std::int64_t padded_tensor(std::int64_t elements) { return (elements + 127) / 128 * 128; }

}  // namespace

ConvolutionPlan::ConvolutionPlan(const Convolution& shape)
    : w(padded_tensor(shape.inputs())),
      dy(w + padded_tensor(shape.weights())),
      input_elements(dy + shape.outputs()),
      output_elements(std::max(dy, shape.outputs())),
      workspace(std::clamp(kWorkspacePerElement * input_elements, kMinWorkspace, kMaxWorkspace)) {}

GemmPlan make_gpu_plan(const std::vector<LayerWork>& layers, bool cudnn, DType stored,
                       std::int64_t min_rows) {
  GemmPlan plan = make_gemm_plan(layers, min_rows);
  plan.input_floats = plan.output_floats = 0;
  const auto make_room = [&plan](std::int64_t inputs, std::int64_t outputs, DType dtype) {
    plan.input_floats = std::max(plan.input_floats, (inputs * size_of(dtype) + 3) / 4);
    plan.output_floats = std::max(plan.output_floats, (outputs * size_of(dtype) + 3) / 4);
  };
  for (auto* const passes : {&plan.forward, &plan.backward}) {
    for (GemmPass& pass : *passes) {
      pass.sweep = in_vectors(pass.sweep);
      // Embeddings stay in fp32, as under autocast.
      make_room(pass.input_floats(), pass.output_floats(),
                pass.lookup.positions > 0 ? DType::kFloat32 : stored);
    }
  }
  for (const LayerWork& work : layers) {
    if (!cudnn || !work.convolution) continue;
    const ConvolutionPlan needs(*work.convolution);
    // A transposed convolution has the same three tensors.
    make_room(needs.input_elements, needs.output_elements, stored);
    plan.workspace = std::max(plan.workspace, needs.workspace);
  }
  return plan;
}

}  // namespace mergewise
