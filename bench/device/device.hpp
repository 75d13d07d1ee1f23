// SPDX-License-Identifier: Apache-2.0
// Defines the interface of a CPU or GPU: streams, events and buffers with CUDA's ordering
// semantics. host/ implements it with threads and queues, and cuda/ with the CUDA runtime.
#pragma once

#include "bench/core/units.hpp"

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace mergewise {

/// The purpose of an event. On a GPU, an event with fewer capabilities is cheaper.
enum class EventUse {
  kOrder,  ///< streams and threads wait for it
  kSleep,  ///< the same, but a thread that waits for it sleeps, whereas on a GPU it would spin
  kTime,   ///< its stamp is read too
  kHold    ///< Device::hold() may also refer to it
};

/// A point in a stream's order. Re-recording is allowed: a wait refers to the latest record() made
/// before the wait was enqueued (as cudaStreamWaitEvent does). Owned by the caller, who keeps it
/// until the streams that use it are idle.
class Event {
 public:
  virtual ~Event() = default;
  /// Blocks the calling thread until the latest record has been reached. Never-recorded events
  /// count as reached.
  virtual void synchronize() = 0;
  /// Returns when the latest record was reached, on the clock of now(). Call it only after the
  /// event or its stream was synchronized, and only on kTime and kHold events.
  [[nodiscard]] virtual Stamp stamp() const = 0;
};

/// An in-order queue of work. Enqueueing never blocks on the work itself (it may block while the
/// queue is full). One host thread enqueues at a time. After a task failed, later tasks are skipped
/// but events still complete, so that nothing waits forever; synchronize() then throws the first
/// failure (and goes on throwing it).
class Stream {
 public:
  virtual ~Stream() = default;
  virtual void record(Event& event) = 0;
  /// Later work of this stream starts only after the event's latest record so far.
  virtual void wait(Event& event) = 0;
  /// Blocks the calling thread until the queue is empty. Throws BackendError when a task failed.
  virtual void synchronize() = 0;
};

/// Owns zero-initialized device memory that is aligned to 256 bytes. Only work on streams may
/// access it directly. Other code must use Device::upload() and download().
class Buffer {
 public:
  virtual ~Buffer() = default;
  [[nodiscard]] virtual std::byte* data() = 0;
  [[nodiscard]] virtual Bytes size() const = 0;
};

enum class StreamRole { kCompute, kCommunication };

/// Work that was captured from streams. Those streams, and the events and buffers that the work
/// uses, must outlive the graph.
class Graph {
 public:
  virtual ~Graph() = default;
  /// Enqueues the whole graph, after all earlier work of its streams and before all later work.
  /// Events that the graph records then count as recorded, but kOrder events have no effect outside
  /// of the graph.
  virtual void launch() = 0;
  /// Enqueues a graph of one stream that records no events on any stream of its device instead.
  virtual void launch_on(Stream& stream) = 0;
};

/// Creates streams, events and buffers, and must outlive them. All methods are thread-safe.
class Device {
 public:
  virtual ~Device() = default;
  [[nodiscard]] virtual std::string id() const = 0;           ///< "cpu", "cuda"
  [[nodiscard]] virtual std::string description() const = 0;  ///< for people and results
  /// It is false for an emulated GPU on a virtual clock, whose work takes time but has no effect.
  [[nodiscard]] virtual bool computes() const { return true; }
  [[nodiscard]] virtual std::unique_ptr<Stream> create_stream(StreamRole role) = 0;
  [[nodiscard]] virtual std::unique_ptr<Event> create_event(EventUse use) = 0;
  [[nodiscard]] std::unique_ptr<Event> create_event() { return create_event(EventUse::kTime); }
  /// Throws BackendError when there is not that much memory, naming the size.
  [[nodiscard]] virtual std::unique_ptr<Buffer> allocate(Bytes size) = 0;
  /// Delays later work of the stream until `delay` (>= 0) after the latest record of `since` was
  /// reached. `since` must be a kHold event. If it was never recorded, there is no delay. It must
  /// not be recorded again before the stream has passed this point. A device that detects this
  /// fails the stream with std::logic_error.
  virtual void hold(Stream& stream, Event& since, Nanoseconds delay) = 0;
  /// Enqueues a copy. The ranges must not overlap, and must stay valid until the copy is done.
  virtual void copy(Stream& stream, const std::byte* from, std::byte* to, Bytes size) = 0;

  /// Calls `enqueue` and captures the work that it puts on these streams as a graph, without
  /// running it. `enqueue` must not synchronize, allocate, upload or download, and may wait only
  /// for events that these streams recorded. It must have run once before, because kernels may be
  /// loaded on first use. A device without graphs returns null and does not call `enqueue`.
  [[nodiscard]] virtual std::unique_ptr<Graph> capture(const std::vector<Stream*>& /*streams*/,
                                                       const std::function<void()>& /*enqueue*/) {
    return nullptr;
  }

  /// These copy synchronously from host memory to a buffer, and back. No stream may use that memory
  /// meanwhile. They are meant for preparing and inspecting data between iterations.
  virtual void upload(const std::byte* from, std::byte* to, Bytes size) = 0;
  virtual void download(const std::byte* from, std::byte* to, Bytes size) = 0;
  /// Synchronizes the device's clock with the host's, from which it may drift. Call it while all
  /// streams are idle, before work whose timestamps will be read.
  virtual void anchor_clock() = 0;
};

}  // namespace mergewise
