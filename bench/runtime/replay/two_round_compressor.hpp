// SPDX-License-Identifier: Apache-2.0
// Replays int8 and int4. It owns their buffers, and keeps no state but the iteration count.
#pragma once

#include "bench/runtime/collective/communicator.hpp"
#include "bench/runtime/replay/bucket_compressor.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace mergewise {

/// A tensor's draws are seeded by its index in ready order, so no plan changes the means' bits.
class TwoRoundCompressor final : public BucketCompressor {
 public:
  /// `offsets` holds the index of each tensor's first element, followed by the total count.
  TwoRoundCompressor(Device& device, Communicator& communicator, Compression compression,
                     const std::vector<std::size_t>& offsets, DType dtype);

  [[nodiscard]] const CompressorSpec& spec() const override { return compression_.blocks->spec(); }
  [[nodiscard]] Collective collective() const override { return Collective::kAllToAll; }
  [[nodiscard]] std::span<const Stage> stages() const override;
  [[nodiscard]] std::unique_ptr<PlanMessages> prepare(const MergePlan& plan,
                                                      std::span<const std::size_t> places) override;
  void begin_block(PlanMessages& plan, int iterations, const std::byte* gradients,
                   std::byte* means) override;
  void compress(PlanMessages& plan, std::size_t bucket, Stream& compute) override;
  void communicate(PlanMessages& plan, std::size_t bucket, Stage stage,
                   Stream& communication) override;
  void decompress(PlanMessages& plan, std::size_t bucket, Stream& compute) override;
  void end_block(PlanMessages& plan) override;

 private:
  Device& device_;
  Communicator& communicator_;
  Compression compression_;
  std::vector<std::size_t> offsets_;
  DType dtype_;                    // of gradients and means
  std::uint32_t block_began_ = 0;  // with this iteration
  std::unique_ptr<Buffer> messages_;
  std::unique_ptr<Buffer> shares_;
  std::unique_ptr<Buffer> slices_;
};

}  // namespace mergewise
