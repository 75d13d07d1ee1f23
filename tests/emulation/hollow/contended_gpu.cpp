// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/hollow/contended_gpu.hpp"

#include "tests/emulation/hollow/contended_clock.hpp"
#include "tests/emulation/hollow/devices.hpp"
#include "tests/emulation/hollow/entries.hpp"
#include "tests/emulation/ptx/kernel_times.hpp"

#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace mergewise::hollow {
namespace {

using Stream = ContendedClock::Stream;

// All times are in nanoseconds.
constexpr double kShortestKernel = 1e3;
constexpr double kOwnLaunchCall = 4e3;
constexpr double kGraphLaunchCall = 10e3;
constexpr double kNcclLaunchCall = 8e3;
constexpr double kLinkLatency = 25e3;
constexpr double kLayerNoise = 0.02;

bool is_main_thread() {
  static const thread_local bool kIsMain = gettid() == getpid();
  return kIsMain;
}

// The thread that watches NCCL queries events, while the main thread records them.
class Event {
 public:
  explicit Event(unsigned flags) : sleeps_((flags & cudaEventBlockingSync) != 0) {}
  [[nodiscard]] bool sleeps() const { return sleeps_; }
  [[nodiscard]] ContendedClock::Mark mark() const {
    const std::lock_guard lock(mutex_);
    return mark_;
  }
  void set(ContendedClock::Mark mark) {
    const std::lock_guard lock(mutex_);
    mark_ = std::move(mark);
  }

 private:
  const bool sleeps_;
  mutable std::mutex mutex_;
  ContendedClock::Mark mark_;
};

const char* clock_file() {
  const char* const file = std::getenv("HOLLOW_CLOCK_FILE");
  if (file == nullptr) reject("HOLLOW_CLOCK_FILE", "a file that the ranks share");
  return file;
}

double slowness() {
  const char* const text = std::getenv("HOLLOW_SLOWER");
  const double factor = text != nullptr ? std::strtod(text, nullptr) : 1;
  if (!(factor >= 1 && factor <= 100)) reject("HOLLOW_SLOWER", "a number from 1 to 100");
  return current_gpu() == gpu_count() - 1 ? factor : 1;
}

// Only a sequence of layers can be captured.
struct LayerGraph {
  std::vector<fake_cuda::Demand> layers;
  bool has_other_work = false;
};

// A process uses one GPU, which it has chosen before its first work.
struct Gpu {
  const GpuModel& model = gpu_model();
  ContendedClock clock{model.sms, Peers(clock_file())};
  Stream default_stream;
  const double slower = slowness();
  const bool waits_as_network = setting("HOLLOW_AS_NETWORK", 0) != 0;
  std::minstd_rand random{static_cast<unsigned>(1 + current_gpu())};
  std::normal_distribution<double> noise{1, kLayerNoise};
  Kernel collective{Kernel::Kind::kCollective};  // what NCCL will launch next
  std::optional<LayerGraph> captured;
};
Gpu& gpu() {
  static Gpu& own = *new Gpu;  // NCCL's threads may outlive main().
  return own;
}

Stream& stream_of(void* handle) {
  return is_built_in_stream(handle) ? gpu().default_stream : *static_cast<Stream*>(handle);
}

// Only the load beside a calibration has events that a thread sleeps on. That thread would keep
// the stream busy with more of the same work.
int record_event(Event* event, void* stream) {
  if (!is_main_thread()) return 0;
  event->set(gpu().clock.record(stream_of(stream)));
  if (event->sleeps()) ContendedClock::repeat(stream_of(stream));
  return 0;
}

int wait_for_event(void* stream, const Event& event) {
  if (is_main_thread() && gpu().captured) gpu().captured->has_other_work = true;
  if (const auto mark = event.mark(); mark && is_main_thread())
    gpu().clock.wait(stream_of(stream), mark);
  return 0;
}

int synchronize_event(const Event& event) {
  if (!is_main_thread()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  } else if (const auto mark = event.mark()) {
    gpu().clock.synchronize(mark);
  }
  return 0;
}

int end_capture(LayerGraph** out) {
  LayerGraph graph = std::exchange(gpu().captured, std::nullopt).value();
  *out = graph.has_other_work ? nullptr : new LayerGraph(std::move(graph));
  return *out == nullptr ? int{cudaErrorNotSupported} : 0;
}

int launch_graph(const LayerGraph& graph, void* stream) {
  double host_ns = kGraphLaunchCall;
  for (const fake_cuda::Demand& layer : graph.layers)
    contended::launch_layer(stream, layer, std::exchange(host_ns, 0));
  return 0;
}

int elapsed_time(float* ms, const Event& from, const Event& to) {
  const auto begin = from.mark();
  const auto end = to.mark();
  if (!begin || !end) return cudaErrorInvalidResourceHandle;
  if (*begin < 0 || *end < 0) return cudaErrorNotReady;
  *ms = static_cast<float>((*end - *begin) / 1e6);
  return 0;
}

}  // namespace

void contended::launch_layer(void* stream, const fake_cuda::Demand& demand, double host_ns) {
  if (!is_main_thread()) return;
  Gpu& own = gpu();
  if (own.captured) return own.captured->layers.push_back(demand);
  const double ns = own.model.speed.roofline_ns(demand) * own.noise(own.random) * own.slower;
  own.clock.launch(
      stream_of(stream),
      {demand.flops > 0 ? Kernel::Kind::kGemm : Kernel::Kind::kMemoryPass, kShortestKernel + ns},
      host_ns);
}

void contended::launch_own(void* stream, std::string_view name, const dim3& grid, const dim3& block,
                           void** arguments) {
  if (!is_main_thread()) return;
  const fake_cuda::Job job = ptx::timed_job(name, grid, block, arguments);
  if (!job.timed_work) return launch_layer(stream, job.demand, kOwnLaunchCall);
  Kernel kernel{.kind = Kernel::Kind::kTimer, .ns = kShortestKernel, .timed_work = job.timed_work};
  if (const auto duration = ptx::duration_of_wait(name, arguments)) {
    if (gpu().waits_as_network &&
        ContendedClock::extend_collective(stream_of(stream), static_cast<double>(*duration)))
      return;
    kernel.kind = Kernel::Kind::kWait;
    kernel.sms = static_cast<int>(grid.x);
  }
  gpu().clock.launch(stream_of(stream), std::move(kernel), kOwnLaunchCall);
}

void contended::add_to_collective(double sent_bytes, int ranks) {
  Gpu& own = gpu();
  own.collective.ns += 8 * sent_bytes / own.model.link_gbps;
  own.collective.ranks = ranks;
}

void contended::launch_collective(void* stream, int blocks) {
  Gpu& own = gpu();
  Kernel kernel = std::exchange(own.collective, {Kernel::Kind::kCollective});
  kernel.ns += kLinkLatency;
  kernel.sms = blocks;
  own.clock.launch(stream_of(stream), std::move(kernel), kNcclLaunchCall);
}

// Streams are never freed, because the clock may still point to them.
Entries contended_stream_entries() {
  const auto record_on = [](Event* event, void* stream) { return record_event(event, stream); };
  return {{"cudaStreamCreateWithFlags", [](Stream** out) { return *out = new Stream, 0; }},
          {"cudaStreamCreateWithPriority",
           [](Stream** out, unsigned, int priority) { return *out = new Stream(priority), 0; }},
          {"cudaEventCreateWithFlags",
           [](Event** out, unsigned flags) { return *out = new Event(flags), 0; }},
          {"cudaEventCreate", [](Event** out) { return *out = new Event(0), 0; }},
          {"cudaEventDestroy", [](Event* event) { return delete event, 0; }},
          {"cudaEventRecord", record_on},
          {"cudaEventRecordWithFlags", record_on},
          {"cudaStreamWaitEvent",
           [](void* stream, Event* event) { return wait_for_event(stream, *event); }},
          {"cudaEventQuery",
           [](Event* event) {
             const auto mark = event->mark();
             return mark && *mark < 0 ? int{cudaErrorNotReady} : 0;
           }},
          {"cudaEventSynchronize", [](Event* event) { return synchronize_event(*event); }},
          {"cudaStreamSynchronize",
           [](void* stream) {
             if (is_main_thread()) gpu().clock.synchronize(stream_of(stream));
             return 0;
           }},
          {"cudaEventElapsedTime",
           [](float* ms, Event* from, Event* to) { return elapsed_time(ms, *from, *to); }},
          {"cudaLaunchHostFunc",
           [](void*, void (*function)(void*), void* argument) { return function(argument), 0; }},
          {"cudaStreamQuery", kSucceeds},
          {"cudaStreamBeginCapture", [] { return gpu().captured.emplace(), 0; }},
          {"cudaStreamEndCapture", [](void*, LayerGraph** out) { return end_capture(out); }},
          {"cudaGraphInstantiate",
           [](LayerGraph** out, LayerGraph* graph) { return *out = new LayerGraph(*graph), 0; }},
          {"cudaGraphLaunch",
           [](LayerGraph* graph, void* stream) { return launch_graph(*graph, stream); }},
          {"cudaGraphDestroy", [](LayerGraph* graph) { return delete graph, 0; }},
          {"cudaGraphExecDestroy", [](LayerGraph* graph) { return delete graph, 0; }},
          {"cudaStreamIsCapturing", [](void*, int* status) { return *status = 0, 0; }},
          {"cudaStreamGetCaptureInfo", [](void*, int* status) { return *status = 0, 0; }},
          {"cudaStreamGetCaptureInfo_v2", [](void*, int* status) { return *status = 0, 0; }}};
}

}  // namespace mergewise::hollow
