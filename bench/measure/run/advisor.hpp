// SPDX-License-Identifier: Apache-2.0
// A run stores and prints advice, but the benchmark does not make it. The command line supplies it.
#pragma once

#include "bench/config/json_member.hpp"
#include "bench/loaders/load_workloads.hpp"
#include "bench/result/result.hpp"
#include "bench/result/result_directory.hpp"
#include "bench/screen/screen.hpp"

#include <functional>
#include <string>

namespace mergewise {

/// Returns whether DDP could train the job, with GEMMs of this precision and so many micro-batches,
/// on a GPU with this memory.
using TrainingFits = std::function<bool(const LoadedWorkload& job, const std::string& precision,
                                        int micro_batches, Bytes gpu_memory)>;

/// Only rank 0 calls these, in this order, and all must be set.
struct Advisor {
  TrainingFits training_fits;
  /// Returns the `advice` of a result whose cases are diagnosed.
  std::function<JsonMember(const Result&)> advise;
  /// Writes the files that belong to the result's advice, and returns lines that name them. Throws
  /// BackendError.
  std::function<std::string(const Result&, const ResultDirectory&)> save_files;
  /// Returns the result's advice for the long form. The path is that of its file.
  std::function<std::string(const Result&, const std::filesystem::path&)> text;
  /// Returns it for the screen, or nothing if the user has not asked for advice.
  std::function<std::optional<ScreenAdvice>(const Result&)> for_screen;
};

}  // namespace mergewise
