// SPDX-License-Identifier: Apache-2.0
// Uses CUPTI to record when kernels and copies ran on a GPU's streams. It asks for
// concurrent-kernel records, because CUPTI's plain kernel records serialize the kernels.
#pragma once

#include "bench/device/cuda/activity/activity_spans.hpp"
#include "bench/device/device.hpp"

#include <cstdint>
#include <map>
#include <vector>

struct CUstream_st;  // a cudaStream_t points to it

namespace mergewise {

/// A stream to record. All its work is attributed to `role`, regardless of the kernels' names.
struct ObservedStream {
  CUstream_st* stream = nullptr;
  StreamRole role = StreamRole::kCompute;
};

/// Records activity with CUPTI. Its methods throw BackendError with the failed call and CUPTI's
/// reason, for example when a profiler is attached or the driver lets only administrators record.
class ActivityRecorder : public ActivityWatch {
 public:
  /// Starts recording. The streams must be idle and belong to the calling thread's current GPU.
  explicit ActivityRecorder(const std::vector<ObservedStream>& streams);
  ~ActivityRecorder() override;
  ActivityRecorder(const ActivityRecorder&) = delete;
  ActivityRecorder& operator=(const ActivityRecorder&) = delete;

  [[nodiscard]] std::vector<ActivitySpan> finish() override;

 private:
  ActivityRecorder() = default;

  std::map<std::uint32_t, StreamRole> roles_;  // by CUPTI's stream id
};

}  // namespace mergewise
