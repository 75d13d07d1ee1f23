// SPDX-License-Identifier: Apache-2.0
// Compresses, sends and decompresses a plan's buckets on the streams. message_compressor.hpp does
// that with one message for each rank, and two_round_compressor.hpp for int8 and int4.
#pragma once

#include "bench/cost/profile.hpp"
#include "bench/device/device.hpp"
#include "bench/plan/measurement.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/runtime/replay/two_rounds.hpp"
#include "kernels/compress/stream_compressor.hpp"
#include "kernels/compute/compute.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

namespace mergewise {

/// The times that take the place of a compressor's kernels, except during verification. The layers
/// must be simulated too, and the exchange of int8 and int4 must be flat.
struct SimulatedKernels {
  CompressorCost cost;
  /// Simulated compute for the kernel that int8 and int4 run on the communication stream.
  std::shared_ptr<Compute> between_rounds;
};

/// How gradients are compressed before they are sent. At most one of the two compressors is set,
/// and it must outlive its users.
struct Compression {
  StreamCompressor* compressor = nullptr;
  std::vector<bool> vectors{};        ///< whether each tensor is 1-D; empty if none is
  BlockCompressor* blocks = nullptr;  ///< for int8 and int4
  Topology topology{};                ///< of `blocks`
  std::optional<SimulatedKernels> simulated{};
  /// The ranks of the job. If fewer run, timed steps decode copies of a message for the others.
  int job_ranks = 1;
};

/// One bucket's message. It must not be moved while streams use it.
struct BucketMessage {
  MessageBuffers buffers;        ///< set by BucketCompressor::begin_block()
  std::size_t offset = 0;        ///< of the bucket's first element among all gradients
  std::size_t place = 0;         ///< of that element in the padded buffers of gradients and means
  std::size_t bytes = 0;         ///< of a message, at most
  std::size_t message_at = 0;    ///< offset in the message buffer
  std::size_t received_at = 0;   ///< offset in the receive buffer
  std::size_t latest_bytes = 0;  ///< of the latest message that the kernels made
};

/// One bucket of int8 or int4.
struct BucketRounds {
  TwoRounds rounds;
  std::size_t place = 0;  ///< of its first element in the padded buffers of gradients and means
  std::size_t message_at = 0;  ///< offset in the message buffer
  RoundBuffers buffers{};      ///< set by BucketCompressor::begin_block()
};

/// The messages of all buckets of a plan. The compressor decides which of the two lists has them.
struct PlanMessages {
  std::vector<BucketMessage> buckets;
  std::vector<BucketRounds> in_rounds;
  /// This rank's totals since the plan was prepared or verified.
  MessageTotals totals;
  bool skips_kernels = false;  ///< The current block only sends, with the latest sizes.
  bool needs_sizes =
      false;  ///< They depend on the gradients, and only test values were compressed.
  bool is_verification = false;  ///< The current block decodes only the running ranks' messages.
};

/// All plans share the buffers, so only one may run at a time. Only one thread may use this object.
class BucketCompressor {
 public:
  virtual ~BucketCompressor() = default;

  [[nodiscard]] virtual const CompressorSpec& spec() const = 0;
  /// Returns the collective that a plan must name for its buckets.
  [[nodiscard]] virtual Collective collective() const = 0;
  /// Returns the parts of a bucket's transfer, in their order.
  [[nodiscard]] virtual std::span<const Stage> stages() const = 0;

  /// Allocates room for the plan's messages. The streams must be idle. `places` has the element at
  /// which each tensor begins in the buffers of begin_block().
  [[nodiscard]] virtual std::unique_ptr<PlanMessages> prepare(
      const MergePlan& plan, std::span<const std::size_t> places) = 0;

  /// Prepares a block of iterations while the streams are idle. `gradients` is the input and
  /// `means` the output. Both are flat buffers in ready order, and may be the same. It allocates
  /// only if no earlier block had as many iterations and buckets.
  virtual void begin_block(PlanMessages& plan, int iterations, const std::byte* gradients,
                           std::byte* means) = 0;
  /// Each of these enqueues one step of a bucket, and does not allocate.
  virtual void compress(PlanMessages& plan, std::size_t bucket, Stream& compute) = 0;
  virtual void communicate(PlanMessages& plan, std::size_t bucket, Stage stage,
                           Stream& communication) = 0;
  virtual void decompress(PlanMessages& plan, std::size_t bucket, Stream& compute) = 0;
  /// Returns whether the plan's next timed block needs fill_absent_ranks() first.
  [[nodiscard]] virtual bool lacks_absent_ranks(const PlanMessages& /*plan*/) const {
    return false;
  }
  /// Enqueues copies of each bucket's latest message, for the job's ranks that do not run.
  virtual void fill_absent_ranks(PlanMessages& /*plan*/, Stream& /*compute*/) {}
  /// Call this after all buckets of an iteration are enqueued.
  void end_iteration() { ++iteration_; }
  /// Adds what the block sent to the plan's totals. The streams must be idle.
  virtual void end_block(PlanMessages& plan) = 0;

  /// Returns the iteration count, which drives the compressors' random numbers and warm-up.
  [[nodiscard]] std::uint32_t iteration() const { return iteration_; }
  /// Returns this rank's error-feedback state, which is in device memory and in ready order.
  [[nodiscard]] virtual std::span<float> state() { return {}; }

 protected:
  static std::size_t aligned(std::size_t bytes) {
    constexpr std::size_t kAlignment = 256;
    return (bytes + kAlignment - 1) / kAlignment * kAlignment;
  }
  /// Plans differ by a few bytes per bucket, so some slack avoids a reallocation for each plan.
  static void grow(Device& device, std::unique_ptr<Buffer>& buffer, std::size_t bytes) {
    if (buffer && static_cast<std::size_t>(buffer->size()) >= bytes) return;
    buffer.reset();
    buffer = device.allocate(static_cast<Bytes>(aligned(bytes + bytes / 16)));
  }

 private:
  std::uint32_t iteration_ = 0;
};

}  // namespace mergewise
