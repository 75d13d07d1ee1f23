// SPDX-License-Identifier: Apache-2.0
// Estimates the memory that a rank allocates on its device, for the dry run and for a run's check.
#pragma once

#include "bench/measure/run/case_set.hpp"

#include <vector>

namespace mergewise {

/// The bytes for a workload's gradients and their buffers. The two phases follow each other.
struct GradientMemory {
  Bytes calibration = 0;
  Bytes replay = 0;  ///< for all settings of a sweep, and without the layers' buffers
};

/// It counts the largest bucket that any plan, search or calibration of the set may send.
[[nodiscard]] GradientMemory gradient_memory(const RunSettings& settings, const CaseSet& set);

/// Returns the real layers that must fit, and none for simulated compute. A ratio chooses among the
/// batches that fit, so its job needs only those of batch 1, unless its batch is fixed.
[[nodiscard]] std::vector<LayerWork> least_layers(const RunSettings& settings,
                                                  const LoadedWorkload& job);

/// Returns the bytes that a rank needs for the set's gradients, and for its layers at the batch
/// that the job keeps, or else for least_layers().
[[nodiscard]] Bytes set_memory(const RunSettings& settings, const CaseSet& set);

}  // namespace mergewise
