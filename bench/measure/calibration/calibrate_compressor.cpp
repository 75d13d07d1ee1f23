// SPDX-License-Identifier: Apache-2.0
#include "bench/core/error.hpp"
#include "bench/measure/calibration/calibrate.hpp"
#include "bench/measure/calibration/calibrator.hpp"
#include "bench/runtime/replay/device_floats.hpp"
#include "bench/runtime/replay/gradients.hpp"
#include "bench/runtime/replay/local_collective.hpp"
#include "kernels/compress/stream_compressor.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <span>
#include <utility>
#include <vector>

namespace mergewise {
namespace {

constexpr Bytes kFloatBytes = static_cast<Bytes>(sizeof(float));
// Each rank reads the same random sequence at a different offset, so the ranks select different
// elements.
constexpr std::size_t kShift = 1021;
// A step touches each bucket once, so its elements come from memory. One bucket that was timed
// again and again would stay in the caches, so up to this many of one size take turns.
constexpr std::size_t kMaxPlaces = 256;
constexpr std::size_t kPlaceAlignment = 64;
// Further ranks repeat the last message, because each new one takes a compression of every size.
constexpr std::size_t kMaxDistinctMessages = 64;

/// The buckets of one size, which share their messages. `received` is set once it holds those of
/// all ranks.
struct BucketBuffers {
  std::vector<MessageBuffers> places;
  std::size_t turn = 0;
  std::unique_ptr<Buffer> received{};
  std::unique_ptr<Buffer> received_bytes{};

  MessageBuffers& next() { return places[turn++ % places.size()]; }
};

/// Enqueues compressions and decompressions of buckets of the given sizes on one stream.
class CompressorLoad {
 public:
  CompressorLoad(Device& device, Stream& stream, StreamCompressor& compressor, int rank, int ranks,
                 const std::vector<Bytes>& sizes, DType dtype)
      : device_(device),
        stream_(stream),
        compressor_(compressor),
        format_(compressor.format()),
        rank_(rank),
        ranks_(ranks),
        dtype_(dtype) {
    std::size_t max_elements = 0;
    std::size_t message = 0;
    std::size_t scratch = 0;
    for (const Bytes bytes : sizes) {
      const BucketLayout layout(0, {elements_of(bytes)});
      max_elements = std::max<std::size_t>(max_elements, layout.elements());
      message = std::max<std::size_t>(message, format_.message_bytes(layout));
      scratch = std::max<std::size_t>(scratch, format_.scratch_bytes(layout));
    }
    const std::size_t all = max_elements + 1 + static_cast<std::size_t>(ranks) * kShift;
    gradients_ = device.allocate(static_cast<Bytes>(all) * size_of(dtype));
    DeviceFloats(device, dtype)
        .fill(gradients_->data(), all,
              [](std::span<float> piece, std::size_t first) { fill_normal(piece, 1 + first); });
    state_ = floats(format_.state_floats() * (max_elements + 1));
    mean_ = device.allocate(static_cast<Bytes>(max_elements + 1) * size_of(dtype));
    if (dtype != DType::kFloat32) wide_ = floats(max_elements);
    message_ = device.allocate(static_cast<Bytes>(message));
    scratch_ = device.allocate(static_cast<Bytes>(scratch));
    facts_ = device.allocate(static_cast<Bytes>(sizeof(CompressStats)));
    for (const Bytes bytes : sizes) add(bytes, max_elements);
  }

  void compress(Bytes bytes) {
    compressor_.compress(sizes_.at(bytes).next(), step(rank_, kSteadyIteration + ++compressed_),
                         facts(), stream_);
  }

  void decompress(Bytes bytes) {
    BucketBuffers& bucket = sizes_.at(bytes);
    if (bucket.received == nullptr) receive(bucket);
    compressor_.decompress(bucket.next(), step(rank_, kSteadyIteration), stream_);
  }

 private:
  // This iteration number is past any compressor's warm-up.
  static constexpr std::uint32_t kSteadyIteration = 1'000'000'000;

  [[nodiscard]] std::size_t elements_of(Bytes bytes) const {
    return static_cast<std::size_t>(bytes / size_of(dtype_));
  }
  [[nodiscard]] std::unique_ptr<Buffer> floats(std::size_t count) const {
    return device_.allocate(static_cast<Bytes>(count) * kFloatBytes);
  }
  static std::span<float> of(Buffer& buffer, std::size_t begin, std::size_t count) {
    return {reinterpret_cast<float*>(buffer.data()) + begin, count};
  }
  static std::span<std::byte> bytes_of(Buffer& buffer) {
    return {buffer.data(), static_cast<std::size_t>(buffer.size())};
  }
  [[nodiscard]] CompressStep step(int rank, std::uint32_t iteration) const {
    return {iteration, static_cast<std::uint16_t>(rank), static_cast<std::uint32_t>(ranks_)};
  }
  [[nodiscard]] CompressStats& facts() { return *reinterpret_cast<CompressStats*>(facts_->data()); }
  void use_gradient_of(int rank, MessageBuffers& buffers, std::size_t first = 0) {
    const Bytes element = size_of(dtype_);
    const Bytes off =
        static_cast<Bytes>(first) * element +
        detail::bytes_off(static_cast<Bytes>(buffers.layout.elements()) * element, dtype_);
    const Bytes shift = rank * static_cast<Bytes>(kShift) * element;
    buffers.place(dtype_, gradients_->data() + off + shift, mean_->data() + off,
                  wide_ ? wide_->data() : nullptr);
  }

  void add(Bytes bytes, std::size_t max_elements) {
    const std::size_t off = detail::elements_off(bytes);
    const std::size_t elements = elements_of(bytes);
    const std::size_t floats_each = format_.state_floats();
    MessageBuffers buffers{BucketLayout(0, {elements})};
    buffers.message = bytes_of(*message_).first(format_.message_bytes(buffers.layout));
    buffers.scratch = bytes_of(*scratch_);
    const std::size_t count =
        std::min(max_elements / std::max<std::size_t>(elements, 1), kMaxPlaces);
    for (std::size_t place = 0; place < count; ++place) {
      const std::size_t first = max_elements / count * place / kPlaceAlignment * kPlaceAlignment;
      use_gradient_of(rank_, buffers, first);
      buffers.state = of(*state_, floats_each * (first + off), floats_each * elements);
      sizes_[bytes].places.push_back(buffers);
    }
  }

  // Fills the receive buffer as if every rank had sent its message. Summed messages need only one,
  // since their sum takes as long to decompress.
  void receive(BucketBuffers& bucket) {
    MessageBuffers& buffers = bucket.places.front();
    const auto ranks = static_cast<std::size_t>(format_.summed_as() ? 1 : ranks_);
    bucket.received = device_.allocate(static_cast<Bytes>(buffers.message.size() * ranks));
    buffers.received = bytes_of(*bucket.received);
    if (format_.has_variable_size()) {
      bucket.received_bytes = device_.allocate(static_cast<Bytes>(ranks * sizeof(std::uint64_t)));
      buffers.received_bytes = {reinterpret_cast<std::uint64_t*>(bucket.received_bytes->data()),
                                ranks};
    }
    for (std::size_t rank = 0; rank < ranks; ++rank) {
      if (rank < kMaxDistinctMessages) {
        stream_.synchronize();
        DeviceFloats(device_).clear(buffers.state.data(), buffers.state.size());
        use_gradient_of(static_cast<int>(rank), buffers);
        compressor_.compress(buffers, step(static_cast<int>(rank), kSteadyIteration), facts(),
                             stream_);
      }
      receive_message(buffers, rank);
    }
    stream_.synchronize();
    for (MessageBuffers& place : bucket.places) {
      place.received = buffers.received;
      place.received_bytes = buffers.received_bytes;
      compressor_.arrive(place, stream_);
    }
  }

  // Copies the message to where the collective would have put it.
  void receive_message(MessageBuffers& buffers, std::size_t rank) {
    for_each_part(format_, buffers.message.size(), buffers.received.size(), rank,
                  [&](std::size_t from, std::size_t to, std::size_t bytes) {
                    device_.copy(stream_, buffers.message.data() + from,
                                 buffers.received.data() + to, static_cast<Bytes>(bytes));
                  });
    if (!format_.has_variable_size()) return;
    device_.copy(stream_, reinterpret_cast<const std::byte*>(&facts().bytes),
                 reinterpret_cast<std::byte*>(&buffers.received_bytes[rank]),
                 sizeof(std::uint64_t));
  }

  Device& device_;
  Stream& stream_;
  StreamCompressor& compressor_;
  const Compressor& format_;
  int rank_;
  int ranks_;
  DType dtype_;
  std::map<Bytes, BucketBuffers> sizes_;
  std::unique_ptr<Buffer> gradients_;
  std::unique_ptr<Buffer> state_;
  std::unique_ptr<Buffer> mean_;
  std::unique_ptr<Buffer> wide_;  // only for 16-bit gradients
  std::unique_ptr<Buffer> message_;
  std::unique_ptr<Buffer> scratch_;
  std::unique_ptr<Buffer> facts_;
  std::uint32_t compressed_ = 0;
};

}  // namespace

std::vector<std::pair<std::string, const MeasuredCosts*>> CompressorCosts::parts() const {
  std::vector<std::pair<std::string, const MeasuredCosts*>> all{{"compress", &compress},
                                                                {"decompress", &decompress},
                                                                {"reduce", &reduce},
                                                                {"rounds", &rounds}};
  std::erase_if(all, [](const auto& part) { return part.second->variants.empty(); });
  return all;
}

CompressorCosts calibrate_compressor(ControlPlane& control, Device* device,
                                     StreamCompressor* compressor, int ranks,
                                     CalibrationSettings settings, CompressorParts parts) {
  const bool compresses = parts == CompressorParts::kBoth;
  settings.variants = {CostVariant::kBackToBack};
  settings.budget_ns /= 2;
  CompressorCosts costs;
  if (settings.sizes.empty()) return costs;
  if (device == nullptr) {
    if (compresses) costs.compress = detail::Calibrator(control, settings).run();
    costs.decompress = detail::Calibrator(control, settings).run();
    return costs;
  }
  MERGEWISE_CHECK(compressor != nullptr && ranks > 0, "there is something to calibrate");
  const auto stream = device->create_stream(StreamRole::kCompute);
  CompressorLoad load(*device, *stream, *compressor, control.rank(), ranks, settings.sizes,
                      settings.dtype);
  const detail::Operation compress = [&](Bytes bytes) { load.compress(bytes); };
  const detail::Operation decompress = [&](Bytes bytes) { load.decompress(bytes); };
  if (compresses)
    costs.compress = detail::Calibrator(control, settings, *device, *stream, compress).run();
  costs.decompress = detail::Calibrator(control, settings, *device, *stream, decompress).run();
  return costs;
}

}  // namespace mergewise
