// SPDX-License-Identifier: Apache-2.0
// Estimates how long a run takes, for the line at its start and for the dry run.
#pragma once

#include "bench/measure/run/case_set.hpp"
#include "bench/measure/run/run_settings.hpp"

#include <string>

namespace mergewise {

/// A core with AVX2 reaches about this many FLOP/s in a model's layers. It stands in where nothing
/// may be measured.
inline constexpr double kAssumedCpuFlops = 60e9;

/// Returns the time of both passes of real layers on a CPU, for one example of the batch.
[[nodiscard]] Nanoseconds example_time_on_cpu(const Workload& workload, double flops_per_s);

/// Returns what a set with real layers spends besides its cases and searches: on timing the layers,
/// the cost of overlap and compute alone. `step_ns` is the step of a typical case.
[[nodiscard]] Nanoseconds real_layers_need(const RunConfig& config, const CaseSet& set,
                                           Nanoseconds passes_ns, Nanoseconds step_ns);

/// Returns the time of a set whose forward and backward pass together take `passes_ns`.
[[nodiscard]] Nanoseconds expected_set_time(const RunSettings& settings, const CaseSet& set,
                                            Nanoseconds passes_ns);

/// Returns the sentence for a run that needs this much more time, or "" if that is too short to
/// mention.
[[nodiscard]] std::string expected_time_text(const RunConfig& config, Nanoseconds time_ns);

}  // namespace mergewise
