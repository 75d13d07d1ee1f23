// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/message_compressor.hpp"

#include "bench/core/error.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace mergewise {
namespace {

std::span<std::byte> part_of(Buffer& buffer, std::size_t begin, std::size_t bytes) {
  return {buffer.data() + begin, bytes};
}

}  // namespace

MessageCompressor::MessageCompressor(Device& device, Communicator& communicator,
                                     Compression compression,
                                     const std::vector<std::size_t>& offsets, DType dtype)
    : device_(device),
      communicator_(communicator),
      compression_(std::move(compression)),
      offsets_(offsets),
      dtype_(dtype),
      received_ranks_(static_cast<std::size_t>(communicator.size())) {
  MERGEWISE_CHECK(compression_.compressor != nullptr, "there is a compressor");
  MERGEWISE_CHECK(
      compression_.vectors.empty() || compression_.vectors.size() + 1 == offsets_.size(),
      "of each tensor it is known whether it has one dimension");
  // A sum is one message for any number of ranks, and simulated kernels have the job's times.
  if (!format().summed_as() && !compression_.simulated)
    received_ranks_ = std::max(received_ranks_, static_cast<std::size_t>(compression_.job_ranks));
  const std::size_t floats = format().state_floats() * offsets_.back();
  state_ = device.allocate(static_cast<Bytes>(floats * sizeof(float)));
}

std::span<float> MessageCompressor::state() {
  return {reinterpret_cast<float*>(state_->data()), format().state_floats() * offsets_.back()};
}

std::span<const Stage> MessageCompressor::stages() const {
  static constexpr std::array kOne{Stage::kWhole};
  return kOne;
}

std::unique_ptr<PlanMessages> MessageCompressor::prepare(const MergePlan& plan,
                                                         std::span<const std::size_t> places) {
  auto result = std::make_unique<PlanMessages>();
  filled_for_ = nullptr;
  std::size_t messages = 0;
  std::size_t received = 0;
  std::size_t scratch = 0;
  std::size_t largest = 0;
  for (const Group& bucket : plan.groups) {
    std::vector<std::size_t> elements;
    for (std::size_t tensor = bucket.begin; tensor < bucket.end; ++tensor) {
      elements.push_back(offsets_[tensor + 1] - offsets_[tensor]);
    }
    std::vector<bool> vectors;
    if (!compression_.vectors.empty()) {
      const auto first = compression_.vectors.begin();
      vectors.assign(first + static_cast<std::ptrdiff_t>(bucket.begin),
                     first + static_cast<std::ptrdiff_t>(bucket.end));
    }
    const BucketLayout layout(static_cast<std::uint32_t>(bucket.begin), elements, vectors);
    BucketMessage message{{layout}, offsets_[bucket.begin], places[bucket.begin]};
    message.bytes = layout.elements() == 0 ? 0 : format().message_bytes(layout);
    MERGEWISE_CHECK(message.bytes % static_cast<std::size_t>(format().parts()) == 0,
                    "the parts of a message are equal");
    message.latest_bytes = message.bytes;
    message.message_at = messages;
    message.received_at = received;
    if (!format().summed_as()) {
      const auto parts = static_cast<std::size_t>(format().parts());
      const std::size_t last_part = message.bytes - part_begin(message, parts - 1);
      message.buffers.stride = parts * padded_to(last_part, communicator_.alignment());
    }
    messages += aligned(std::max<std::size_t>(message.bytes, message.buffers.stride));
    received += aligned(received_ranks_ * message.buffers.stride);
    scratch = std::max<std::size_t>(scratch, format().scratch_bytes(layout));
    largest = std::max<std::size_t>(largest, layout.elements());
    result->buckets.push_back(std::move(message));
  }
  grow(device_, messages_, messages);
  grow(device_, received_, received);
  grow(device_, scratch_, scratch);
  if (dtype_ != DType::kFloat32) grow(device_, wide_, largest * sizeof(float));
  if (format().has_variable_size()) {
    result->needs_sizes = true;
    grow(device_, received_bytes_, plan.groups.size() * received_ranks_ * sizeof(std::uint64_t));
  }
  return result;
}

void MessageCompressor::begin_block(PlanMessages& plan, int iterations, const std::byte* gradients,
                                    std::byte* means) {
  const std::size_t floats = format().state_floats();
  const std::size_t ranks = decoded_ranks(plan);
  if (plan.is_verification) filled_for_ = nullptr;
  for (std::size_t i = 0; i < plan.buckets.size(); ++i) {
    BucketMessage& bucket = plan.buckets[i];
    MessageBuffers& buffers = bucket.buffers;
    const std::size_t elements = buffers.layout.elements();
    const Bytes offset = static_cast<Bytes>(bucket.place) * size_of(dtype_);
    buffers.place(dtype_, gradients + offset, means + offset, wide_ ? wide_->data() : nullptr);
    buffers.state = state().subspan(bucket.offset * floats, elements * floats);
    buffers.message = part_of(*messages_, bucket.message_at, bucket.bytes);
    buffers.scratch = part_of(*scratch_, 0, static_cast<std::size_t>(scratch_->size()));
    buffers.received = format().summed_as()
                           ? buffers.message
                           : part_of(*received_, bucket.received_at, ranks * buffers.stride);
    if (format().has_variable_size()) {
      buffers.received_bytes = {
          reinterpret_cast<std::uint64_t*>(received_bytes_->data()) + i * ranks, ranks};
    }
  }
  counted_.resize(static_cast<std::size_t>(iterations) * plan.buckets.size());
  grow(device_, stats_, counted_.size() * sizeof(CompressStats));
  block_began_ = iteration();
  if (!plan.skips_kernels) return;
  for (std::size_t i = 0; i < counted_.size(); ++i) {
    counted_[i] = {};
    counted_[i].bytes = plan.buckets[i % plan.buckets.size()].latest_bytes;
  }
  device_.upload(reinterpret_cast<const std::byte*>(counted_.data()), stats_->data(),
                 static_cast<Bytes>(counted_.size() * sizeof(CompressStats)));
}

// A second part is sent with the last bytes of the first, so that it begins at an aligned address.
std::size_t MessageCompressor::part_begin(const BucketMessage& message, std::size_t part) const {
  const std::size_t begin = part * message.bytes / static_cast<std::size_t>(format().parts());
  return begin - begin % communicator_.alignment();
}

CompressStep MessageCompressor::step() const {
  return {iteration(), static_cast<std::uint16_t>(communicator_.rank()),
          static_cast<std::uint32_t>(communicator_.size())};
}

std::size_t MessageCompressor::decoded_ranks(const PlanMessages& plan) const {
  return plan.is_verification ? static_cast<std::size_t>(communicator_.size()) : received_ranks_;
}

// A compressor's messages shrink during its warm-up.
bool MessageCompressor::lacks_absent_ranks(const PlanMessages& plan) const {
  const bool have_shrunk = filled_in_ < spec().warm_up && iteration() > filled_in_ + 1;
  const bool is_outdated = filled_for_ != &plan || have_shrunk;
  return is_outdated && std::cmp_greater(received_ranks_, communicator_.size());
}

// Each copy doubles the filled places, so that thousands of ranks need few launches.
void MessageCompressor::copy_to_all_ranks(const void* own, void* all, std::size_t bytes,
                                          Stream& stream) {
  auto* const places = static_cast<std::byte*>(all);
  device_.copy(stream, static_cast<const std::byte*>(own), places, static_cast<Bytes>(bytes));
  for (std::size_t filled = 1; filled < received_ranks_; filled *= 2) {
    const std::size_t count = std::min(filled, received_ranks_ - filled);
    device_.copy(stream, places, places + filled * bytes, static_cast<Bytes>(count * bytes));
  }
}

// Each collective then overwrites the places of the running ranks.
void MessageCompressor::fill_absent_ranks(PlanMessages& plan, Stream& compute) {
  if (std::cmp_equal(received_ranks_, communicator_.size())) return;
  const auto parts = static_cast<std::size_t>(format().parts());
  for (std::size_t bucket = 0; bucket < plan.buckets.size(); ++bucket) {
    BucketMessage& own = plan.buckets[bucket];
    if (own.bytes == 0) continue;
    const MessageBuffers& buffers = own.buffers;
    for (std::size_t part = 0; part < parts; ++part) {
      copy_to_all_ranks(buffers.message.data() + part_begin(own, part),
                        buffers.received.data() + part * (buffers.received.size() / parts),
                        buffers.stride / parts, compute);
    }
    if (!format().has_variable_size()) continue;
    copy_to_all_ranks(&stats_of(plan, bucket).bytes, buffers.received_bytes.data(),
                      sizeof(std::uint64_t), compute);
  }
  filled_for_ = &plan;
  filled_in_ = iteration();
}

// Returns the bucket's statistics in the iteration that is being enqueued.
CompressStats& MessageCompressor::stats_of(const PlanMessages& plan, std::size_t bucket) {
  return reinterpret_cast<CompressStats*>(
      stats_->data())[(iteration() - block_began_) * plan.buckets.size() + bucket];
}

void MessageCompressor::compress(PlanMessages& plan, std::size_t bucket, Stream& compute) {
  BucketMessage& own = plan.buckets[bucket];
  if (own.bytes == 0) return;
  compression_.compressor->compress(own.buffers, step(), stats_of(plan, bucket), compute);
}

// Part p of all ranks, then part p + 1 of all ranks.
void MessageCompressor::communicate(PlanMessages& plan, std::size_t bucket, Stage /*stage*/,
                                    Stream& communication) {
  BucketMessage& own = plan.buckets[bucket];
  if (own.bytes == 0) return;
  MessageBuffers& buffers = own.buffers;
  if (const auto type = format().summed_as()) {
    const std::size_t count = own.bytes / static_cast<std::size_t>(size_of(*type));
    communicator_.all_reduce(buffers.message.data(), count, *type, communication);
  } else if (format().has_variable_size()) {
    communicator_.all_gather_counted(buffers.message.data(), &stats_of(plan, bucket).bytes,
                                     buffers.stride, buffers.received.data(),
                                     buffers.received_bytes.data(), communication);
  } else {
    const auto parts = static_cast<std::size_t>(format().parts());
    const std::size_t bytes = buffers.stride / parts;
    for (std::size_t part = 0; part < parts; ++part) {
      communicator_.all_gather(buffers.message.data() + part_begin(own, part), bytes,
                               buffers.received.data() + part * (buffers.received.size() / parts),
                               communication);
    }
  }
  if (!plan.skips_kernels) compression_.compressor->arrive(buffers, communication);
}

void MessageCompressor::decompress(PlanMessages& plan, std::size_t bucket, Stream& compute) {
  BucketMessage& own = plan.buckets[bucket];
  if (own.bytes == 0) return;
  CompressStep of_job = step();
  of_job.ranks = static_cast<std::uint32_t>(decoded_ranks(plan));
  compression_.compressor->decompress(own.buffers, of_job, compute);
}

void MessageCompressor::end_block(PlanMessages& plan) {
  device_.download(stats_->data(), reinterpret_cast<std::byte*>(counted_.data()),
                   static_cast<Bytes>(counted_.size() * sizeof(CompressStats)));
  plan.totals.iterations += iteration() - block_began_;
  for (std::size_t i = 0; i < counted_.size(); ++i) {
    BucketMessage& message = plan.buckets[i % plan.buckets.size()];
    if (message.bytes == 0) continue;  // nothing was sent
    message.latest_bytes = counted_[i].bytes;
    plan.totals.bytes += counted_[i].bytes;
    plan.totals.nans += counted_[i].nans;
    plan.totals.infinities += counted_[i].infinities;
  }
}

}  // namespace mergewise
