// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/pair_probe.hpp"

#include "bench/core/alignment.hpp"
#include "bench/core/device_kind.hpp"

#include <algorithm>
#include <array>
#include <limits>
#include <memory>

namespace mergewise {
namespace {

constexpr Bytes kFirstTransfer = Bytes{16} << 10;
constexpr int kTransfers = 3;
constexpr int kPings = 20;
constexpr Nanoseconds kLongEnough = 8e6;
// Repeating ends after this time, so that a slow link does not hold up all the others.
constexpr Nanoseconds kRepeatFor = 100e6;

class PairTimer {
 public:
  PairTimer(Device& device, Communicator& pair)
      : device_(device),
        pair_(pair),
        slots_(device.allocate(3 * kCollectiveAlignment)),
        stream_(device.create_stream(StreamRole::kCommunication)) {}

  Nanoseconds ping() {
    const Stamp begin = now();
    exchange_numbers();
    return agreed(now() - begin);
  }

  Nanoseconds transfer(int sender, Bytes size) {
    if (data_ == nullptr || data_->size() < 3 * size) data_ = device_.allocate(3 * size);
    put_number(pair_.rank() == sender ? size : 0);
    const Stamp begin = now();
    pair_.all_gather_counted(data_->data(), number(0), static_cast<std::size_t>(size),
                             data_->data() + size, number(1), *stream_);
    // A sender is done once the last bytes are in a buffer, so it waits for an answer.
    exchange_numbers();
    return agreed(now() - begin);
  }

 private:
  // Slot 0 is this rank's contribution, and slots 1 and 2 receive those of both ranks.
  std::uint64_t* number(std::size_t index) {
    return reinterpret_cast<std::uint64_t*>(slots_->data() + index * kCollectiveAlignment);
  }
  std::byte* gathered() { return reinterpret_cast<std::byte*>(number(1)); }
  void put_number(std::int64_t value) {
    device_.upload(reinterpret_cast<const std::byte*>(&value), slots_->data(), sizeof value);
  }
  void exchange_numbers() {
    pair_.all_gather(slots_->data(), kCollectiveAlignment, gathered(), *stream_);
    stream_->synchronize();
  }

  // Returns a time that both ranks agree on. It is the shorter one, since the longer one includes
  // waiting for the peer to start.
  Nanoseconds agreed(Stamp mine) {
    put_number(mine);
    exchange_numbers();
    std::array<std::array<Stamp, kCollectiveAlignment / sizeof(Stamp)>, 2> both{};
    device_.download(gathered(), reinterpret_cast<std::byte*>(both.data()), sizeof both);
    return static_cast<Nanoseconds>(std::max<Stamp>(std::min(both[0][0], both[1][0]), 1));
  }

  Device& device_;
  Communicator& pair_;
  std::unique_ptr<Buffer> slots_;
  std::unique_ptr<Buffer> data_;
  std::unique_ptr<Stream> stream_;  // It is destroyed before the buffers that it uses.
};

// Returns the minimum of up to `count` measurements, or the first one below `too_short`.
Nanoseconds min_time(const std::function<Nanoseconds()>& measure, int count,
                     Nanoseconds too_short) {
  Nanoseconds shortest = std::numeric_limits<double>::infinity();
  Nanoseconds spent = 0;
  for (int done = 0; done < count && shortest >= too_short; ++done) {
    if (done >= 2 && spent >= kRepeatFor) break;
    const Nanoseconds time = measure();
    shortest = std::min(shortest, time);
    spent += time;
  }
  return shortest;
}

}  // namespace

double best_gbps(const std::function<Nanoseconds(Bytes)>& transfer, Nanoseconds long_enough,
                 Bytes largest) {
  for (Bytes size = std::min(kFirstTransfer, largest);; size = std::min(4 * size, largest)) {
    const Nanoseconds too_short = size < largest ? long_enough : 0;
    const Nanoseconds shortest = min_time([&] { return transfer(size); }, kTransfers, too_short);
    if (shortest >= too_short) return 8 * static_cast<double>(size) / shortest;
  }
}

PairTimes probe_pair(Device& device, Communicator& pair, Bytes largest) {
  PairTimer timer(device, pair);
  (void)timer.ping();  // NCCL connects when it is first used.
  PairTimes times;
  times.latency_ns = min_time([&] { return timer.ping(); }, kPings, 0);
  // A transfer waits for several small messages, which are to be a small part of its time.
  const Nanoseconds long_enough = std::clamp(30 * times.latency_ns, kLongEnough, kRepeatFor);
  const auto rate_from = [&](int sender) {
    return best_gbps([&](Bytes size) { return timer.transfer(sender, size); }, long_enough,
                     largest);
  };
  times.forward_gbps = rate_from(0);
  if (!is_gpu(device.id())) times.reverse_gbps = rate_from(1);
  return times;
}

}  // namespace mergewise
