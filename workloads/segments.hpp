// SPDX-License-Identifier: Apache-2.0
// Divides a recorded model into its blocks and the layers between them.
#pragma once

#include "bench/core/segment.hpp"
#include "workloads/model.hpp"
#include "workloads/roofline.hpp"

#include <set>
#include <string>
#include <vector>

namespace mergewise {

struct FrozenTensor {
  TensorSpec spec;
  bool quantizable = false;
};

/// Returns the runs in backward order. A layer or a frozen tensor is in the block with which its
/// name begins. A block whose layers do not run in a row is left to FSDP's root. Each unused
/// tensor moves within the model's ready order to a run of the unit that gathers it.
[[nodiscard]] std::vector<LayerRun> find_layer_runs(Model& model, std::set<std::string> blocks,
                                                    const std::vector<FrozenTensor>& frozen);

/// Returns a segment for each run, with no weight quantized.
[[nodiscard]] std::vector<ModelSegment> timed_segments(const std::vector<LayerRun>& runs,
                                                       const std::vector<Layer>& layers,
                                                       const LayerTimes& times);

/// Stores the quantizable weights of the model's segments in `bits` bits. Returns whether it has
/// any.
bool quantize_frozen(std::vector<ModelSegment>& segments, const Model& model, int bits);

}  // namespace mergewise
