// SPDX-License-Identifier: Apache-2.0
// Gives the streams and the host's main thread a virtual clock. A job's times are known when it is
// enqueued, because a stream can only wait for what was enqueued earlier.
#include "bench/core/clock_source.hpp"
#include "tests/emulation/mocks/cuda/engine.hpp"
#include "tests/emulation/mocks/cuda/state.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cmath>
#include <ctime>
#include <deque>
#include <random>
#include <string_view>
#include <thread>
#include <utility>

namespace mergewise::fake_cuda {
namespace {

// All times are in nanoseconds.
constexpr Stamp kLaunchLatency = 4000;
constexpr Stamp kWakeUpLatency = 3000;
constexpr Stamp kKernelOverhead = 2000;
constexpr Stamp kClockReading = 30;
constexpr Stamp kLongHostWork = 2'000'000;
constexpr std::size_t kLaunchQueue = 1024;
constexpr double kKernelNoise = 0.02;

// The host's time for the calls whose names begin like this.
constexpr std::array<std::pair<std::string_view, double>, 10> kCallTimes{
    {{"kernel ", 4e3},
     {"cublasGemm", 8e3},
     {"cudnnConvolution", 90e3},
     {"cudnnFind", 50e6},
     {"nccl", 8e3},
     {"cudaMem", 4e3},
     {"cudaMalloc", 100e3},
     {"cudaGraphLaunch", 10e3},
     {"cudaEventRecord", 1.5e3},
     {"cuda", 500}}};

// Only the main thread has time. Others would make the result depend on the scheduler.
bool is_main_thread() {
  static const thread_local bool kIsMain = gettid() == getpid();
  return kIsMain;
}

Stamp thread_cpu_time() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return Stamp{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
}

class ClockEngine final : public Engine {
 public:
  ClockEngine(GpuSpeed speed, double host_factor)
      : speed_(std::move(speed)), host_factor_(host_factor) {}

  void charge(const Call& call) override {
    if (!is_main_thread()) return;
    has_called_ = true;
    const auto cost = std::ranges::find_if(
        kCallTimes, [&](const auto& entry) { return call.name.starts_with(entry.first); });
    if (cost != kCallTimes.end()) host_ += std::llround(cost->second * host_factor_);
  }

  void submit(CUstream_st& stream, const Job& job) override {
    if (!is_main_thread()) return;
    start_clock();
    const std::lock_guard lock(mutex_);
    std::deque<Stamp>& queued = queued_[stream.number];
    while (!queued.empty() && (queued.front() <= host_ || queued.size() >= kLaunchQueue)) {
      advance_to(queued.front());
      queued.pop_front();
    }
    const Stamp start = std::max(host_ + kLaunchLatency, stream.idle_at);
    const double roofline = speed_.roofline_ns(job.demand);
    stream.idle_at = start + kKernelOverhead + std::llround(roofline * noise_(random_));
    if (job.timed_work) stream.idle_at = std::max(stream.idle_at, job.timed_work(start));
    if (stream.launch == 0) queued.push_back(start);
    all_idle_at_ = std::max(all_idle_at_, stream.idle_at);
  }

  SharedMark record(CUstream_st& stream) override {
    start_clock();
    const std::lock_guard lock(mutex_);
    return std::make_shared<Mark>(
        Mark{stream.gpu, std::max(host_ + kWakeUpLatency, stream.idle_at)});
  }
  void wait(CUstream_st& stream, const SharedMark& mark) override {
    const std::lock_guard lock(mutex_);
    stream.idle_at = std::max(stream.idle_at, mark->stamp);
  }
  bool reached(const Mark& mark) override { return mark.stamp <= host_; }

  cudaError_t finish(const Mark& mark) override {
    if (is_main_thread()) {
      advance_to(mark.stamp + kWakeUpLatency);
    } else {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    return cudaSuccess;
  }
  cudaError_t finish(int gpu) override {
    const std::lock_guard lock(mutex_);
    return finish(Mark{gpu, all_idle_at_});
  }

 private:
  // A process that only starts the ranks never gets here, and keeps the real clock.
  void start_clock() {
    std::call_once(started_, [this] {
      host_ = now();
      cpu_time_ = thread_cpu_time();
      replace_clock([] { return static_cast<ClockEngine&>(*state().engine).read_clock(); });
    });
  }

  // Long work of the host, such as planning, counts with its CPU time, so that it uses up budgets.
  // Between calls of CUDA, that time would be the emulation's own.
  Stamp read_clock() {
    if (!is_main_thread()) return host_;
    const Stamp before = std::exchange(cpu_time_, thread_cpu_time());
    const Stamp worked = std::exchange(has_called_, false) ? 0 : cpu_time_ - before;
    return host_ += worked >= kLongHostWork ? worked : kClockReading;
  }

  void advance_to(Stamp time) { host_ = std::max(host_.load(), time); }

  const GpuSpeed speed_;
  const double host_factor_;
  std::once_flag started_;
  // Only the main thread changes these three.
  std::atomic<Stamp> host_ = 0;
  Stamp cpu_time_ = 0;
  bool has_called_ = false;  // since it last read the clock
  std::mutex mutex_;         // guards the members below, and the times of the streams
  std::map<int, std::deque<Stamp>> queued_;  // the starts of each stream's jobs
  Stamp all_idle_at_ = 0;
  std::minstd_rand random_;
  std::normal_distribution<double> noise_{1, kKernelNoise};
};

}  // namespace

std::unique_ptr<Engine> make_clock_engine(const GpuSpeed& speed, double host_factor) {
  return std::make_unique<ClockEngine>(speed, host_factor);
}

}  // namespace mergewise::fake_cuda
