// SPDX-License-Identifier: Apache-2.0
// Mocks the CUDA runtime's streams and events.
#include "tests/emulation/cuda_torch/mock_cuda/streams.hpp"

#include <cuda_runtime_api.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <map>
#include <mutex>
#include <thread>

using mergewise::mock_cuda::Seconds;

// CUDA's header leaves these two types incomplete.
struct CUstream_st {
  int device = 0;
  Seconds idle = 0;
  bool capturing = false;
};

struct CUevent_st {
  int device = 0;
  std::atomic<Seconds> time = 0;
};

namespace mergewise::mock_cuda {
namespace {

/// No clock reaches this time. What is added to it counts the aborts before the stall.
constexpr Seconds kNever = 1e12;
std::atomic<int> aborts;

struct Streams {
  std::mutex mutex;
  std::deque<CUstream_st> all;
  std::map<int, cudaStream_t> defaults;
};

/// It is never destroyed, since PyTorch's threads outlive static objects.
Streams& streams() {
  static auto* const kStreams = new Streams;
  return *kStreams;
}

/// The caller holds the mutex.
CUstream_st& resolve(cudaStream_t stream) {
  if (stream != nullptr && stream != cudaStreamLegacy && stream != cudaStreamPerThread) {
    return *stream;
  }
  cudaStream_t& own = streams().defaults[current_device()];
  if (own == nullptr) own = &streams().all.emplace_back(CUstream_st{current_device()});
  return *own;
}

int device_of(cudaStream_t stream) {
  const std::lock_guard lock(streams().mutex);
  return resolve(stream).device;
}

bool has_come(Seconds time) { return time >= kNever ? time - kNever < aborts : time <= now(); }

cudaError_t wait_until(Seconds time) {
  while (!has_come(time)) {
    std::this_thread::sleep_for(std::chrono::duration<double>(std::min(time - now(), 2e-3)));
  }
  return cudaSuccess;
}

}  // namespace

Seconds now() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

int& current_device() {
  thread_local int device = 0;
  return device;
}

Seconds idle_at(cudaStream_t stream) {
  const std::lock_guard lock(streams().mutex);
  const Seconds idle = resolve(stream).idle;
  return has_come(idle) ? now() : idle;
}

void keep_busy_until(cudaStream_t stream, Seconds time) {
  if (has_come(time)) return;
  const std::lock_guard lock(streams().mutex);
  Seconds& idle = resolve(stream).idle;
  idle = has_come(idle) ? time : std::max(idle, std::min(time, stalled()));
}

Seconds stalled() { return kNever + aborts; }

void end_stalled_work() { ++aborts; }

void unsupported(const char* what) {
  std::fprintf(stderr, "stand-in: %s is not supported\n", what);
  std::abort();
}

// The linker knows these functions by their plain names, whatever the namespace.
extern "C" {

/// For gpus.py: it takes the place of a kernel that runs so long.
void mock_cuda_work(cudaStream_t stream, Seconds takes) {
  keep_busy_until(stream, idle_at(stream) + takes);
}

cudaError_t cudaStreamCreateWithPriority(cudaStream_t* stream, unsigned /*flags*/,
                                         int /*priority*/) {
  const std::lock_guard lock(streams().mutex);
  *stream = &streams().all.emplace_back(CUstream_st{current_device()});
  return cudaSuccess;
}

cudaError_t cudaStreamSynchronize(cudaStream_t stream) { return wait_until(idle_at(stream)); }

cudaError_t cudaStreamQuery(cudaStream_t stream) {
  return has_come(idle_at(stream)) ? cudaSuccess : cudaErrorNotReady;
}

cudaError_t cudaStreamWaitEvent(cudaStream_t stream, cudaEvent_t event, unsigned /*flags*/) {
  keep_busy_until(stream, event->time);
  return cudaSuccess;
}

cudaError_t cudaDeviceSynchronize() {
  Seconds last = 0;
  {
    const std::lock_guard lock(streams().mutex);
    for (const CUstream_st& stream : streams().all) {
      if (stream.device != current_device() || has_come(stream.idle)) continue;
      last = std::max(last, stream.idle);
    }
  }
  return wait_until(last);
}

/// For gpus.py: the stream reports that it is being captured.
void mock_cuda_set_capturing(cudaStream_t stream, bool capturing) {
  const std::lock_guard lock(streams().mutex);
  resolve(stream).capturing = capturing;
}

cudaError_t cudaStreamIsCapturing(cudaStream_t stream, cudaStreamCaptureStatus* status) {
  const std::lock_guard lock(streams().mutex);
  *status = resolve(stream).capturing ? cudaStreamCaptureStatusActive : cudaStreamCaptureStatusNone;
  return cudaSuccess;
}

cudaError_t cudaStreamGetCaptureInfo(cudaStream_t stream, cudaStreamCaptureStatus* status,
                                     unsigned long long* /*id*/, cudaGraph_t* /*graph*/,
                                     const cudaGraphNode_t** /*dependencies*/,
                                     const cudaGraphEdgeData** /*edges*/, std::size_t* /*count*/) {
  return cudaStreamIsCapturing(stream, status);
}

cudaError_t cudaThreadExchangeStreamCaptureMode(cudaStreamCaptureMode* /*mode*/) {
  return cudaSuccess;
}

cudaError_t cudaEventCreateWithFlags(cudaEvent_t* event, unsigned /*flags*/) {
  *event = new CUevent_st{current_device()};
  return cudaSuccess;
}

cudaError_t cudaEventDestroy(cudaEvent_t event) {
  delete event;
  return cudaSuccess;
}

cudaError_t cudaEventRecord(cudaEvent_t event, cudaStream_t stream) {
  if (device_of(stream) != event->device) return cudaErrorInvalidResourceHandle;
  event->time = idle_at(stream);
  return cudaSuccess;
}

cudaError_t cudaEventRecordWithFlags(cudaEvent_t event, cudaStream_t stream, unsigned /*flags*/) {
  return cudaEventRecord(event, stream);
}

cudaError_t cudaEventQuery(cudaEvent_t event) {
  return has_come(event->time) ? cudaSuccess : cudaErrorNotReady;
}

cudaError_t cudaEventSynchronize(cudaEvent_t event) { return wait_until(event->time); }

cudaError_t cudaEventElapsedTime(float* milliseconds, cudaEvent_t start, cudaEvent_t end) {
  if (start->device != end->device) return cudaErrorInvalidResourceHandle;
  if (!has_come(start->time) || !has_come(end->time)) return cudaErrorNotReady;
  *milliseconds = static_cast<float>(1e3 * (end->time - start->time));
  return cudaSuccess;
}

}  // extern "C"
}  // namespace mergewise::mock_cuda
