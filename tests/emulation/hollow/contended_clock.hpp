// SPDX-License-Identifier: Apache-2.0
// Simulates the streams of one GPU, whose kernels compete for its SMs. Unlike the virtual clock of
// the mock runtime, it cannot know a kernel's times when that is enqueued, because later kernels of
// other streams may slow it down. It therefore advances only while the host waits.
#pragma once

#include "tests/emulation/hollow/peers.hpp"

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <variant>
#include <vector>

namespace mergewise::hollow {

struct Kernel {
  enum class Kind {
    kGemm,        ///< It slows down while others hold SMs.
    kMemoryPass,  ///< It fills the GPU like a GEMM, but keeps its speed.
    kCollective,
    kWait,  ///< of an emulated or a slowed link
    kTimer  ///< It takes a stamp, or holds its stream, with a single thread.
  };
  Kind kind = Kind::kMemoryPass;
  double ns = 0;  ///< its time alone on the GPU
  int sms = 0;    ///< the whole SMs that it holds
  int ranks = 1;  ///< Its time counts from when this many GPUs have started it.
  /// Gets the kernel's start, and returns the earliest time at which it ends. It may be empty.
  std::function<std::int64_t(std::int64_t)> timed_work{};

  [[nodiscard]] bool is_layer() const { return kind == Kind::kGemm || kind == Kind::kMemoryPass; }
};

/// One thread uses it, but any may read a Mark. Times are virtual nanoseconds.
class ContendedClock {
 public:
  /// The time at which a stream reached a point, which is negative until then.
  using Mark = std::shared_ptr<std::atomic<double>>;

  /// It must outlive its work.
  class Stream {
   public:
    /// As in CUDA, a lower number is a higher priority.
    explicit Stream(int priority = 0) : priority_(priority) {}

   private:
    friend class ContendedClock;
    struct Task {
      double submitted;
      std::variant<Kernel, Mark> what;
      bool waits = false;  // for the mark, instead of setting it
    };
    int priority_;
    std::deque<Task> tasks_;
    double idle_since_ = 0;
    std::optional<double> left_;  // of the first task, once it runs
    bool repeats_ = false;
  };

  ContendedClock(int sms, Peers peers) : sms_(sms), peers_(peers) {}

  /// `host_ns` is what the call costs the host.
  void launch(Stream& stream, Kernel kernel, double host_ns);
  [[nodiscard]] Mark record(Stream& stream);
  void wait(Stream& stream, const Mark& mark);
  /// Makes the stream's latest collective longer. Returns false if none is waiting to start.
  [[nodiscard]] static bool extend_collective(Stream& stream, double ns);
  /// The stream runs its pending kernels again and again, until it is synchronized.
  static void repeat(Stream& stream) { stream.repeats_ = true; }

  /// Returns the mark's time. It may block until the other GPUs have started a collective.
  double synchronize(const Mark& mark);
  /// The hosts' barriers are invisible here, but each follows this call. The next call therefore
  /// starts no earlier than this one has ended on the other hosts.
  void synchronize(Stream& stream);

 private:
  void submit(Stream& stream, Stream::Task task, double host_ns);
  void pass_marks();
  void advance();
  void start(Stream& stream);
  [[nodiscard]] static const Kernel* running(const Stream& stream);
  [[nodiscard]] double speed(const Stream& stream) const;
  [[nodiscard]] bool queues_behind_a_layer(const Stream& stream) const;

  const int sms_;
  Peers peers_;
  std::vector<Stream*> busy_;
  double host_ = 0;
  double gpu_ = 0;
  bool follows_barrier_ = false;
};

}  // namespace mergewise::hollow
