// SPDX-License-Identifier: Apache-2.0
#include "bench/device/cuda/cuda_graph.hpp"

#include "bench/core/error.hpp"

#include <cstddef>
#include <utility>

namespace mergewise {
namespace {

using Streams = std::vector<CudaStream*>;

// Orders the first of some streams with all others.
class ForkJoin {
 public:
  ForkJoin(const Streams& streams, GpuRank where) : streams_(streams), where_(where) {
    for (std::size_t i = 0; i < streams.size(); ++i) {
      events_.push_back(make_event(cudaEventDisableTiming, where));
    }
  }

  /// Makes later work of the other streams wait for the first stream's work so far.
  void fork() const {
    record(0);
    for (std::size_t i = 1; i < streams_.size(); ++i) wait(i, 0);
  }
  /// Makes later work of the first stream wait for the other streams' work so far.
  void join() const {
    for (std::size_t i = 1; i < streams_.size(); ++i) {
      record(i);
      wait(0, i);
    }
  }

 private:
  void record(std::size_t stream) const {
    check_call(cudaEventRecord(events_[stream].get(), streams_[stream]->handle()),
               "cudaEventRecord", where_);
  }
  void wait(std::size_t stream, std::size_t recorded) const {
    check_call(cudaStreamWaitEvent(streams_[stream]->handle(), events_[recorded].get()),
               "cudaStreamWaitEvent", where_);
  }

  const Streams streams_;
  const GpuRank where_;
  std::vector<EventHandle> events_;
};

class CudaGraph final : public Graph {
 public:
  CudaGraph(ExecutableHandle executable, const Streams& streams, GpuRank where)
      : executable_(std::move(executable)),
        stream_(streams.front()->handle()),
        fork_join_(streams, where),
        where_(where) {}

  void launch() override {
    // CudaGraphs.StartBehindWhatTheirStreamsWereToWaitFor checks the join and the fork.
    fork_join_.join();
    check_call(cudaGraphLaunch(executable_.get(), stream_), "cudaGraphLaunch", where_);
    fork_join_.fork();
  }
  void launch_on(Stream& stream) override {
    check_call(cudaGraphLaunch(executable_.get(), as_cuda(stream)), "cudaGraphLaunch", where_);
  }

 private:
  ExecutableHandle executable_;
  cudaStream_t stream_;
  ForkJoin fork_join_;
  GpuRank where_;
};

// While it lives, the streams' work goes into a graph. Ends the capture in any case.
class Capture {
 public:
  Capture(const Streams& streams, CaptureNumber number, GpuRank where)
      : streams_(streams), where_(where) {
    // Libraries' own threads may go on calling CUDA, as NCCL's do.
    check_call(cudaStreamBeginCapture(origin(), cudaStreamCaptureModeThreadLocal),
               "cudaStreamBeginCapture", where);
    for (CudaStream* stream : streams) stream->set_capture(number);
  }
  ~Capture() {
    if (!ended_) (void)end();
    for (CudaStream* stream : streams_) stream->set_capture(0);
  }
  Capture(const Capture&) = delete;
  Capture& operator=(const Capture&) = delete;

  GraphHandle finish() {
    ended_ = true;
    auto [graph, error] = end();
    check_call(error, "cudaStreamEndCapture", where_);
    return std::move(graph);
  }

 private:
  [[nodiscard]] cudaStream_t origin() const { return streams_.front()->handle(); }
  [[nodiscard]] std::pair<GraphHandle, cudaError_t> end() const {
    cudaGraph_t graph = nullptr;
    const cudaError_t error = cudaStreamEndCapture(origin(), &graph);
    if (error != cudaSuccess) (void)cudaGetLastError();
    return {GraphHandle(graph), error};
  }

  const Streams streams_;
  const GpuRank where_;
  bool ended_ = false;
};

}  // namespace

std::unique_ptr<Graph> capture_graph(const Streams& streams, CaptureNumber number,
                                     const std::function<void()>& enqueue, GpuRank where) {
  MERGEWISE_CHECK(!streams.empty(), "a capture of no streams was asked for");
  const ForkJoin fork_join(streams, where);
  Capture capture(streams, number, where);
  // CudaGraphs.EndBehindTheWorkOfAllTheirStreams checks the fork and the join.
  fork_join.fork();
  enqueue();
  fork_join.join();
  const GraphHandle graph = capture.finish();
  cudaGraphExec_t executable = nullptr;
  // Without this flag, all nodes would run with the priority of the stream that launches the graph.
  check_call(
      cudaGraphInstantiate(&executable, graph.get(), cudaGraphInstantiateFlagUseNodePriority),
      "cudaGraphInstantiate", where);
  return std::make_unique<CudaGraph>(ExecutableHandle(executable), streams, where);
}

}  // namespace mergewise
