// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/cuda_clock.hpp"

#include "bench/device/cuda/cuda_call.hpp"

#include <cmath>
#include <limits>
#include <utility>

namespace mergewise {

CudaClock::CudaClock(cudaStream_t stream, GpuRank where)
    : stream_(stream),
      where_(where),
      anchor_(make_event(cudaEventDefault, where)),
      trial_(make_event(cudaEventDefault, where)) {
  anchor();
}

void CudaClock::anchor() {
  constexpr int kTrials = 20;
  const std::lock_guard lock(mutex_);
  Stamp shortest = std::numeric_limits<Stamp>::max();
  for (int trial = 0; trial < kTrials; ++trial) {
    const Stamp before = now();
    check_call(cudaEventRecord(trial_.get(), stream_), "cudaEventRecord", where_);
    check_call(cudaEventSynchronize(trial_.get()), "cudaEventSynchronize", where_);
    const Stamp took = now() - before;
    if (took >= shortest) continue;
    shortest = took;
    anchored_ = before + took / 2;
    std::swap(anchor_, trial_);
  }
}

Stamp CudaClock::stamp(cudaEvent_t event) const {
  const std::lock_guard lock(mutex_);
  float milliseconds = 0;
  check_call(cudaEventElapsedTime(&milliseconds, anchor_.get(), event), "cudaEventElapsedTime",
             where_);
  return anchored_ + std::llround(static_cast<double>(milliseconds) * 1e6);
}

}  // namespace mergewise
