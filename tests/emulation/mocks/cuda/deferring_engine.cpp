// SPDX-License-Identifier: Apache-2.0
// Defers the work of all streams until the host waits, and then runs it in a chosen legal order.
#include "tests/emulation/mocks/cuda/engine.hpp"
#include "tests/emulation/mocks/cuda/state.hpp"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <random>
#include <utility>

namespace mergewise::fake_cuda {
namespace {

class DeferringEngine final : public Engine {
 public:
  DeferringEngine(StreamOrder order, unsigned seed) : order_(order), random_(seed) {}

  void submit(CUstream_st& stream, const Job& job) override { push(stream, {.work = job.work}); }
  SharedMark record(CUstream_st& stream) override {
    auto mark = std::make_shared<Mark>(Mark{stream.gpu});
    push(stream, {.sets = mark});
    return mark;
  }
  void wait(CUstream_st& stream, const SharedMark& mark) override { push(stream, {.needs = mark}); }
  bool reached(const Mark& mark) override {
    const std::lock_guard lock(mutex_);
    return mark.stamp != 0;
  }
  cudaError_t finish(const Mark& mark) override {
    return run_until(mark.gpu, [&mark](std::uint64_t) { return mark.stamp != 0; });
  }
  cudaError_t finish(int gpu) override {
    return run_until(gpu, [&](std::uint64_t horizon) {
      return std::ranges::none_of(queues_, [&](const auto& entry) {
        return entry.second.gpu == gpu && entry.second.tasks.front().number <= horizon;
      });
    });
  }

 private:
  struct Task {
    std::function<cudaError_t()> work{};
    SharedMark needs{};
    SharedMark sets{};
    std::uint64_t number = 0;  // in the order of enqueueing
  };
  struct Queue {
    int gpu = 0;
    bool running = false;    // A thread runs the first task.
    std::deque<Task> tasks;  // never empty
  };
  // The keys are the number of a stream and, for the branches of a graph, the number of the launch.
  using Queues = std::map<std::pair<int, int>, Queue>;

  void push(const CUstream_st& stream, Task task) {
    const std::lock_guard lock(mutex_);
    task.number = ++enqueued_;
    Queue& queue = queues_[{stream.number, stream.launch}];
    queue.gpu = stream.gpu;
    queue.tasks.push_back(std::move(task));
  }

  // Work that is enqueued during the wait is left out, or else a thread that keeps feeding its
  // stream could starve the others. So is that of other GPUs, because a thread that ran another
  // rank's collective would wait for its own.
  template <typename Done>
  cudaError_t run_until(int gpu, const Done& done) {
    std::unique_lock lock(mutex_);
    for (const std::uint64_t horizon = enqueued_; !done(horizon);) {
      if (const auto queue = choose(gpu, horizon); queue != queues_.end()) {
        run_first(queue, lock);
      } else {
        progressed_.wait(lock);
      }
    }
    if (failure_ != cudaSuccess) launch_fault() = fault_;
    return result(failure_);
  }

  Queues::iterator choose(int gpu, std::uint64_t horizon) {
    std::vector<Queues::iterator> ready;
    for (auto entry = queues_.begin(); entry != queues_.end(); ++entry) {
      const Queue& queue = entry->second;
      const Task& task = queue.tasks.front();
      if (queue.gpu == gpu && !queue.running && task.number <= horizon &&
          (!task.needs || task.needs->stamp != 0))
        ready.push_back(entry);
    }
    if (ready.empty()) return queues_.end();
    if (order_ == StreamOrder::kFirst) return ready.front();
    if (order_ == StreamOrder::kLast) return ready.back();
    if (order_ == StreamOrder::kRandom) return ready[random_() % ready.size()];
    return std::ranges::max(ready, {},
                            [](const auto& entry) { return entry->second.tasks.front().number; });
  }

  void run_first(Queues::iterator entry, std::unique_lock<std::mutex>& lock) {
    Queue& queue = entry->second;
    const Task& task = queue.tasks.front();
    if (task.work && failure_ == cudaSuccess) {
      queue.running = true;
      lock.unlock();
      const cudaError_t error = [&task] {
        const DeviceAccess access;
        return task.work();
      }();
      lock.lock();
      queue.running = false;
      if (error != cudaSuccess && failure_ == cudaSuccess) {
        failure_ = error;
        fault_ = launch_fault();
      }
    }
    if (task.sets) task.sets->stamp = now();
    queue.tasks.pop_front();
    if (queue.tasks.empty()) queues_.erase(entry);
    progressed_.notify_all();
  }

  const StreamOrder order_;
  std::mutex mutex_;  // guards the members below and the stamps of all marks
  std::condition_variable progressed_;
  std::minstd_rand random_;
  Queues queues_;
  std::uint64_t enqueued_ = 0;
  cudaError_t failure_ = cudaSuccess;
  std::string fault_;
};

}  // namespace

std::unique_ptr<Engine> make_deferring_engine(StreamOrder order, unsigned seed) {
  return std::make_unique<DeferringEngine>(order, seed);
}

}  // namespace mergewise::fake_cuda
