// SPDX-License-Identifier: Apache-2.0
// Records what is needed to resume a run, and resumes one. All ranks must call these functions.
// `writer` is null except on rank 0.
#pragma once

#include "bench/measure/ratio/ratio_jobs.hpp"
#include "bench/measure/run/result_writer.hpp"
#include "bench/measure/session/run_session.hpp"
#include "bench/runtime/backend/backend.hpp"

#include <set>
#include <string>
#include <vector>

namespace mergewise {

/// Stores the rank count, the models' fingerprints and the hardware in the result. A resumed run
/// must match them.
void record_setup(ControlPlane& control, const Backend& backend, const SessionOptions& options,
                  ResultWriter* writer);

struct ResumeState {
  std::set<SetKey> finished;
  std::string error;  ///< why the run cannot be resumed, or ""
};
/// Loads the earlier result on rank 0, and broadcasts the outcome to all ranks.
[[nodiscard]] ResumeState resume(const RunSettings& settings, ControlPlane& control,
                                 ResultWriter* writer);

/// Returns the layer times and batches that the resumed run or the first launch chose.
[[nodiscard]] KeptFits earlier_fits(ControlPlane& control, const ResultWriter* writer,
                                    const SessionOptions& options);

}  // namespace mergewise
