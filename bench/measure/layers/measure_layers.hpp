// SPDX-License-Identifier: Apache-2.0
// Implements `mergewise describe MODEL --measure`, which times each layer's GEMMs and memory passes
// on this machine.
#pragma once

#include "kernels/compute/layer_timing.hpp"
#include "workloads/workload.hpp"

#include <string>

namespace mergewise {

/// Measures the layers on the calling thread, and prints them in the format "table" or "json".
/// Throws InputError for a workload without layers.
void print_layer_measurement(const Workload& workload, const std::string& format);

/// Formats a measurement as a table. It has a line for each layer and each kind of layer, the
/// total, the peak GEMM and copy rates, and the method.
[[nodiscard]] std::string layer_measurement_table(const Workload& workload,
                                                  const LayerMeasurement& measured);

/// Formats a measurement as {name, batch, forward_ns, backward_ns (medians of whole passes),
/// passes: [{forward_ns, backward_ns}], ceilings: {flops_per_s, bytes_per_s}, threads, blas,
/// method, kinds, layers}.
/// Each layer or kind is {name, kind, forward_ns, backward_ns, flops, flops_per_s, of_gemm_ceiling,
/// bytes, bytes_per_s, of_copy_ceiling}, with null where a value does not apply. GEMMs count flops
/// and memory passes count bytes, summed over forward and backward.
[[nodiscard]] std::string layer_measurement_json(const Workload& workload,
                                                 const LayerMeasurement& measured);

}  // namespace mergewise
