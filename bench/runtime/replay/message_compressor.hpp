// SPDX-License-Identifier: Apache-2.0
// Replays the compressors whose messages are all-reduced or all-gathered. It owns the message
// buffers and the error-feedback state.
#pragma once

#include "bench/runtime/collective/communicator.hpp"
#include "bench/runtime/replay/bucket_compressor.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace mergewise {

/// The error-feedback state is laid out by tensor in ready order, so it carries over from plan to
/// plan.
class MessageCompressor final : public BucketCompressor {
 public:
  /// `offsets` holds the index of each tensor's first element, followed by the total count.
  MessageCompressor(Device& device, Communicator& communicator, Compression compression,
                    const std::vector<std::size_t>& offsets, DType dtype);

  [[nodiscard]] const CompressorSpec& spec() const override { return format().spec(); }
  [[nodiscard]] Collective collective() const override {
    return format().summed_as() ? Collective::kAllReduce : Collective::kAllGather;
  }
  [[nodiscard]] std::span<const Stage> stages() const override;
  [[nodiscard]] std::unique_ptr<PlanMessages> prepare(const MergePlan& plan,
                                                      std::span<const std::size_t> places) override;
  void begin_block(PlanMessages& plan, int iterations, const std::byte* gradients,
                   std::byte* means) override;
  void compress(PlanMessages& plan, std::size_t bucket, Stream& compute) override;
  void communicate(PlanMessages& plan, std::size_t bucket, Stage stage,
                   Stream& communication) override;
  void decompress(PlanMessages& plan, std::size_t bucket, Stream& compute) override;
  [[nodiscard]] bool lacks_absent_ranks(const PlanMessages& plan) const override;
  void fill_absent_ranks(PlanMessages& plan, Stream& compute) override;
  void end_block(PlanMessages& plan) override;
  [[nodiscard]] std::span<float> state() override;

 private:
  [[nodiscard]] const Compressor& format() const { return compression_.compressor->format(); }
  [[nodiscard]] std::size_t part_begin(const BucketMessage& message, std::size_t part) const;
  [[nodiscard]] CompressStep step() const;
  [[nodiscard]] std::size_t decoded_ranks(const PlanMessages& plan) const;
  void copy_to_all_ranks(const void* own, void* all, std::size_t bytes, Stream& stream);
  [[nodiscard]] CompressStats& stats_of(const PlanMessages& plan, std::size_t bucket);

  Device& device_;
  Communicator& communicator_;
  Compression compression_;
  std::vector<std::size_t> offsets_;
  DType dtype_;                               // of gradients and means
  std::uint32_t block_began_ = 0;             // with this iteration
  std::size_t received_ranks_;                // whose messages a timed step decodes
  const PlanMessages* filled_for_ = nullptr;  // the plan whose absent ranks `received_` has
  std::uint32_t filled_in_ = 0;               // the iteration of those messages
  std::unique_ptr<Buffer> state_;
  std::unique_ptr<Buffer> messages_;
  std::unique_ptr<Buffer> received_;        // for all-gathers; all-reduces work in place
  std::unique_ptr<Buffer> received_bytes_;  // by bucket and rank, if message sizes vary
  std::unique_ptr<Buffer> scratch_;
  std::unique_ptr<Buffer> wide_;  // a bucket of 16-bit gradients as floats
  // The statistics of the block's messages by iteration and bucket. They stay on the device, so
  // that the host need not synchronize within a block.
  std::unique_ptr<Buffer> stats_;
  std::vector<CompressStats> counted_;  // their copy on the host
};

}  // namespace mergewise
