// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/emulated_link.hpp"

#include "bench/core/error.hpp"
#include "bench/device/host/host_device.hpp"
#include "bench/runtime/collective/arrival_table.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cmath>

namespace mergewise {
namespace {

// The latency, and the bytes that pass the link `passes` times.
Nanoseconds link_time(const LinkModel& link, Bytes bytes, double passes, int ranks) {
  if (bytes <= 0 || ranks < 2) return 0;
  // 8 bits a byte over gbps = 1e9 bit/s is nanoseconds.
  return link.a_us * 1e3 + passes * 8.0 * static_cast<double>(bytes) / link.gbps;
}

class HostEmulatedLink : public EmulatedLink {
 public:
  HostEmulatedLink(Communicator& inner, ControlPlane& control, const LinkModel& link)
      : inner_(inner), nominal_(link), link_(link), arrivals_(control, inner.size()) {}

  [[nodiscard]] std::string id() const override { return inner_.id(); }
  [[nodiscard]] std::string description() const override {
    return fmt::format("{}, held to an emulated link of {} us and {} Gbit/s", inner_.description(),
                       nominal_.a_us, nominal_.gbps);
  }
  [[nodiscard]] std::string library() const override { return inner_.library(); }
  [[nodiscard]] int rank() const override { return inner_.rank(); }
  [[nodiscard]] int size() const override { return inner_.size(); }

  void all_reduce(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    const Bytes bytes = bytes_of(count, dtype);
    emulate(bytes, stream, link_.all_reduce(bytes, size()),
            [&] { inner_.all_reduce(data, count, dtype, stream); });
  }
  void reduce_scatter(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    const Bytes bytes = bytes_of(count, dtype);
    emulate(bytes, stream, link_.reduce_scatter(bytes, size()),
            [&] { inner_.reduce_scatter(data, count, dtype, stream); });
  }
  void all_gather(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    emulate(bytes_of(count, dtype), stream,
            link_.all_gather(bytes_of(shard_of(count, 0, size()).count, dtype), size()),
            [&] { inner_.all_gather(data, count, dtype, stream); });
  }
  void all_gather(const std::byte* mine, std::size_t bytes, std::byte* received,
                  Stream& stream) override {
    emulate(static_cast<Bytes>(bytes), stream, link_.all_gather(static_cast<Bytes>(bytes), size()),
            [&] { inner_.all_gather(mine, bytes, received, stream); });
  }
  void all_gather_counted(const std::byte* mine, const std::uint64_t* bytes, std::size_t capacity,
                          std::byte* received, std::uint64_t* received_bytes,
                          Stream& stream) override {
    if (capacity == 0) return;
    const std::int64_t sequence = arrive(stream);
    inner_.all_gather_counted(mine, bytes, capacity, received, received_bytes, stream);
    as_host(stream).enqueue([this, sequence, received_bytes] {
      const std::uint64_t largest = *std::max_element(received_bytes, received_bytes + size());
      hold(sequence, link_.all_gather(static_cast<Bytes>(largest), size()));
    });
  }
  // A rank with nothing to do still arrives, because it cannot know whether the others have.
  void all_to_all(const std::byte* from, std::byte* to, std::span<const PeerBytes> peers,
                  Stream& stream) override {
    const Nanoseconds modeled =
        link_time(link_, static_cast<Bytes>(busier_direction(peers, rank())), 1, size());
    const std::int64_t sequence = arrive(stream);
    inner_.all_to_all(from, to, peers, stream);
    as_host(stream).enqueue([this, sequence, modeled] { hold(sequence, modeled); });
  }

  void slow_down(const LinkWaits& waits) override { link_ = nominal_.slowed(waits); }
  [[nodiscard]] LinkCounts counts() const override {
    return {collectives_.load(std::memory_order_relaxed), overran_.load(std::memory_order_relaxed),
            overrun_ns_.load(), backlog_ns_.load()};
  }

 private:
  static Bytes bytes_of(std::size_t count, DType dtype) {
    return static_cast<Bytes>(count) * size_of(dtype);
  }

  std::int64_t arrive(Stream& stream) {
    const std::int64_t sequence = next_++;
    as_host(stream).enqueue([this, sequence] {
      const Stamp arrival = now();
      backlog_ns_ = std::max<Stamp>(backlog_ns_ - (arrival - idle_since_), 0);
      arrivals_.arrive(sequence, arrival);
    });
    return sequence;
  }

  template <typename Call>
  void emulate(Bytes bytes, Stream& stream, Nanoseconds modeled, const Call& call) {
    if (bytes == 0) return;
    const std::int64_t sequence = arrive(stream);
    call();
    as_host(stream).enqueue([this, sequence, modeled] { hold(sequence, modeled); });
  }

  void hold(std::int64_t sequence, Nanoseconds modeled) {
    const Stamp end = arrivals_.last_arrival(sequence) + std::llround(modeled);
    collectives_.fetch_add(1, std::memory_order_relaxed);
    // Nothing is modeled for a single rank, so there is nothing to overrun.
    if (modeled <= 0) return;
    if (now() > end) overran_.fetch_add(1, std::memory_order_relaxed);
    sleep_until(end);
    // Waking up late delays the step just as a slow transfer does.
    idle_since_ = now();
    overrun_ns_ += idle_since_ - end;
    backlog_ns_ += idle_since_ - end;
  }

  Communicator& inner_;
  const LinkModel nominal_;
  LinkModel link_;
  detail::ArrivalTable arrivals_;
  std::int64_t next_ = 0;
  std::atomic<std::int64_t> collectives_{0};
  std::atomic<std::int64_t> overran_{0};
  std::atomic<Stamp> overrun_ns_{0};
  std::atomic<Stamp> backlog_ns_{0};
  std::atomic<Stamp> idle_since_{0};
};

}  // namespace

Nanoseconds LinkModel::all_reduce(Bytes bytes, int ranks) const {
  return link_time(*this, bytes, 2.0 * (ranks - 1) / ranks, ranks);
}

Nanoseconds LinkModel::reduce_scatter(Bytes bytes, int ranks) const {
  return link_time(*this, bytes, 1.0 * (ranks - 1) / ranks, ranks);
}

Nanoseconds LinkModel::all_to_all(Bytes bytes, int ranks) const {
  return reduce_scatter(bytes, ranks);
}

Nanoseconds LinkModel::all_gather(Bytes bytes, int ranks) const {
  return link_time(*this, bytes, ranks - 1.0, ranks);
}

std::unique_ptr<EmulatedLink> make_emulated_link(Communicator* inner, ControlPlane& control,
                                                 const LinkModel& link) {
  if (!control.single_host()) {
    throw UnsupportedError(
        "an emulated link finds the last rank's arrival through shared memory, but the ranks run "
        "on more than one host (or network namespace): drop 'link' from the config, the real "
        "network is there, or give it `only_on_one_host: true`");
  }
  if (inner == nullptr) return nullptr;
  return std::make_unique<HostEmulatedLink>(*inner, control, link);
}

}  // namespace mergewise
