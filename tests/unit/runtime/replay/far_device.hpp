// SPDX-License-Identifier: Apache-2.0
// Defines a CPU device whose memory the host cannot access directly, like a GPU's.
#pragma once

#include "bench/core/error.hpp"
#include "bench/device/host/host_device.hpp"

#include <sys/mman.h>

#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

namespace mergewise {

/// A range of addresses that ends whoever touches it, but while somebody has access.
class FarMemory {
 public:
  FarMemory()
      : begin_(static_cast<std::byte*>(
            mmap(nullptr, kSize, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0))) {
    MERGEWISE_CHECK(begin_ != MAP_FAILED, "there are addresses left");
  }
  ~FarMemory() { munmap(begin_, kSize); }
  FarMemory(const FarMemory&) = delete;
  FarMemory& operator=(const FarMemory&) = delete;

  /// Zeros that nobody had before; kept until the end.
  std::byte* take(std::size_t size) {
    const std::scoped_lock lock(mutex_);
    std::byte* const taken = begin_ + taken_;
    taken_ += (size + 255) / 256 * 256;
    MERGEWISE_CHECK(taken_ <= kSize, "tests take little");
    return taken;
  }

  /// Opens the whole range for all threads as long as it lives.
  class Access {
   public:
    explicit Access(FarMemory& memory) : memory_(memory) { memory_.count(1); }
    ~Access() { memory_.count(-1); }
    Access(const Access&) = delete;
    Access& operator=(const Access&) = delete;

   private:
    FarMemory& memory_;
  };

 private:
  static constexpr std::size_t kSize = std::size_t{1} << 28U;

  void count(int change) {
    const std::scoped_lock lock(mutex_);
    const bool was_open = accesses_ > 0;
    accesses_ += change;
    const bool is_open = accesses_ > 0;
    if (is_open != was_open) mprotect(begin_, kSize, is_open ? PROT_READ | PROT_WRITE : PROT_NONE);
  }

  std::mutex mutex_;
  std::byte* begin_;
  std::size_t taken_ = 0;
  int accesses_ = 0;
};

/// Only what runs on its streams, and upload() and download(), reach its buffers; a thread of the
/// host that touches one while the streams are idle dies.
class FarDevice : public Device {
 public:
  [[nodiscard]] std::string id() const override { return "far"; }
  [[nodiscard]] std::string description() const override { return "far"; }
  [[nodiscard]] std::unique_ptr<Stream> create_stream(StreamRole role) override {
    return std::make_unique<FarStream>(memory_, host_->create_stream(role));
  }
  [[nodiscard]] std::unique_ptr<Event> create_event(EventUse use) override {
    return host_->create_event(use);
  }
  [[nodiscard]] std::unique_ptr<Buffer> allocate(Bytes size) override {
    return std::make_unique<FarBuffer>(memory_.take(static_cast<std::size_t>(size)), size);
  }
  void hold(Stream& stream, Event& since, Nanoseconds delay) override {
    host_->hold(stream, since, delay);
  }
  void copy(Stream& stream, const std::byte* from, std::byte* to, Bytes size) override {
    host_->copy(stream, from, to, size);
  }
  void upload(const std::byte* from, std::byte* to, Bytes size) override {
    const FarMemory::Access access(memory_);
    host_->upload(from, to, size);
  }
  void download(const std::byte* from, std::byte* to, Bytes size) override {
    const FarMemory::Access access(memory_);
    host_->download(from, to, size);
  }
  void anchor_clock() override {}

 private:
  class FarBuffer : public Buffer {
   public:
    FarBuffer(std::byte* data, Bytes size) : data_(data), size_(size) {}
    [[nodiscard]] std::byte* data() override { return data_; }
    [[nodiscard]] Bytes size() const override { return size_; }

   private:
    std::byte* data_;
    Bytes size_;
  };

  class FarStream : public HostStream {
   public:
    FarStream(FarMemory& memory, std::unique_ptr<Stream> stream)
        : memory_(memory), stream_(std::move(stream)) {}
    void record(Event& event) override { stream_->record(event); }
    void wait(Event& event) override { stream_->wait(event); }
    void synchronize() override { stream_->synchronize(); }
    void enqueue(HostTask task) override {
      tasks_.push_back(task);
      as_host(*stream_).enqueue([this, own = &tasks_.back()] {
        const FarMemory::Access access(memory_);
        (*own)();
      });
    }

   private:
    FarMemory& memory_;
    std::deque<HostTask> tasks_;  // all there ever were: they stay where they are
    std::unique_ptr<Stream> stream_;
  };

  FarMemory memory_;
  std::unique_ptr<Device> host_ = make_host_device();
};

}  // namespace mergewise
