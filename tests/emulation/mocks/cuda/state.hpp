// SPDX-License-Identifier: Apache-2.0
// Declares the internal state of the mock CUDA runtime. Only the mock's own sources include it.
#pragma once

#include "bench/core/units.hpp"
#include "tests/emulation/mocks/cuda/engine.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"

#include <cuda_runtime_api.h>

#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

// Of a stream that is being captured: how many nodes of each stream come before its next one.
using NodesBefore = std::map<cudaStream_t, std::size_t>;
struct GraphNode {
  mergewise::fake_cuda::Job job{};
  cudaEvent_t event = nullptr;    // The node records it instead of running the job.
  cudaStream_t branch = nullptr;  // the captured stream, which serves only as a key
  int number = 0;                 // of that stream
  NodesBefore before{};
};
// In the order of enqueueing, which is legal.
using GraphNodes = std::vector<GraphNode>;

struct CUgraph_st {
  GraphNodes nodes;
  std::map<cudaStream_t, NodesBefore> streams;  // while it is being captured
  std::thread::id thread;
  bool broken = false;  // by a call that no capture allows
};
struct CUgraphExec_st {
  GraphNodes nodes;
};
struct CUstream_st {
  int number;
  int gpu;
  cudaGraph_t capture = nullptr;
  int launch = 0;  // numbers the launches of graphs, for the streams that run their branches
  mergewise::Stamp idle_at = 0;  // on the virtual clock
};
struct CUevent_st {
  int number;
  int gpu;
  bool timed;
  mergewise::fake_cuda::SharedMark mark{};  // of its latest record
  bool captured = false;                    // by its latest record
  cudaGraph_t capture = nullptr;            // while that goes on
  NodesBefore before = {};
};

namespace mergewise::fake_cuda {

struct Memory {
  enum class Kind { kHeap, kPages, kPinned };
  Kind kind;
  std::size_t bytes;
  int gpu;
  std::vector<std::uint8_t> written{};  // 1 for each byte that was; empty where nobody looks
};

struct State {
  std::recursive_mutex mutex;  // guards all of it, not the work on streams
  int gpus = 1;
  int capability = 990;  // 99.0, so that kernels for any target run

  std::unique_ptr<Engine> engine;  // null where work runs at once
  std::function<bool(const Call&)> drops_wait;
  int graph_launches = 0;
  bool has_virtual_clock = false;
  std::string gpu_name = "Fake GPU";
  std::size_t gpu_memory = std::size_t{64} << 30U;
  static constexpr int kL2Cache = 50 << 20;
  int l2_cache = kL2Cache;

  std::function<void(const Call&)> observer;  // of every call; may be empty
  std::map<int, std::size_t> allowed_shared;  // by GPU, from cudaFuncSetAttribute()
  std::string trouble;                        // a planted fault: tests/emulation/ptx/README.md
  bool noting = false;
  std::vector<Call> calls;
  int calls_to_failure = 0;  // 0: none is to come
  cudaError_t failure = cudaSuccess;
  bool fails_on = false;
  bool has_failed = false;

  std::map<void*, Memory> memory;
  bool tracks_writes = false;  // of the memory that is allocated from now on
  std::set<cudaStream_t> streams;
  std::set<cudaEvent_t> events;
  std::set<cudaGraph_t> graphs;
  std::set<cudaGraphExec_t> executables;
  int last_stream = 0;  // numbers given
  int last_event = 0;

  bool device_only = false;
  int accesses = 0;  // calls that touch the device's memory now

  [[nodiscard]] std::size_t used(int gpu) const;
};
State& state();

/// The calling thread's GPU.
int& current_gpu();

/// Remembers an error for cudaGetLastError(), and returns it.
cudaError_t result(cudaError_t error);
/// For cudaGetErrorString(cudaErrorLaunchFailure), of this thread's latest launch.
std::string& launch_fault();

/// Checks a launch against CUDA's rules and enqueues `run`, which returns the kernel's fault or "".
/// cudaGetLastError() reports the outcome. `timing` has all but the work of the job.
void enqueue_kernel(const std::string& name, const dim3& grid, const dim3& block,
                    std::size_t shared_bytes, cudaStream_t stream,
                    const std::function<std::string()>& run, Job timing = {});

/// While one lives, the device's memory can be touched.
class DeviceAccess {
 public:
  DeviceAccess();
  ~DeviceAccess();
  DeviceAccess(const DeviceAccess&) = delete;
  DeviceAccess& operator=(const DeviceAccess&) = delete;
};

/// Whether a stream can be used; the default one always.
bool exists(cudaStream_t stream);
bool exists(cudaEvent_t event);

/// Returns the point that a stream's work so far leads to.
SharedMark mark_of(cudaStream_t stream);
/// Waits for all streams of the current GPU.
cudaError_t finish_gpu();
/// Adds a node to the graph that this stream is captured into.
void capture_node(cudaStream_t stream, GraphNode node);

/// For calls that a thread may not make while it captures: breaks the capture.
cudaError_t reject_in_capture();

}  // namespace mergewise::fake_cuda
