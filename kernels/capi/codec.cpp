// SPDX-License-Identifier: Apache-2.0
#include "kernels/capi/codec.hpp"

#include "bench/core/alignment.hpp"

#include <algorithm>

namespace mergewise::capi {
namespace {

constexpr std::uint64_t kWordBytes = sizeof(std::uint64_t);
constexpr std::uint64_t kDeviceAlignment = 256;

std::uint64_t padded(std::uint64_t bytes, std::uint64_t unit) {
  return (bytes + unit - 1) / unit * unit;
}

template <typename T>
T* at_byte(void* memory, std::uint64_t offset) {
  return reinterpret_cast<T*>(static_cast<std::byte*>(memory) + offset);
}

std::uint64_t number_of(std::optional<DType> summed_as) {
  if (!summed_as) return 0;
  if (*summed_as == DType::kFloat32) return 1;
  return *summed_as == DType::kFloat16 ? 2 : 3;
}

}  // namespace

Codec::Codec(const CompressorSpec& spec, std::uint32_t ranks,
             const std::vector<BucketLayout>& buckets)
    : backend_(make_device_backend(spec)), ranks_(ranks) {
  std::uint64_t for_compressor = 0;
  std::uint64_t for_backend = 0;
  for (const BucketLayout& bucket : buckets) {
    parts_.push_back({bucket, elements_, layout_.size()});
    elements_ += bucket.elements();
    const std::vector<std::byte> layout = backend_->layout_of(bucket);
    layout_.append_range(layout);
    for_compressor = std::max(for_compressor, backend_->compressor().scratch_bytes(bucket));
    for_backend = std::max(for_backend, backend_->scratch_bytes(bucket));
  }
  kernels_handle_flags_ = parts_.size() == 1 && backend_->kernels_handle_flags(buckets.front());
  stats_at_ = layout_.size();
  sizes_at_ = stats_at_ + sizeof(CompressStats) * parts_.size();
  scratch_bytes_ = sizes_at_ + kWordBytes * ranks_ * varying_parts();
  backend_at_ = padded(for_compressor, kDeviceAlignment);
  shared_scratch_bytes_ = backend_at_ + for_backend;
}

MwFormat Codec::format(std::uint32_t iteration) const {
  const Compressor& compressor = backend_->compressor();
  return {message_bytes(iteration),  scratch_bytes_,
          shared_scratch_bytes_,     layout_.size(),
          compressor.state_floats(), number_of(compressor.summed_as())};
}

void Codec::compress(const MwCall& call) {
  Compressor& compressor = backend_->compressor();
  const CompressStep step{call.iteration, static_cast<std::uint16_t>(call.rank), ranks_};
  const std::uint64_t floats = compressor.state_floats();
  auto* const stats = at_byte<CompressStats>(call.scratch, stats_at_);
  const std::span shared(static_cast<std::byte*>(call.shared_scratch), shared_scratch_bytes_);
  auto* const trailer = at_byte<std::uint64_t>(call.messages, trailer_at(call.iteration));
  std::uint64_t byte = 0;
  for (std::size_t index = 0; index < parts_.size(); ++index) {
    const Part& part = parts_[index];
    const std::uint64_t n = part.bucket.elements();
    const std::uint64_t bytes = part_bytes(part, call.iteration);
    Workspace workspace = workspace_of(call, part);
    workspace.scratch = shared.subspan(backend_at_);
    if (kernels_handle_flags_) workspace.sent_flag = trailer;
    backend_->set_workspace(workspace);
    compressor.compress(part.bucket, step, {call.values + part.first_element, n},
                        {call.state + floats * part.first_element, floats * n},
                        {at_byte<std::byte>(call.messages, byte), bytes}, shared.first(backend_at_),
                        stats[index]);
    byte += bytes;
  }
  // Without a residual, random-k reads only the elements that it sends, so it would miss an
  // overflow elsewhere.
  if (compressor.spec().id == "randk" && floats == 0) {
    backend_->find_overflow({call.values, elements_}, stats);
  }
  if (!kernels_handle_flags_) {
    backend_->write({stats, parts_.size(), compressor.has_variable_size(), trailer});
  }
}

void Codec::decompress(const MwCall& call) {
  const Compressor& compressor = backend_->compressor();
  const CompressStep step{call.iteration, 0, ranks_};
  const std::uint64_t trailer = trailer_at(call.iteration);
  const std::uint64_t stride = message_bytes(call.iteration);
  const std::uint32_t messages = compressor.summed_as() ? 1 : ranks_;
  const std::uint64_t sizes_of_part = compressor.has_variable_size() ? ranks_ : 0;
  const OverflowFlags flags{.first = at_byte<std::uint64_t>(call.messages, trailer),
                            .stride = stride / kWordBytes,
                            .count = messages};
  auto* sizes = at_byte<std::uint64_t>(call.scratch, sizes_at_);
  backend_->set_workspace(workspace_of(call, parts_.front()));
  backend_->read({.flags = flags, .parts = varying_parts(), .sizes = sizes});
  std::uint64_t byte = 0;
  for (const Part& part : parts_) {
    Workspace workspace = workspace_of(call, part);
    if (kernels_handle_flags_) workspace.received_flags = flags;
    backend_->set_workspace(workspace);
    compressor.decompress(
        part.bucket, step, {at_byte<std::byte>(call.messages, byte), messages * stride - byte},
        {sizes, sizes_of_part}, {call.values + part.first_element, part.bucket.elements()}, stride);
    byte += part_bytes(part, call.iteration);
    sizes += sizes_of_part;
  }
  if (!kernels_handle_flags_) backend_->spread_overflow(flags, {call.values, elements_});
}

std::uint64_t Codec::part_bytes(const Part& part, std::uint32_t iteration) const {
  return padded(backend_->compressor().message_bytes_in(part.bucket, iteration), kWordBytes);
}

std::uint64_t Codec::varying_parts() const {
  return backend_->compressor().has_variable_size() ? parts_.size() : 0;
}

std::uint64_t Codec::trailer_at(std::uint32_t iteration) const {
  std::uint64_t bytes = 0;
  for (const Part& part : parts_) bytes += part_bytes(part, iteration);
  return bytes;
}

std::uint64_t Codec::message_bytes(std::uint32_t iteration) const {
  return padded(trailer_at(iteration) + kWordBytes * (1 + varying_parts()), kCollectiveAlignment);
}

Workspace Codec::workspace_of(const MwCall& call, const Part& part) {
  return {.device = call.device,
          .stream = call.stream,
          .layout = at_byte<std::byte>(call.scratch, part.layout_at),
          .scratch = {}};
}

}  // namespace mergewise::capi
