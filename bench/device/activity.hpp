// SPDX-License-Identifier: Apache-2.0
// Defines the interface that records when a device ran its kernels and copies. These records are an
// independent check of the times that our events measure.
#pragma once

#include "bench/core/units.hpp"
#include "bench/device/device.hpp"

#include <vector>

namespace mergewise {

/// The interval in which a kernel, copy or memset ran on a stream, on the clock of now().
struct ActivitySpan {
  StreamRole role = StreamRole::kCompute;
  Stamp begin = 0;
  Stamp end = 0;
  friend bool operator==(const ActivitySpan&, const ActivitySpan&) = default;
};

/// Records the device's activity from construction until finish(). A process may have only one at a
/// time.
class ActivityWatch {
 public:
  virtual ~ActivityWatch() = default;
  /// Returns everything that ran on the streams, sorted by role and start time. The streams must be
  /// idle. Throws BackendError if any record was lost.
  [[nodiscard]] virtual std::vector<ActivitySpan> finish() = 0;
};

}  // namespace mergewise
