// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/selftest/device_checks.hpp"

#include "bench/core/error.hpp"

#include <fmt/format.h>

namespace mergewise::selftest {
namespace {

constexpr Nanoseconds kHoldNs = 50e6;

// The collectives of a single rank are copies, so that a fault of NCCL fails no kernel's check.
class OneRank final : public Communicator {
 public:
  explicit OneRank(Device& device) : device_(device) {}

  [[nodiscard]] std::string id() const override { return "copies"; }
  [[nodiscard]] std::string description() const override { return "copies within one rank"; }
  [[nodiscard]] int rank() const override { return 0; }
  [[nodiscard]] int size() const override { return 1; }
  void all_reduce(std::byte*, std::size_t, DType, Stream&) override {}
  void reduce_scatter(std::byte*, std::size_t, DType, Stream&) override {}
  void all_gather(std::byte*, std::size_t, DType, Stream&) override {}
  void all_gather(const std::byte* mine, std::size_t bytes, std::byte* received,
                  Stream& stream) override {
    if (bytes > 0) device_.copy(stream, mine, received, static_cast<Bytes>(bytes));
  }
  void all_gather_counted(const std::byte* mine, const std::uint64_t* bytes, std::size_t capacity,
                          std::byte* received, std::uint64_t* received_bytes,
                          Stream& stream) override {
    all_gather(mine, capacity, received, stream);
    all_gather(reinterpret_cast<const std::byte*>(bytes), sizeof *bytes,
               reinterpret_cast<std::byte*>(received_bytes), stream);
  }
  void all_to_all(const std::byte* from, std::byte* to, std::span<const PeerBytes> peers,
                  Stream& stream) override {
    const auto& [sent, received] = peers.front();
    all_gather(from + sent.begin, sent.count, to + received.begin, stream);
  }

 private:
  Device& device_;
};

// The events come first, because the streams' destructors still run queued work.
struct TwoStreams {
  explicit TwoStreams(Device& device)
      : start(device.create_event(EventUse::kHold)),
        released(device.create_event()),
        done(device.create_event()),
        held(device.create_stream(StreamRole::kCompute)),
        other(device.create_stream(StreamRole::kCommunication)) {
    device.anchor_clock();
  }
  void hold(Device& device, Nanoseconds delay) const {
    held->record(*start);
    device.hold(*held, *start, delay);
  }
  void finish() const {
    other->record(*done);
    other->synchronize();
    held->synchronize();
  }

  std::unique_ptr<Event> start, released, done;
  std::unique_ptr<Stream> held, other;
};

}  // namespace

void check_kernels(Backend& backend, std::int64_t elements) {
  OneRank communicator(backend.device());
  const std::vector<Bytes> sizes{1, 129, 0, elements, 31};
  const std::vector<Nanoseconds> no_times(sizes.size());
  const auto compute = backend.make_simulated_compute(no_times, no_times);
  for (const std::string& id : compressor_ids()) {
    if (id == "none") continue;
    const CompressorSpec spec = compressor_spec(id);
    const auto blocks = spec.bits != 0 ? backend.make_block_compressor(spec) : nullptr;
    const auto whole = spec.bits == 0 ? backend.make_compressor(spec) : nullptr;
    std::vector<Bytes> bytes = sizes;
    for (Bytes& size : bytes) size *= size_of(DType::kFloat32);
    Replayer replayer(backend.device(), communicator, *compute, bytes, Buffers::kSlice, {}, {},
                      {whole.get(), {}, blocks.get()});
    // Small and large buckets take different kernels.
    PreparedPlan plan = replayer.prepare(plan_from_ends(
        "selftest", {2, sizes.size()}, WireFormat(spec, sizeof(float)).collective()));
    replayer.verify(plan);
  }
}

void check_stream_order(Device& device) {
  const auto buffer = device.allocate(3);
  std::byte* const bytes = buffer->data();
  const std::byte sent{42};
  device.upload(&sent, bytes, 1);
  const TwoStreams streams(device);
  streams.hold(device, kHoldNs);
  device.copy(*streams.held, bytes, bytes + 1, 1);
  streams.held->record(*streams.released);
  streams.other->wait(*streams.released);
  device.copy(*streams.other, bytes + 1, bytes + 2, 1);
  streams.finish();
  std::byte arrived{};
  device.download(bytes + 2, &arrived, 1);
  if (arrived != sent)
    throw VerificationError(
        "a stream did not get the data that another had written before the event that it waited "
        "for");
  for (const Event* event : {streams.released.get(), streams.done.get()}) {
    // The start's stamp and the kernel that holds the stream read different clocks.
    const auto elapsed = static_cast<Nanoseconds>(event->stamp() - streams.start->stamp());
    if (elapsed >= kHoldNs / 2) continue;
    throw VerificationError(fmt::format("events around {} of work are only {} apart",
                                        human_time(kHoldNs), human_time(elapsed)));
  }
}

// A busy host may enqueue the second stream's work too late, so the wait grows.
void check_stream_concurrency(Device& device) {
  for (const double factor : {1, 4, 16}) {
    const TwoStreams streams(device);
    streams.hold(device, factor * kHoldNs);
    streams.held->record(*streams.released);
    streams.finish();
    if (streams.done->stamp() < streams.released->stamp()) return;
  }
  throw VerificationError(
      "one stream waits for another without an event, so nothing can overlap: unset "
      "CUDA_LAUNCH_BLOCKING and CUDA_DEVICE_MAX_CONNECTIONS");
}

}  // namespace mergewise::selftest
