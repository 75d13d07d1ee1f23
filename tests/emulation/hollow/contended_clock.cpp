// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/hollow/contended_clock.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <stdexcept>
#include <utility>

namespace mergewise::hollow {
namespace {

// All times are in nanoseconds.
constexpr double kLaunchLatency = 3e3;
constexpr double kWakeUpLatency = 3e3;
constexpr double kBetweenKernels = 1e3;
constexpr double kBetweenStreams = 2e3;
constexpr double kRecordCall = 1e3;
constexpr double kWaitCall = 500;
constexpr double kLowestSpeed = 0.05;

}  // namespace

void ContendedClock::submit(Stream& stream, Stream::Task task, double host_ns) {
  if (std::exchange(follows_barrier_, false))
    host_ = static_cast<double>(peers_.publish(std::llround(host_)));
  host_ += host_ns;
  task.submitted = host_ + kLaunchLatency;
  if (std::ranges::count(busy_, &stream) == 0) busy_.push_back(&stream);
  stream.tasks_.push_back(std::move(task));
}

void ContendedClock::launch(Stream& stream, Kernel kernel, double host_ns) {
  submit(stream, {0, std::move(kernel)}, host_ns);
}

ContendedClock::Mark ContendedClock::record(Stream& stream) {
  Mark mark = std::make_shared<std::atomic<double>>(-1);
  submit(stream, {0, mark}, kRecordCall);
  return mark;
}

void ContendedClock::wait(Stream& stream, const Mark& mark) {
  submit(stream, {0, mark, true}, kWaitCall);
}

bool ContendedClock::extend_collective(Stream& stream, double ns) {
  const auto first = stream.tasks_.rend() - (stream.left_ ? 1 : 0);
  for (auto task = stream.tasks_.rbegin(); task != first; ++task) {
    Kernel* const kernel = std::get_if<Kernel>(&task->what);
    if (kernel == nullptr || kernel->kind != Kernel::Kind::kCollective) continue;
    kernel->ns += ns;
    return true;
  }
  return false;
}

double ContendedClock::synchronize(const Mark& mark) {
  for (pass_marks(); *mark < 0; pass_marks()) advance();
  host_ = std::max(host_, *mark + kWakeUpLatency);
  return *mark;
}

void ContendedClock::synchronize(Stream& stream) {
  stream.repeats_ = false;
  synchronize(record(stream));
  peers_.publish(std::llround(host_));
  follows_barrier_ = true;
}

// Afterwards each busy stream begins with a kernel, or waits for a mark that is not reached.
void ContendedClock::pass_marks() {
  for (bool moved = true; std::exchange(moved, false);) {
    for (Stream* const stream : busy_) {
      for (; !stream->tasks_.empty(); stream->tasks_.pop_front(), moved = true) {
        const Stream::Task& task = stream->tasks_.front();
        const Mark* const mark = std::get_if<Mark>(&task.what);
        if (mark == nullptr || (task.waits && **mark < 0)) break;
        if (!task.waits) {
          **mark = stream->idle_since_ = std::max(stream->idle_since_, task.submitted);
        } else if (**mark > stream->idle_since_) {
          stream->idle_since_ = **mark + kBetweenStreams;
        }
      }
    }
  }
  std::erase_if(busy_, [](const Stream* stream) { return stream->tasks_.empty(); });
}

const Kernel* ContendedClock::running(const Stream& stream) {
  return stream.left_ ? &std::get<Kernel>(stream.tasks_.front().what) : nullptr;
}

double ContendedClock::speed(const Stream& stream) const {
  if (running(stream)->kind != Kernel::Kind::kGemm) return 1;
  double held = 0;
  for (const Stream* const other : busy_) {
    if (const Kernel* const kernel = running(*other)) held += kernel->sms;
  }
  // A GEMM's last wave of tiles no longer fits. On an H200, two SMs cost ResNet-50 5 % of its
  // speed, and eight cost it 20 % and BERT 25 %, including their passes over memory.
  constexpr double kCostOfAnSm = 0.0375;
  constexpr double kMostCost = 0.4;
  const double beside_held = 1 - std::min(kCostOfAnSm * held, kMostCost);
  return std::clamp(1 - held / sms_, kLowestSpeed, beside_held);
}

// A collective needs whole SMs, which a GEMM frees only when it ends, whatever the priorities are.
// The short blocks of a pass over memory give way to a higher priority. One thread fits anywhere.
bool ContendedClock::queues_behind_a_layer(const Stream& stream) const {
  const Kernel& own = std::get<Kernel>(stream.tasks_.front().what);
  if (own.is_layer() || own.kind == Kernel::Kind::kTimer) return false;
  return std::ranges::any_of(busy_, [&](const Stream* other) {
    const Kernel* const kernel = running(*other);
    if (kernel == nullptr || !kernel->is_layer()) return false;
    return kernel->kind == Kernel::Kind::kGemm || other->priority_ <= stream.priority_;
  });
}

void ContendedClock::start(Stream& stream) {
  const Kernel& kernel = std::get<Kernel>(stream.tasks_.front().what);
  const std::int64_t now = std::llround(gpu_);
  const std::int64_t all_started = kernel.ranks > 1 ? peers_.meet(kernel.ranks, now) : now;
  const std::int64_t earliest_end = kernel.timed_work ? kernel.timed_work(now) : now;
  stream.left_ = std::max(static_cast<double>(all_started - now) + kernel.ns,
                          static_cast<double>(earliest_end - now));
}

// Moves on to the next start or end of a kernel.
void ContendedClock::advance() {
  Stream* first = nullptr;
  double next = std::numeric_limits<double>::infinity();
  for (Stream* const stream : busy_) {
    const Stream::Task& task = stream->tasks_.front();
    if (task.waits || (!stream->left_ && queues_behind_a_layer(*stream))) continue;
    const double time =
        stream->left_
            ? gpu_ + *stream->left_ / speed(*stream)
            : std::max(gpu_, std::max(stream->idle_since_, task.submitted) + kBetweenKernels);
    if (time >= next) continue;
    next = time;
    first = stream;
  }
  if (first == nullptr) throw std::logic_error("the host waits for a mark that no stream reaches");
  for (Stream* const stream : busy_) {
    if (stream->left_)
      stream->left_ = std::max(*stream->left_ - (next - gpu_) * speed(*stream), 0.0);
  }
  gpu_ = next;
  if (!first->left_) return start(*first);
  first->left_.reset();
  first->idle_since_ = gpu_;
  if (first->repeats_) first->tasks_.push_back(first->tasks_.front());
  first->tasks_.pop_front();
}

}  // namespace mergewise::hollow
