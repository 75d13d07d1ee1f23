// SPDX-License-Identifier: Apache-2.0
// Lets tests configure and inspect the GPUs of the mock CUDA runtime. It also declares the helpers
// for mocks of libraries that use CUDA streams.
#pragma once

#include <cuda_runtime_api.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <map>
#include <string>
#include <vector>

namespace mergewise::fake_cuda {

/// One call of the runtime, or of a library on it. Streams and events are numbered from 1 in the
/// order of their creation; 0 is none, and the default stream. What a call does not have stays 0.
struct Call {
  std::string name;  ///< "cudaEventRecord"; of a kernel's launch "kernel " and its name
  int stream = 0;
  int event = 0;
  std::int64_t bytes = 0;
  unsigned flags = 0;
  int priority = 0;
  int gpu = 0;  ///< the calling thread's
  friend bool operator==(const Call&, const Call&) = default;
};
std::ostream& operator<<(std::ostream& out, const Call& call);

/// Decides which stream runs next where several could. Between two streams, kFirst and kLast
/// together reverse every pair of tasks that no event orders.
enum class StreamOrder {
  kNewest,  ///< the one whose next task was enqueued last
  kFirst,   ///< the one that was created first
  kLast,
  kRandom
};

/// Provides the process's mock GPUs during its lifetime. Only one instance may exist at a time.
/// Without an instance there is one GPU, and no calls are recorded.
class FakeGpus {
 public:
  /// With a count of 0, cudaGetDeviceCount() fails as on a machine without a driver.
  explicit FakeGpus(int count = 1);
  ~FakeGpus();
  FakeGpus(const FakeGpus&) = delete;
  FakeGpus& operator=(const FakeGpus&) = delete;

  /// From now on, streams run their work only while the host waits, and in this order. Call it
  /// while they are idle. A failed job is then reported by all later waits, not by its launch.
  void defer(StreamOrder order, unsigned seed = 1);
  /// Makes cudaStreamWaitEvent() do nothing wherever this returns true. An empty one drops none.
  void drop_waits(std::function<bool(const Call&)> is_dropped);

  /// Sets the size of the L2 cache that the GPUs report from now on. It starts as an H100's.
  void set_l2_cache(int bytes);

  /// Returns the calls since construction or since the record was last cleared.
  [[nodiscard]] std::vector<Call> calls() const;
  void forget_calls();

  /// Makes the n-th call from now (counted from 1) return the error and do nothing else. A call
  /// that destroys or frees something still does so, as in CUDA.
  void fail_call(int n, cudaError_t error = cudaErrorUnknown);
  /// Makes the n-th call and all later calls fail, as on a lost GPU.
  void fail_from_call(int n, cudaError_t error = cudaErrorUnknown);
  /// Whether that call has been made.
  [[nodiscard]] bool has_failed() const;

  /// Lists the resources created since construction that still exist, such as "1 stream, 2 events".
  /// The result is empty if there are none.
  [[nodiscard]] std::string leaked() const;

 private:
  using Existing = std::map<std::string, std::size_t>;  // how many there are of each kind
  static Existing existing();
  Existing existing_;
};

/// Protects memory from cudaMalloc() against host access during its lifetime. Only kernels, copies,
/// fills and work passed to enqueue() may access it. Any other access terminates the process. Only
/// one instance may exist at a time, and memory allocated during its lifetime must be freed before
/// it ends.
class DeviceOnly {
 public:
  DeviceOnly();
  ~DeviceOnly();
  DeviceOnly(const DeviceOnly&) = delete;
  DeviceOnly& operator=(const DeviceOnly&) = delete;
};

/// What decides the time of a job on the virtual clock.
struct Demand {
  enum class Arithmetic { kFp32, kTf32, kHalf };
  double bytes = 0;  ///< that it moves in the GPU's memory
  double flops = 0;
  Arithmetic arithmetic = Arithmetic::kFp32;
};

/// The work of a kernel, a copy or a collective. The virtual clock never runs `work`.
struct Job {
  std::function<cudaError_t()> work;  ///< It may access device memory.
  Demand demand{};
  /// On the virtual clock, this has the effects that timing depends on. It gets the job's start,
  /// and returns the earliest time at which the job ends. Both are in nanoseconds. It may be empty.
  std::function<std::int64_t(std::int64_t start)> timed_work{};
};

/// Submits a mock library's work to a stream. It records the call with its stream number and GPU,
/// and fails if a test requested that. The work runs at once unless it is deferred. During capture,
/// it runs at each launch of the graph.
cudaError_t enqueue(Call call, cudaStream_t stream, const Job& job);
cudaError_t enqueue(Call call, cudaStream_t stream, const std::function<cudaError_t()>& work);
/// Whether the address lies in memory that CUDA allocated.
[[nodiscard]] bool is_allocated(const void* address);
/// Whether enqueue() returns before the work has run.
[[nodiscard]] bool is_asynchronous();
/// Records a call that uses no stream, and returns the error if the call must fail.
[[nodiscard]] cudaError_t note(Call call);
/// Marks memory that enqueued work has written. tests/emulation/ptx rejects kernels that read
/// unwritten memory.
void mark_written(const void* pointer, std::size_t bytes);

}  // namespace mergewise::fake_cuda
