// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/convolution_plan.hpp"

#include <algorithm>

namespace mergewise {
namespace {

// Winograd and FFT algorithms keep transformed copies, of a few times the tensors' size.
constexpr Bytes kWorkspacePerElement = 16;
constexpr Bytes kMinWorkspace = Bytes{32} << 20;
constexpr Bytes kMaxWorkspace = Bytes{1} << 30;

std::int64_t padded_tensor(std::int64_t elements) { return (elements + 127) / 128 * 128; }

}  // namespace

ConvolutionPlan::ConvolutionPlan(const Convolution& shape)
    : w(padded_tensor(shape.inputs())),
      dy(w + padded_tensor(shape.weights())),
      input_elements(dy + shape.outputs()),
      output_elements(std::max(dy, shape.outputs())),
      workspace(std::clamp(kWorkspacePerElement * input_elements, kMinWorkspace, kMaxWorkspace)) {}

GemmPlan make_gpu_plan(const std::vector<LayerWork>& layers, bool cudnn) {
  GemmPlan plan = make_gemm_plan(layers, kMinGpuRows);
  for (const LayerWork& work : layers) {
    if (!cudnn || !work.convolution) continue;
    const ConvolutionPlan needs(*work.convolution);
    plan.input_floats = std::max(plan.input_floats, needs.input_elements);
    plan.output_floats = std::max(plan.output_floats, needs.output_elements);
    plan.workspace = std::max(plan.workspace, needs.workspace);
  }
  return plan;
}

}  // namespace mergewise
