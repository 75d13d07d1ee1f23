// SPDX-License-Identifier: Apache-2.0
// Estimates layer times with a roofline model, from each layer's work and the rates that an
// accelerator achieves. It also predicts published training runs, to which the estimates are
// scaled.
#pragma once

#include "bench/core/units.hpp"
#include "workloads/layer_work.hpp"
#include "workloads/workload.hpp"

#include <vector>

namespace mergewise {

/// The key of Accelerator::achieved for 3x3 and 5x5 convolutions with stride 1.
inline constexpr const char* kSquareConvolution = "conv_square";

/// Nanoseconds of each layer's passes over a batch, in forward order.
struct LayerTimes {
  std::vector<Nanoseconds> forward;
  std::vector<Nanoseconds> backward;
};
/// `works` are the model's layers for that batch. In 16 bits, the last one's times include the
/// loss.
[[nodiscard]] LayerTimes roofline(const Model& model, std::int64_t batch,
                                  const std::vector<LayerWork>& works,
                                  const Accelerator& accelerator);

/// Returns the unscaled forward plus backward time of a published training run of `model`, with
/// that run's batch and layers.
[[nodiscard]] Nanoseconds compute_time(const PublishedThroughput& published, const Model& model,
                                       const Accelerator& accelerator);
/// Returns the time of that run's optimizer step, modeled as memory passes at the accelerator's
/// default bandwidth.
[[nodiscard]] Nanoseconds update_time(const PublishedThroughput& published, const Model& model,
                                      const Accelerator& accelerator);

}  // namespace mergewise
