// SPDX-License-Identifier: Apache-2.0
// Applies the roofline model, with the rates that each kind of layer achieves.
#include "workloads/roofline.hpp"

#include "workloads/loss_work.hpp"

#include <algorithm>
#include <string>

namespace mergewise {
namespace {

/// Fast convolution algorithms exist for 3x3 and 5x5 windows with stride 1.
bool is_square_convolution(const Model& model, const Layer& layer) {
  if (layer.convolution && !layer.transposed) {
    const auto [height, width] = layer.convolution->kernel;
    return layer.stride == 1 && height == width && (height == 3 || height == 5);
  }
  if (layer.kind != LayerKind::kConv || layer.stride != 1 || layer.tensors.empty()) {
    return false;
  }
  const std::vector<std::int64_t>& weight = model.tensors[layer.tensors.front()].shape;
  return weight.size() == 4 && weight[2] == weight[3] && (weight[2] == 3 || weight[2] == 5);
}

AchievedFractions achieved_by(const Model& model, const Layer& layer,
                              const Accelerator& accelerator) {
  if (is_square_convolution(model, layer)) {
    const auto square = accelerator.achieved.find(kSquareConvolution);
    if (square != accelerator.achieved.end()) {
      return square->second;
    }
  }
  const auto own = accelerator.achieved.find(name_of(layer.kind));
  return own != accelerator.achieved.end()
             ? own->second
             : AchievedFractions{accelerator.flops_fraction, accelerator.bandwidth_fraction};
}

/// Williams, Waterman and Patterson, "Roofline" (CACM 2009): a pass is bound by its arithmetic or
/// by its memory traffic, here each at the achieved part of its peak.
Nanoseconds pass_time(double flops, Bytes bytes, Bytes added, const AchievedFractions& achieved,
                      const Accelerator& accelerator) {
  const double arithmetic = flops / (accelerator.peak_flops * achieved.flops);
  // The bytes are counted as fp32, and 16-bit tensors have half of them.
  const double ideal = static_cast<double>(bytes) * (accelerator.has_16_bits() ? 0.5 : 1);
  const double memory =
      (ideal + static_cast<double>(added)) / (accelerator.memory_bytes_per_s * achieved.bandwidth);
  return accelerator.layer_overhead_ns + 1e9 * std::max(arithmetic, memory);
}

// In 32 bits, an accelerator's fractions are fitted to runs that include the eager traffic. One
// that 16 bits take over from there must not meet that traffic again.
PassTraffic added_traffic(const LayerWork& work, const AchievedFractions& achieved,
                          const Accelerator& accelerator) {
  if (!accelerator.has_16_bits()) return {};
  if (!achieved.is_of_32_bits) return work.added_in_16_bits;
  const auto beyond = [](Bytes in_16, Bytes in_32) {
    return std::max<Bytes>(in_16 - in_32 / 2, 0);
  };
  return {.forward = beyond(work.added_in_16_bits.forward, work.added_in_32_bits.forward),
          .backward = beyond(work.added_in_16_bits.backward, work.added_in_32_bits.backward)};
}

void append_times(const Model& model, const Layer& layer, const LayerWork& work,
                  const Accelerator& accelerator, LayerTimes& times) {
  AchievedFractions achieved = achieved_by(model, layer, accelerator);
  const PassTraffic added = added_traffic(work, achieved, accelerator);
  if (!accelerator.has_16_bits()) achieved.bandwidth /= static_cast<double>(layer.eager_kernels);
  times.forward.push_back(
      pass_time(work.forward_flops(), work.forward_bytes, added.forward, achieved, accelerator));
  times.backward.push_back(layer.has_backward()
                               ? pass_time(work.backward_flops(), work.backward_bytes,
                                           added.backward, achieved, accelerator)
                               : 0);
}

}  // namespace

LayerTimes roofline(const Model& model, std::int64_t batch, const std::vector<LayerWork>& works,
                    const Accelerator& accelerator) {
  LayerTimes times;
  for (std::size_t index = 0; index < works.size(); ++index)
    append_times(model, model.layers[index], works[index], accelerator, times);
  // Like the eager traffic, the loss is a part of the fractions in 32 bits.
  if (const auto loss = loss_layer(model); loss && accelerator.has_16_bits()) {
    LayerTimes own;
    append_times(model, *loss, loss_work(model, *loss, batch), accelerator, own);
    times.forward.back() += own.forward.front();
    times.backward.back() += own.backward.front();
  }
  return times;
}

Nanoseconds compute_time(const PublishedThroughput& published, const Model& model,
                         const Accelerator& accelerator) {
  const LayerTimes times =
      roofline(model, published.batch, layer_work(model, published.batch), accelerator);
  Nanoseconds sum = 0;
  for (std::size_t layer = 0; layer < model.layers.size(); ++layer) {
    if (published.without.empty() || !model.layers[layer].name.starts_with(published.without)) {
      sum += times.forward[layer] + times.backward[layer];
    }
  }
  return sum;
}

Nanoseconds update_time(const PublishedThroughput& published, const Model& model,
                        const Accelerator& accelerator) {
  const double bytes = 4.0 * static_cast<double>(model.total_parameters());
  return 1e9 * published.update_passes * bytes /
         (accelerator.memory_bytes_per_s * accelerator.bandwidth_fraction);
}

double modeled_throughput(const PublishedThroughput& published, const Accelerator& accelerator) {
  const Model model = build_model(published.model, published.arguments);
  return 1e9 * static_cast<double>(published.batch) /
         (compute_time(published, model, accelerator) + update_time(published, model, accelerator));
}

}  // namespace mergewise
