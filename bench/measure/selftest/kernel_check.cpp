// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/selftest/kernel_check.hpp"

#include "bench/core/error.hpp"
#include "bench/runtime/replay/compressed_reference.hpp"
#include "bench/runtime/replay/device_floats.hpp"
#include "bench/runtime/replay/gradients.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise::selftest {
namespace {

// It outranks every normal gradient, and is finite in fp16 too.
constexpr float kHugeValue = 30'000;
// The second one starts from the state that the first has left.
constexpr std::uint64_t kNormalSteps = 2;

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

// Owns a backend's compressor of either kind.
struct OwnedCompressor {
  OwnedCompressor(Backend& backend, const CompressorSpec& spec)
      : whole(spec.bits == 0 ? backend.make_compressor(spec) : nullptr),
        blocks(spec.bits != 0 ? backend.make_block_compressor(spec) : nullptr) {}
  [[nodiscard]] Compression compression() const {
    return {.compressor = whole.get(), .blocks = blocks.get()};
  }

  std::unique_ptr<StreamCompressor> whole;
  std::unique_ptr<BlockCompressor> blocks;
};

// The values of all tensors, in ready order.
struct StepOutput {
  std::vector<float> means;
  std::vector<float> state;
};

// Replays steps of a single rank that only compress. Small and large buckets take different
// kernels, so it has one of each.
class CompressingRank {
 public:
  CompressingRank(Backend& backend, const CompressorSpec& spec, const Compression& compression,
                  std::int64_t elements)
      : device_(backend.device()),
        bytes_{4, Bytes{4} * 129, 0, 4 * elements, Bytes{4} * 31},
        communicator_(device_),
        compute_(backend.make_simulated_compute(std::vector<Nanoseconds>(bytes_.size()),
                                                std::vector<Nanoseconds>(bytes_.size()))),
        replayer_(device_, communicator_, *compute_, bytes_, Buffers::kSlice, {}, {}, compression),
        plan_(replayer_.prepare(plan_from_ends("selftest", {2, bytes_.size()},
                                               WireFormat(spec, sizeof(float)).collective()))) {}

  [[nodiscard]] std::size_t elements() const { return replayer_.elements(); }

  StepOutput step(std::span<const float> gradients) {
    for (const PreparedPlan::PreparedBucket& bucket : plan_.buckets) {
      device_.upload(std::as_bytes(gradients.subspan(bucket.offset)).data(),
                     replayer_.gradients() + place_of(bucket), bytes_of(bucket.count));
    }
    std::vector<Stamp> stamps;
    replayer_.run(plan_, 1, stamps);
    const std::span<float> state = replayer_.compressor_state();
    StepOutput output{.means = std::vector<float>(elements()),
                      .state = std::vector<float>(state.size())};
    for (const PreparedPlan::PreparedBucket& bucket : plan_.buckets) {
      download(replayer_.results() + place_of(bucket),
               std::span(output.means).subspan(bucket.offset, bucket.count));
    }
    download(std::as_bytes(state).data(), output.state);
    return output;
  }

  // Call it after a step, which places the buffers.
  void clear_state_and_spoil_scratch() {
    DeviceFloats floats(device_);
    floats.clear(replayer_.compressor_state().data(), replayer_.compressor_state().size());
    for (const BucketMessage& bucket : plan_.messages->buckets) {
      const std::span<std::byte> scratch = bucket.buffers.scratch;
      floats.fill(
          scratch.data(), scratch.size() / sizeof(float),
          [](std::span<float> piece, std::size_t) { std::ranges::fill(piece, kHugeValue); });
    }
  }

  void verify_with_small_integers() { replayer_.verify(plan_); }

 private:
  static Bytes bytes_of(std::size_t floats) { return static_cast<Bytes>(floats * sizeof(float)); }
  [[nodiscard]] Bytes place_of(const PreparedPlan::PreparedBucket& bucket) const {
    return bytes_of(plan_.places[bucket.planned.begin]);
  }
  void download(const std::byte* from, std::span<float> to) {
    if (!to.empty()) device_.download(from, std::as_writable_bytes(to).data(), bytes_of(to.size()));
  }

  Device& device_;
  std::vector<Bytes> bytes_;  // of each tensor
  OneRank communicator_;
  std::unique_ptr<Compute> compute_;
  Replayer replayer_;
  PreparedPlan plan_;
};

void require_same_bits(const StepOutput& found, const StepOutput& expected,
                       const CompressorSpec& spec, const char* gradients) {
  for (const auto& [what, part] : {std::pair("means", &StepOutput::means),
                                   std::pair("error-feedback state", &StepOutput::state)}) {
    const std::size_t place = first_unexpected(found.*part, expected.*part, 0);
    if (place == (found.*part).size()) continue;
    throw VerificationError(fmt::format(
        "value {} of the {} is {} after an iteration with compressor '{}' on {} gradients, but {} "
        "on the CPU: do not use that compressor on this device, and report this",
        place, what, (found.*part)[place], spec.id, gradients, (expected.*part)[place]));
  }
}

}  // namespace

void check_compressor(Backend& backend, const CompressorSpec& spec, const Compression& tested,
                      std::int64_t elements) {
  const auto host = make_host_backend();
  const OwnedCompressor of_host(*host, spec);
  CompressingRank reference(*host, spec, of_host.compression(), elements);
  CompressingRank rank(backend, spec, tested, elements);

  // A GPU's compressor has scratch memory of its own, which only its kernels can fill. Equal
  // magnitudes make every element a candidate, so a later step that reads a place without having
  // written it finds a value that it cannot overlook.
  std::vector<float> gradients(rank.elements(), kHugeValue);
  require_same_bits(rank.step(gradients), reference.step(gradients), spec, "huge");
  rank.clear_state_and_spoil_scratch();
  reference.clear_state_and_spoil_scratch();

  for (std::uint64_t seed = 0; seed < kNormalSteps; ++seed) {
    fill_normal(gradients, seed);
    require_same_bits(rank.step(gradients), reference.step(gradients), spec, "normal");
  }
  rank.verify_with_small_integers();
}

void check_kernels(Backend& backend, std::int64_t elements) {
  for (const std::string& id : compressor_ids()) {
    if (id == "none") continue;
    const CompressorSpec spec = compressor_spec(id);
    const OwnedCompressor tested(backend, spec);
    check_compressor(backend, spec, tested.compression(), elements);
  }
}

}  // namespace mergewise::selftest
