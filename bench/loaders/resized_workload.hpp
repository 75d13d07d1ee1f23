// SPDX-License-Identifier: Apache-2.0
// Gives a workload more or less compute, and leaves its gradients as they are.
#pragma once

#include "bench/loaders/load_workloads.hpp"

namespace mergewise {

/// Multiplies the forward and backward times.
void scale_layer_times(Workload& workload, double factor);

/// Makes copies of a workload whose real GEMMs have another batch.
class BatchResizer {
 public:
  /// The workload must have layers, and must outlive this object. Throws InputError if its layers
  /// hold for only one batch.
  explicit BatchResizer(const LoadedWorkload& loaded);

  /// The layer times of the copy are unchanged, so they must be measured.
  [[nodiscard]] LoadedWorkload at(std::int64_t batch) const;

 private:
  const LoadedWorkload& loaded_;
  Model model_;
};

}  // namespace mergewise
