// SPDX-License-Identifier: Apache-2.0
#include "workloads/eager_traffic.hpp"

#include <algorithm>

namespace mergewise {
namespace {

// These three are fitted to seven models on one H200, in bf16 and channels-last. They count a
// kernel that is slower than the memory as one that moves more.
constexpr double kPerPooledElement = 7.5;
constexpr double kStridedPasses = 2.2;
constexpr double kAroundLinear = 3.8;
// The logits are converted to fp32, which has twice the bytes, and take two kernels.
constexpr double kLossPasses = 4;
constexpr double kFp32Bytes = 4;

struct Elements {
  double forward = 0;
  double backward = 0;
};

// The windows of older files are unknown. They cover the input once, or else are 3 x 3 with
// stride 1.
double pooled_elements(const Layer& layer) {
  if (layer.pooled > 0) return static_cast<double>(layer.pooled);
  return static_cast<double>(layer.inputs > layer.outputs() ? layer.inputs : 9 * layer.outputs());
}

Elements added_elements(const Layer& layer, const LayerWork& work, bool is_loss,
                        Bytes element_bytes) {
  const auto times_ideal = [&](double factor) {
    return Elements{
        .forward = (factor - 1) * static_cast<double>(work.forward_bytes) / kFp32Bytes,
        .backward = (factor - 1) * static_cast<double>(work.backward_bytes) / kFp32Bytes};
  };
  const auto in_each_pass = [](double elements) {
    return Elements{.forward = elements, .backward = elements};
  };
  const auto inputs = static_cast<double>(work.input_elements);
  const auto outputs = static_cast<double>(work.output_elements);
  const double widening = kFp32Bytes / static_cast<double>(element_bytes);
  if (is_loss) return times_ideal(kLossPasses / 2 * widening);
  switch (layer.kind) {
    case LayerKind::kPool: {
      const double samples =
          outputs / static_cast<double>(std::max<std::int64_t>(layer.outputs(), 1));
      return in_each_pass(kPerPooledElement * samples * pooled_elements(layer));
    }
    case LayerKind::kNorm: {
      // Only a batch norm reads its input twice.
      const bool is_batch_norm = layer.activations >= 2 * layer.inputs + layer.outputs();
      return times_ideal(is_batch_norm ? kStridedPasses : 1);
    }
    case LayerKind::kConcat:
      return times_ideal(kStridedPasses);
    case LayerKind::kConv: {
      // A kernel of its own adds the bias, and another one sums its gradient.
      const bool has_bias = work.convolution && work.parameters > work.convolution->weights();
      const double pass = has_bias ? kStridedPasses * outputs : 0;
      return {.forward = 2 * pass, .backward = pass};
    }
    case LayerKind::kLinear:
      // Under autocast, its operands are cast, and the norms and the bias's gradient are in fp32.
      return in_each_pass(widening > 1 ? kAroundLinear * (inputs + outputs) : 0);
    case LayerKind::kActivation: {
      // Autocast runs a composed function in fp32. A recorded one has the traffic of its operators.
      const bool is_composed =
          layer.eager_kernels > 1 || layer.activations > 2 * (layer.inputs + layer.outputs());
      return times_ideal(is_composed ? static_cast<double>(layer.eager_kernels) * widening : 1);
    }
    case LayerKind::kEmbedding:
    case LayerKind::kAttention:
    case LayerKind::kAdd:
    case LayerKind::kOther:
      break;
  }
  return {};
}

}  // namespace

PassTraffic eager_traffic(const Layer& layer, const LayerWork& work, bool is_loss,
                          Bytes element_bytes) {
  const auto bytes_of = [&](double elements) {
    constexpr double kMostBytes = 0x1p60;  // far beyond any memory, and short of an overflow
    return static_cast<Bytes>(std::min(elements * static_cast<double>(element_bytes), kMostBytes));
  };
  const Elements added = added_elements(layer, work, is_loss, element_bytes);
  return {.forward = bytes_of(added.forward),
          .backward = layer.has_backward() ? bytes_of(added.backward) : 0};
}

}  // namespace mergewise
